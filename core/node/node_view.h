// NodeView: the few numbers that the shards of one node know of each other.
//
// SWIM's formulas want the size of the whole cluster, a shard holds only its part of the members.
// So every shard publishes its counts here, and the home shard of a hosted member its health. One
// writer for each value, relaxed: nothing is published by them, and a number that is a turn old is
// as good. Lies in the engine's memory; every shard of the node reads it.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>

#include "core/api/options.h"
#include "core/base/arena.h"
#include "core/base/time.h"
#include "core/digest/digest_table.h"
#include "core/node/bucket_map.h"
#include "core/swim/known_alives.h"

namespace starling {

struct alignas(cache_line_bytes) ShardView {
  std::atomic<std::uint32_t> nodes{0};        // listed members that the shard owns
  std::atomic<std::uint32_t> live_others{0};  // of them alive or suspect, and hosted by others
  std::atomic<std::uint32_t> live_starling_peers{0};  // of them, those that understand rumours
  std::atomic<std::uint32_t> gossip_targets{0};  // members that gossip goes to, see rounds/gossip.h
  std::atomic<std::uint32_t> serf_total{0};      // members that Serf's layer knows
  std::atomic<std::uint64_t> member_time{0};     // the shard's Lamport clock of members
  std::atomic<std::uint32_t> events{0};          // what shard 0's recent events add up to
  // How far behind us the first members are that watch others, see rounds/successors.h.
  static constexpr std::size_t observers_shown = 4;
  std::array<std::atomic<std::uint64_t>, observers_shown> next_observers{UINT64_MAX, UINT64_MAX,
                                                                         UINT64_MAX, UINT64_MAX};
  std::array<std::atomic<std::uint64_t>, observers_shown> observers_at{};  // hashes of addresses
  // Hosted members whose home the shard is: that do not leave, and that have not left.
  std::atomic<std::uint32_t> hosted_staying{0}, hosted_present{0};
  // Commands that the shard has taken from shard 0, as of the last turn without answers that
  // waited for room.
  std::atomic<std::uint32_t> commands_done{0};
  // The last turn that brought no datagram, in nanoseconds: what came in before it was dealt out.
  std::atomic<Instant::rep> heard{0};
  // The digest of the shard's rows, in the shard's own memory; nullptr where there is none. Set
  // once, before the shards run.
  std::atomic<const DigestTable*> digest{nullptr};
  // Which change of the keyring the shard's digest is complete under, twice its number; odd while
  // it is made anew.
  std::atomic<std::uint32_t> digest_epoch{0};
};

class NodeView {
 public:
  NodeView(Arena& arena, std::uint32_t shards, std::uint32_t hosted_max)
      : shards_(arena.make<ShardView>(shards)),
        scores_(arena.make<std::atomic<std::int32_t>>(hosted_max)) {}
  static std::size_t footprint(std::uint32_t shards, std::uint32_t hosted_max) {
    Footprint sum;
    sum.make<ShardView>(shards);
    sum.make<std::atomic<std::int32_t>>(hosted_max);
    return sum.total();
  }

  // Gossip that says nothing new; nothing: all of it is judged.
  std::optional<KnownAlives> known;

  ShardView& shard(ShardId id) { return shards_[static_cast<std::size_t>(id)]; }
  std::uint32_t nodes() const { return sum(&ShardView::nodes); }
  std::uint32_t live_others() const { return sum(&ShardView::live_others); }
  std::uint32_t live_starling_peers() const { return sum(&ShardView::live_starling_peers); }
  std::uint32_t serf_total() const { return sum(&ShardView::serf_total); }
  std::uint32_t hosted_staying() const { return sum(&ShardView::hosted_staying); }
  std::uint32_t hosted_present() const { return sum(&ShardView::hosted_present); }
  // The newest of the shards' member clocks.
  LamportTime member_time() const {
    std::uint64_t newest = 0;
    for (const ShardView& shard : shards_) {
      newest = std::max(newest, shard.member_time.load(std::memory_order_relaxed));
    }
    return LamportTime{newest};
  }

