// LiveRow is a scope guard that keeps the live member counts correct while one row changes.
//
// Construct it before changing a row's state, hosted status or abilities. Scopes must not nest.
#pragma once

#include "core/state/shard_state.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"

namespace starling {

class LiveRow {
 public:
  LiveRow(ShardState& shard, Slot slot) : shard_(shard), slot_(slot) {
    count(static_cast<std::uint32_t>(-1));
  }
  ~LiveRow() { count(1); }
  LiveRow(const LiveRow&) = delete;
  LiveRow& operator=(const LiveRow&) = delete;

 private:
  void count(std::uint32_t change) const {
    if (shard_.is_self(slot_) || !is_exposed(shard_.members.state(slot_))) return;
    shard_.live_others += change;
    const Versions& versions = shard_.members.versions(slot_);
    const auto note = [&](bool counts, std::uint32_t& peers, std::span<std::uint64_t> bits) {
      if (!counts) return;
      peers += change;
      bits[index_of(slot_) / 64] ^= std::uint64_t{1} << index_of(slot_) % 64;
    };
    note(has_service(versions, 0), shard_.live_starling_peers, shard_.live_starling_bits);
    note(has_service(versions, ability_lacks_kv), shard_.live_kv_peers, shard_.live_kv_bits);
    note(has_service(versions, ability_lacks_ordering), shard_.live_ordering_peers,
         shard_.live_ordering_bits);
    note(!is_hosted_member(versions), shard_.live_nodes, shard_.live_node_bits);
    if ((versions.abilities & ability_logs) != 0) shard_.live_log_peers += change;
  }

  ShardState& shard_;
  Slot slot_;
};

}  // namespace starling
