// The members that an engine hosts: usually one, but thousands in a gateway.
//
// On the wire each is an ordinary member. It has its own name, incarnation, health score and probe,
// and it refutes and leaves independently. All hosted members share the engine's member table,
// queues and digests. The public state of a hosted member is its row in the member table; this file
// holds its private state. Owned by ShardState; single-threaded.
//
// Bounded by CapacityOptions::hosted_max entries, plus a slab for their names.
#pragma once

#include <array>
#include <concepts>
#include <span>
#include <string_view>

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/slab.h"
#include "core/base/time.h"
#include "core/serf/leave_stage.h"
#include "core/swim/awareness.h"
#include "core/swim/slot.h"
#include "wire/base/types.h"

namespace starling {

// A hosted member's current probe. As in memberlist, a member runs one probe at a time
// (protocol/memberlist section 11).
struct Probe {
  enum class Stage : std::uint8_t { idle, direct, indirect };
  Stage stage = Stage::idle;
  bool stream_acked = false;
  bool tick_pending = false;  // a tick fired during the probe; memberlist buffers one tick
  SequenceNumber sequence{};
  Slot target{};
  NameHash target_hash{};  // detects reuse of the row by another member during the probe
  Incarnation incarnation{};
  Instant started{};
  Instant deadline{};
  unsigned nacks_expected = 0;
  unsigned nacks_received = 0;
};

// Identifies a hosted member within its engine. 0 is the member named by EngineOptions::name.
enum class HostedId : std::uint32_t {};
constexpr std::uint32_t to_number(HostedId id) {
  return static_cast<std::uint32_t>(id);
}

struct Hosted {
  Hosted() : awareness(1) {}

  bool used = false;
  // memberlist's leave flag. Once it is set, messages about this member are no longer refuted.
  bool swim_left = false;
  bool remove_when_left = false;  // free this entry once the member has left
  LeaveStage leave = LeaveStage::none;
  HostedId id{};
  SlabRef name = SlabRef::none;
  NameHash hash{};
  Slot slot = no_slot;  // the member's row, set by its first alive message
  Endpoint advertise;   // the advertised address; also the Source of its pings
  Incarnation incarnation{};
  Awareness awareness;
  Probe probe;
  // The last four queries that this member responded to, so that it responds to each only once. A
  // second response to an older query is not detected here, but the query's originator drops it.
  std::array<std::uint64_t, 4> answered{};
  std::uint64_t leave_request_id = 0;
  std::uint32_t generation = 0;  // distinguishes successive members at this index in shard messages
};

class HostedMembers {
 public:
  HostedMembers(Arena& arena, std::uint32_t hosted_max, std::uint32_t members_max);
  static std::size_t footprint(std::uint32_t hosted_max, std::uint32_t members_max);

  // Adds a member at the lowest free index. Returns nullptr if the table is full. `name` must not
  // be hosted already.
  Hosted* add(std::string_view name, const Endpoint& advertise, std::int32_t awareness_bound);
  // Adds a member at an index that another shard has chosen, replacing any previous member there.
  Hosted* add_at(HostedId id, std::string_view name, const Endpoint& advertise,
                 std::int32_t awareness_bound);
  // Stops hosting a member. Its row remains as that of an ordinary member.
  void remove(Hosted& hosted);
  // Associates a hosted member with its row.
  void settle(Hosted& hosted, Slot slot);
  void set_leave(Hosted& hosted, LeaveStage stage);

  std::uint32_t size() const { return size_; }
  // Counts of the hosted members that have a row in this shard. staying() counts those that have
  // not started to leave; present() counts those that have not yet left.
  std::uint32_t staying() const { return staying_; }
  std::uint32_t present() const { return present_; }
  std::uint32_t capacity() const { return static_cast<std::uint32_t>(hosted_.size()); }
  // One past the highest index in use.
  std::uint32_t end() const { return end_; }
  Hosted& at(std::uint32_t index) { return hosted_[index]; }
  const Hosted& at(std::uint32_t index) const { return hosted_[index]; }
  std::string_view name(const Hosted& hosted) const { return as_text(names_.get(hosted.name)); }

  // find() and of() return nullptr if no hosted member has this name or row.
  Hosted* find(std::string_view name);
  bool has(NameHash hash) const;
  Hosted* of(Slot slot) {
    const std::uint32_t number = hosted_at_[index_of(slot)];
    return number == 0 ? nullptr : &hosted_[number - 1];
  }
  const Hosted* of(Slot slot) const { return const_cast<HostedMembers*>(this)->of(slot); }

  // Returns the member that represents the engine as a whole: the first that has not started to
  // leave, or the first if all have. Returns nullptr if no member is hosted.
  Hosted* representative();

  template <std::invocable<Hosted&> Each>
  void for_each(Each&& each) {
    for (std::uint32_t index = 0; index < end_; ++index) {
      if (hosted_[index].used) each(hosted_[index]);
    }
  }

 private:
  std::size_t home(NameHash hash) const {
    return static_cast<std::size_t>(to_number(hash)) & (index_.size() - 1);
  }
  std::size_t index_position(const Hosted& hosted) const;
  // Adds `by` (1 or -1) to the counts that include this member. The member must have a row.
  void count(const Hosted& hosted, std::uint32_t by);

  Slab names_;
  std::span<Hosted> hosted_;
  std::span<std::uint32_t> index_;  // open addressing by name; holds index + 1, or 0 if empty
  // by slot; holds index + 1, or 0 if the member is not hosted
  std::span<std::uint32_t> hosted_at_;
  std::uint32_t size_ = 0;
  std::uint32_t end_ = 0;
  std::uint32_t first_ = 0;  // all lower indexes are in use
  // Lower bounds on the index of the first member, and of the first member that is not leaving.
  std::uint32_t lowest_ = 0, lowest_staying_ = 0;
  std::uint32_t staying_ = 0, present_ = 0;
};

}  // namespace starling
