// EventComparison: anti-entropy for the recent user events that fit in a datagram.
//
// Every ping carries their checksum, and one that differs starts a comparison. Gossip can therefore
// stop early: missed events are found within a second or two. A key begins with the event's place
// in the ring, so the events in flight fall into one or two parts. The rank is the Lamport time. A
// page has only the id of an event that would not fit. Shard 0 only.
#pragma once

#include "core/event_gossip/event_gossip.h"
#include "core/state/comparison.h"

namespace starling {

class EventComparison final : public Comparison {
 public:
  EventComparison(EventGossipState& event_gossip, TimerId timer);

  // Returns true if a ping with the differing checksum `theirs` should start a comparison. It backs
  // off while comparisons repair nothing, because a member that joined later differs permanently.
  bool is_worthwhile(std::uint32_t theirs);

 private:
  std::uint32_t size() const override { return shard_.events.events(); }
  std::uint32_t checksum() const override { return shard_.events.digest(); }
  std::uint64_t floor() const override { return to_number(shard_.events.oldest_accepted()); }
  void scan(Scan& scan) const override;
  void write(std::uint64_t handle, Writer& out) override;
  void apply(Bytes entries, const Peer& from) override;

  EventGossipState& event_gossip_;
  std::array<std::uint32_t, 1'024> tried_{};  // pairs of checksums, indexed by their low bits
  std::uint32_t futile_ = 0;                  // repeated pairs since the last repair
  std::uint32_t skips_ = 0;                   // repeated pairs to skip
};

}  // namespace starling
