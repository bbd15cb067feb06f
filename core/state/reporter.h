// Reporter delivers events to the application through the event ring. When the ring is full:
//
// - Command responses are never lost. They wait in an overflow ring and are sent before anything
//   else. That ring holds all responses that can be pending, provided that the shard accepts no
//   command while behind() is true.
// - Member rows are never lost. A row that does not fit is sent later with its latest content.
// - All other events may be dropped. Traces are dropped while at most a quarter of the ring is
//   free, so that they never displace a member event.
//
// Owned by ShardState; single-threaded.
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
    std::uint32_t answers_max = 0;  // responses that can be pending at once
    std::uint32_t shard = 0, shards = 1;
  };
  Reporter(Arena& arena, const Limits& limits, EventWriter events);
  static std::size_t footprint(const Limits& limits);
  // Sets the bit mask of trace kinds to report. All kinds are reported by default.
  void set_trace_mask(std::uint64_t traces) { traces_ = traces; }

  // Reports the current content of a row. See events::Member for `change`.
  void member(Instant now, const MemberTable& members, const SerfMembers& serf, Slot slot,
              std::optional<MemberEventKind> change, Counters& counters);
  // Sends deferred responses, then deferred rows, while the ring has space. Calls on_row(Slot) for
  // each row sent, and stops if it returns false.
  template <std::predicate<Slot> OnRow>
  void flush(Instant now, const MemberTable& members, const SerfMembers& serf, OnRow&& on_row) {
    if (!flush_responses()) return;
    while (queue_count_ > 0) {
      const std::optional<Slot> slot = flush_row(now, members, serf);
      if (!slot || !on_row(*slot)) return;
    }
  }
  // Whether the row is waiting to be reported. A pending row must not be freed.
  bool pending(Slot slot) const { return pending_[static_cast<std::size_t>(slot)] != 0; }
  // Whether the event ring has spare capacity and no response or row is waiting to enter it.
  bool has_spare_capacity() const { return !waits() && events_.has_headroom(); }
  // Whether at least half of the event ring is free, and no response is deferred.
  bool is_half_free() const { return !behind() && events_.half_free(); }
  // Whether responses are deferred. The shard must not accept commands meanwhile.
  bool behind() const { return !responses_out_.empty(); }
  // Whether any response or row is deferred.
  bool waits() const { return queue_count_ > 0 || behind(); }

  // Whether the event is small enough to fit in the ring once the ring is drained.
  template <class Kind>
  bool can_ever_fit(const Kind& event) const {
    return events_.can_ever_fit(event);
  }
  // Sends a command response, deferring it if necessary. Does nothing if its request_id is 0.
  template <class Kind>
  void answer(Instant now, const Kind& answer) {
    if (answer.request_id == 0 || send(now, answer)) return;
    const bool kept = responses_in_.send(now, answer);
    DCHECK(kept);
  }
  // Sends an events::Done response.
  void done(Instant now, std::uint64_t request_id, CommandResult result, std::uint64_t number = 0,
            std::string_view text = {}, const WireError& error = {});
  // Sends a peer's response to a query. It is deferred like a command response, but may use only
  // half of the overflow ring. Returns false if the event was dropped.
  template <class Kind>
  bool offer(Instant now, const Kind& event) {
    if (send(now, event)) return true;
    return can_ever_fit(event) && responses_in_.half_free() && responses_in_.send(now, event);
  }
  // Sends an event on a best-effort basis. Returns false if it was dropped.
  template <class Kind>
  bool send(Instant now, const Kind& event) {
    return !behind() && events_.send(now, event);
  }
  // Whether any event was written to the ring since the last call.
  bool take_sent() { return events_.take_sent(); }
  // See RingWriter::take_idle_memory().
  MutableBytes take_idle_memory() { return events_.take_idle_memory(); }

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
  // Returns false if some responses remain deferred.
  bool flush_responses();
  // Sends the oldest deferred row and returns its slot, or nullopt if the ring is full.
  std::optional<Slot> flush_row(Instant now, const MemberTable& members, const SerfMembers& serf);

  EventWriter events_;
  EventWriter responses_in_;  // overflow ring for deferred responses
  RingReader responses_out_;
  std::uint64_t traces_ = ~std::uint64_t{0};
  std::span<std::uint8_t> pending_;  // by slot: the change to report (see code_of), or 0
  std::span<Slot> queue_;            // circular queue of slots with a pending row, oldest first
  std::uint32_t shard_, shards_;
  std::uint32_t queue_head_ = 0;
  std::uint32_t queue_count_ = 0;
};

}  // namespace starling