  // Where the rows of all shards stand together.
  Root root() const {
    Root sum;
    for (const ShardView& shard : shards_) {
      const DigestTable* const table = shard.digest.load(std::memory_order_acquire);
      if (table == nullptr) continue;
      const Root root = table->root();
      sum.sum += root.sum;
      sum.count += root.count;
    }
    return sum;
  }
  // The digests of all shards, that of shard `own` first, written to `out`, which has shards_max
  // places.
  std::span<const DigestTable* const> digests(ShardId own,
                                              std::span<const DigestTable*> out) const {
    std::size_t count = 0;
    for (const ShardView& shard : shards_) {
      // Pairs with the release store in Node's constructor.
      const DigestTable* const table = shard.digest.load(std::memory_order_acquire);
      if (table == nullptr) continue;
      out[count++] = table;
      if (&shard == &shards_[static_cast<std::size_t>(own)]) std::swap(out[0], out[count - 1]);
    }
    return out.first(count);
  }
  // Whether every shard but `own` has had a turn without a datagram since then. What it had for
  // others is in their mail.
  bool heard_since(Instant since, ShardId own) const {
    for (std::size_t i = 0; i < shards_.size(); ++i) {
      if (i == static_cast<std::size_t>(own)) continue;
      // Pairs with the release store in Shard::poll().
      const Instant::rep heard = shards_[i].heard.load(std::memory_order_acquire);
      if (heard < since.time_since_epoch().count()) return false;
    }
    return true;
  }
  // Whether the cells of all shards' digests can be read.
  bool cells_complete() const {
    for (const ShardView& shard : shards_) {
      const DigestTable* const table = shard.digest.load(std::memory_order_acquire);
      if (table != nullptr && table->cells_held() == 0) return false;
    }
    return true;
  }
  // How often somebody wanted to read them: shards let go what nobody reads.
  std::uint32_t cell_reads() const { return cell_reads_.load(std::memory_order_relaxed); }
  void note_cell_read() { cell_reads_.fetch_add(1, std::memory_order_relaxed); }

  // Whether all shards' digests are complete, under the same key.
  bool digests_agree() const {
    const std::uint32_t first = shards_.front().digest_epoch.load(std::memory_order_relaxed);
    for (const ShardView& shard : shards_) {
      if (shard.digest_epoch.load(std::memory_order_relaxed) != first) return false;
    }
    return first % 2 == 0;
  }

  // A shard drawn with the weight that its members give it; `fallback` when there are none at all.
  template <class Rng>
  ShardId draw(std::atomic<std::uint32_t> ShardView::*weight, Rng& rng, ShardId fallback) const {
    const std::uint32_t total = sum(weight);
    if (total == 0) return fallback;
    std::uint32_t left = rng.below(total);
    for (std::size_t i = 0; i < shards_.size(); ++i) {
      const std::uint32_t here = (shards_[i].*weight).load(std::memory_order_relaxed);
      if (left < here) return ShardId{static_cast<std::uint8_t>(i)};
      left -= here;
    }
    return fallback;  // a count fell meanwhile
  }

  // How many of `packets` go to members of which shard: the members are drawn one by one, with the
  // weight that each shard's count gives it, and nobody twice. Shard `id` has `excluded` fewer than
  // it says. The sum is smaller than `packets` when there are fewer members.
  template <class Rng>
  std::array<std::uint8_t, shards_max> deal(std::atomic<std::uint32_t> ShardView::*weight, Rng& rng,
                                            std::size_t packets, ShardId id = {},
                                            std::uint32_t excluded = 0) const {
    std::array<std::uint32_t, shards_max> left{};
    std::array<std::uint8_t, shards_max> dealt{};
    std::uint32_t total = 0;
    for (std::size_t i = 0; i < shards_.size(); ++i) {
      left[i] = (shards_[i].*weight).load(std::memory_order_relaxed);
      if (i == static_cast<std::size_t>(id)) left[i] -= std::min(left[i], excluded);
      total += left[i];
    }
    for (; packets > 0 && total > 0; --packets, --total) {
      std::uint32_t drawn = rng.below(total);
      std::size_t shard = 0;
      while (drawn >= left[shard]) drawn -= left[shard++];
      --left[shard];
      ++dealt[shard];
    }
    return dealt;
  }

  // The health of a hosted member, for the shards that are not its home.
  std::int32_t score(std::uint32_t hosted) const {
    return scores_[hosted].load(std::memory_order_relaxed);
  }
  void set_score(std::uint32_t hosted, std::int32_t score) {
    scores_[hosted].store(score, std::memory_order_relaxed);
  }

 private:
  std::uint32_t sum(std::atomic<std::uint32_t> ShardView::*value) const {
    std::uint32_t total = 0;
    for (const ShardView& shard : shards_) total += (shard.*value).load(std::memory_order_relaxed);
    return total;
  }

  std::span<ShardView> shards_;
  std::span<std::atomic<std::int32_t>> scores_;  // by hosted member
  std::atomic<std::uint32_t> cell_reads_{0};
};

}  // namespace starling
