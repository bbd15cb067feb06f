// UngroupedPeers: the endpoints of the members that announce ability_ungrouped.
//
// Responses go to an address, not to a member, so the set is keyed by endpoint. It is a Bloom
// filter with one hash, and entries are never removed. A false positive only makes sends to that
// peer slower. Shared by all shards of a node.
#pragma once

#include <array>
#include <atomic>

#include "core/base/endpoint.h"
#include "core/base/hash.h"

namespace starling {

class UngroupedPeers {
 public:
  // The stores here pair with the loads in contains(). They guard no other data.
  void add(const Endpoint& peer) {
    const std::size_t bit = bit_for(peer);
    words_[bit / 64].fetch_or(std::uint64_t{1} << bit % 64, std::memory_order_relaxed);
    any_.store(true, std::memory_order_relaxed);
  }
  bool contains(const Endpoint& peer) const {
    if (!any_.load(std::memory_order_relaxed)) return false;
    const std::size_t bit = bit_for(peer);
    return (words_[bit / 64].load(std::memory_order_relaxed) >> bit % 64 & 1) != 0;
  }

 private:
  static constexpr std::size_t bits = 8'192;  // 1% false positives with 80 such members
  static std::size_t bit_for(const Endpoint& peer) {
    return hash_bytes(unmapped(peer.address).bytes(), peer.port) % bits;
  }

  std::atomic<bool> any_{false};
  std::array<std::atomic<std::uint64_t>, bits / 64> words_{};
};

}  // namespace starling
