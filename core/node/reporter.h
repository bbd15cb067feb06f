// Reports what happens to the owner of the engine, through the event ring.
//
// Answers must arrive, whoever else fills the ring: those that find no room wait in a ring of their
// own and leave before anything else. That has room for all answers that can be due at a time, as
// long as no command is taken while behind(). Member rows must arrive as well: a row that does not
// fit now is remembered and sent later with its newest content. Everything else may be lost; traces
// stop while a quarter of the ring or less is free, so that they never displace a member. Owned by
// a Node; one thread.
#pragma once

#include <concepts>
#include <span>

#include "core/api/counters.h"
#include "core/api/events.h"
#include "core/base/arena.h"
#include "core/serf/serf_members.h"
#include "core/swim/member_table.h"
#include "wire/base/check.h"

namespace starling {

class Reporter {
 public:
  struct Limits {
    std::uint32_t members_max = 0;
    std::uint32_t answers_max = 0;  // that may be due at a time
    std::uint32_t shard = 0, shards = 1;
  };
  Reporter(Arena& arena, const Limits& limits, EventWriter events);
  static std::size_t footprint(const Limits& limits);
  // Traces whose bit is not set are not written. All are, without this call.
  void want_traces(std::uint64_t traces) { traces_ = traces; }

  // The row as it is now. `change` as in events::Member.
  void member(Instant now, const MemberTable& members, const SerfMembers& serf, Slot slot,
              std::optional<MemberEventKind> change, Counters& counters);
  // Sends what waits while there is room: answers, then rows. Calls on_row(Slot) for each row sent.
  template <std::invocable<Slot> OnRow>
  void flush(Instant now, const MemberTable& members, const SerfMembers& serf, OnRow&& on_row) {
    if (!flush_answers()) return;
    while (queue_count_ > 0) {
      const std::optional<Slot> slot = flush_row(now, members, serf);
      if (!slot) return;
      on_row(*slot);
    }
  }
  // True while a row waits to be sent: it must not be freed.
  bool pending(Slot slot) const { return pending_[static_cast<std::size_t>(slot)] != 0; }
  // True while nothing waits and the ring has room to spare.
  bool calm() const { return !waits() && events_.roomy(); }
  // True while answers wait for the owner: take no command.
  bool behind() const { return !answers_out_.empty(); }
  // True while anything waits for the owner.
  bool waits() const { return queue_count_ > 0 || behind(); }

  // False: however long the owner drains, there will be no room for it.
  template <class Kind>
  bool ever_takes(const Kind& event) const {
    return events_.ever_takes(event);
  }
  // An answer to a command, with its token in place; for token 0 nobody waits.
  template <class Kind>
  void answer(Instant now, const Kind& answer) {
    if (answer.request_id == 0 || send(now, answer)) return;
    const bool kept = answers_in_.send(now, answer);
    DCHECK(kept);
  }
  // The same for a command that ends with events::Done.
  void done(Instant now, std::uint64_t request_id, CommandResult result, std::uint64_t number = 0,
            std::string_view text = {}, const WireError& error = {});
  // What another member says to a query: waits as an answer does, but not too many of them. False:
  // lost.
  template <class Kind>
  bool offer(Instant now, const Kind& event) {
    if (send(now, event)) return true;
    return ever_takes(event) && answers_in_.half_free() && answers_in_.send(now, event);
  }
  // Anything that may be lost: false.
  template <class Kind>
  bool send(Instant now, const Kind& event) {
    return !behind() && events_.send(now, event);
  }
  // Whether the owner has something new to look at since the last call.
  bool take_sent() { return events_.take_sent(); }

  struct TraceDetails {
    std::string_view name = {};
    std::string_view from = {};
    Endpoint endpoint = {};
    std::uint64_t number = 0;
    std::string_view text = {};
    WireError error = {};
  };
  void trace(Instant now, TraceKind kind, const TraceDetails& details, Counters& counters);

 private:
  using Ring = std::pair<RingWriter, RingReader>;
  Reporter(Arena& arena, const Limits& limits, EventWriter events, Ring answers);

  bool send_row(Instant now, const MemberTable& members, const SerfMembers& serf, Slot slot,
                std::optional<MemberEventKind> change);
  // False: some are left.
  bool flush_answers();
  // The row that was sent; nothing when there was no room.
  std::optional<Slot> flush_row(Instant now, const MemberTable& members, const SerfMembers& serf);

  EventWriter events_;
  EventWriter answers_in_;  // answers that wait
  RingReader answers_out_;
  std::uint64_t traces_ = ~std::uint64_t{0};
  std::span<std::uint8_t> pending_;  // by slot: what is to be told, see code_of; 0: nothing
  std::span<Slot> queue_;            // slots with a pending row, oldest first, as a ring
  std::uint32_t shard_, shards_;
  std::uint32_t queue_head_ = 0;
  std::uint32_t queue_count_ = 0;
};

}  // namespace starling
