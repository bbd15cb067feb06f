// Serializes the local push/pull state: the header, every listed node, and Serf's state.
//
// protocol/memberlist section 6.11, protocol/serf section 7. The state is written in steps of
// bounded cost, between which the table may change. Each entry is true when it is written, and the
// counts are added last. Every shard writes a part with its own members, and shard 0 combines the
// parts. If the state would exceed the size that peers accept (EngineOptions::state_limits), or the
// stream buffers, it contains the local members and a random sample of the others.
#pragma once

#include "core/state/shard_state.h"
#include "core/stream/block_queue.h"
#include "wire/serf_state.h"

namespace starling {

// Returns the status time to send with a row that has not left. A peer takes it for a join intent,
// after which it would ignore the leave intent with the same time.
inline LamportTime listed_status_time(const ShardState& shard, Slot slot) {
  const bool leaves = shard.serf.status(slot) == MemberStatus::leaving && shard.is_self(slot);
  return leaves ? LamportTime{} : shard.serf.status_time(slot);
}

// Selects the contents of a push/pull state.
struct LocalStateOptions {
  bool join = false;
  bool events_only = false;  // no members
  bool partial = false;      // a sample of a large table suffices: the peer continues with digests
  bool without_digests = false;  // the requester cannot use digests and needs the whole table

  bool response = false;
  Slot requester = no_slot;  // a sample includes this member, as evidence that its join succeeded
};
// A table up to this size is sent in full even to peers that need only a sample.
inline constexpr std::uint32_t partial_nodes_max = 1'024;

// One shard's contribution to the local state.
struct LocalStatePart {
  struct List {
    explicit List(BlockPool& pool) : bytes(pool) {}
    BlockQueue bytes;
    std::uint32_t count = 0;
  };
  explicit LocalStatePart(BlockPool& pool) : nodes(pool), left(pool), statuses(pool) {}
  std::size_t serf_bytes() const { return left.bytes.size() + statuses.bytes.size(); }
  std::size_t bytes() const { return nodes.bytes.size() + serf_bytes(); }

  List nodes;     // node states
  List left;      // names of left members
  List statuses;  // names and status times
};

// Writes one state at a time, on the thread of its shard.
class LocalStateWriter {
 public:
  LocalStateWriter(ShardState& shard, BlockPool& pool)
      : shard_(&shard), part_(pool), events_(pool) {}

  // Starts a state. `others` are the parts of other shards, or null. They must not change until the
  // last step.
  void begin(const LocalStateOptions& contents, std::span<const LocalStatePart* const> others = {});
  // Returns true when the state is complete. Shards other than shard 0 complete only their part().
  bool step(Instant now);
  // Limited to a share of the size that peers accept, proportional to the shard's members.
  const LocalStatePart& part() const { return part_; }
  // Moves the complete message, starting with its type byte, to `out`. If the pool was exhausted,
  // `out` has overflowed. Copies the application's state, if there is one.
  void finish(BlockQueue& out);
  // Abandons the state.
  void clear();

 private:
  // Left members follow the others, so that a member which leaves or returns between two steps is
  // never listed as left with the time of a later join.
  enum class Stage : std::uint8_t { hosted, rows, left, parts, events, done };
  // Each handles the item at `position_`, and returns false if the stage has ended.
  bool write_hosted();
  bool write_other_row();
  bool write_left();
  bool copy_part();
  bool write_event_slot(Instant now);

  // Returns false if the row exceeds the share.
  bool write_row(Slot slot);
  bool precedes_rows(Slot slot) const;
  SerfClocks clocks() const;

  ShardState* shard_;
  LocalStateOptions contents_;
  std::span<const LocalStatePart* const> others_;
  Stage stage_ = Stage::done;
  std::uint32_t position_ = 0;
  bool sampled_ = false, was_loading_ = false;
  std::size_t bytes_max_ = 0, left_bytes_max_ = 0;
  std::uint32_t nodes_at_start_ = 0, nodes_max_ = 0, slots_ = 0, offset_ = 0, stride_ = 1;
  LamportTime event_clock_{};              // before the first event was written
  std::array<const Block*, 3> copying_{};  // the rest of each list of another shard
  LocalStatePart part_;
  BlockQueue events_;
  std::array<std::byte, 68 << 10>
      scratch_;  // holds any event that a datagram or a stream can carry
};

}  // namespace starling
