// Random choice among the live starling peers of a shard.
//
// To find a few of them among many Serf peers, a sample of the peer list would read most of that
// list. They are therefore taken from a bitmap, which state/live_row.h maintains.
#pragma once

#include <bit>

#include "core/state/shard_state.h"

namespace starling {

class StarlingPeers {
 public:
  // Valid until a row changes.
  explicit StarlingPeers(ShardState& shard)
      : shard_(shard),
        rare_(shard.peers.size() > few_.size() && shard.live_starling_peers <= few_.size()) {
    if (!rare_) return;
    for (std::uint32_t word = 0; count_ < shard.live_starling_peers; ++word) {
      for (std::uint64_t bits = shard.live_starling_bits[word]; bits != 0; bits &= bits - 1)
        few_[count_++] = Slot{word * 64 + static_cast<std::uint32_t>(std::countr_zero(bits))};
    }
    shard.rng.shuffle(std::span(few_).first(count_));
  }

  // Returns a shuffled list that includes all live starling peers.
  std::span<const Slot> candidates() const {
    return rare_ ? std::span(few_).first(count_) : shard_.peers.all();
  }
  // Like PeerList::sample(). `excluded` must be true for all but live starling peers.
  template <std::predicate<Slot> Excluded>
  std::size_t sample(std::span<Slot> out, const Excluded& excluded) const {
    if (!rare_) return shard_.peers.sample(shard_.rng, out, excluded);
    std::size_t found = 0;
    for (const Slot slot : candidates()) {
      if (found < out.size() && !excluded(slot)) out[found++] = slot;
    }
    return found;
  }

 private:
  ShardState& shard_;
  std::array<Slot, PeerList::short_list_max> few_{};
  std::uint32_t count_ = 0;
  const bool rare_;
};

}  // namespace starling
