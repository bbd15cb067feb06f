// NodeView holds the few values that the shards of one node share.
//
// SWIM's formulas need the size of the whole cluster, but a shard holds only some of the members.
// Each shard therefore publishes its counts here, and the home shard of a hosted member publishes
// its health score. Each value has one writer. Counts use relaxed ordering, because they guard no
// other data and may be one poll out of date. Stored in the engine's arena; read by every shard.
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
#include "core/state/bucket_map.h"
#include "core/state/cluster_clock.h"
#include "core/state/serf_endpoints.h"
#include "core/state/transfer_progress.h"
#include "core/state/ungrouped_peers.h"
#include "core/swim/known_alives.h"
#include "wire/log_messages.h"

namespace starling {

struct PublishedHead;

struct alignas(cache_line_bytes) ShardView {
  std::atomic<std::uint32_t> nodes{0};                // listed members that the shard owns
  std::atomic<std::uint32_t> live_others{0};          // alive or suspect members on other nodes
  std::atomic<std::uint32_t> live_starling_peers{0};  // the starling peers among them
  // the starling peers that run each optional service
  std::atomic<std::uint32_t> live_kv_peers{0}, live_ordering_peers{0};
  // `live_others`, split by whether they receive sender logs
  std::atomic<std::uint32_t> live_log_peers{0}, live_peers_without_logs{0};
  std::atomic<std::uint32_t> gossip_targets{0};  // members eligible for gossip; see gossip/gossip.h
  std::atomic<std::uint32_t> gossip_starling_targets{0};
  std::atomic<std::uint32_t> serf_total{0};   // members known to the Serf layer
  std::atomic<std::uint64_t> member_time{0};  // the shard's member Lamport clock
  std::atomic<std::uint32_t> events{0};       // checksum of the recent events; shard 0 only
  // Hash ring distances from this node to the nearest starling peers among the shard's successors;
  // see detector/successors.h.
  static constexpr std::size_t observers_shown = 4;
  std::array<std::atomic<std::uint64_t>, observers_shown> next_observers{UINT64_MAX, UINT64_MAX,
                                                                         UINT64_MAX, UINT64_MAX};
  // hashes of their addresses
  std::array<std::atomic<std::uint64_t>, observers_shown> observers_at{};
  // Hosted members whose home is this shard: those not leaving, and those that have not yet left.
  std::atomic<std::uint32_t> hosted_staying{0}, hosted_present{0};
  // Number of commands that the shard has received from shard 0. Not updated while a response waits
  // for space in the event ring, so that shard 0 stops forwarding commands (see CommandFlow).
  std::atomic<std::uint32_t> commands_done{0};
  // Time in nanoseconds of the last poll that received no datagram. All earlier datagrams have been
  // routed to their owners.
  std::atomic<Instant::rep> last_drained{0};
  // The digest of the shard's rows, stored in the shard's memory; nullptr if digests are disabled.
  // Set once, before the shards run.
  std::atomic<const DigestTable*> digest{nullptr};
  // The shard's log heads, likewise, and the number in use; see events/head_comparison.h.
  std::atomic<const PublishedHead*> heads{nullptr};
  std::atomic<std::uint32_t> head_count{0};
  // If its log table is full, the time before which it refuses the head of a new log.
  std::atomic<Instant::rep> heads_from{INT64_MIN};
};

// The values that the sender logs of all shards share (core/events/state.h). Any shard may write.
struct alignas(cache_line_bytes) SharedLogView {
  std::array<std::atomic<std::uint64_t>, 2> own_events{};  // see Engine::log_events()
  std::atomic<Instant::rep> joined_at{0};                  // earlier events are not delivered
  std::atomic<std::uint32_t> run{0};                       // this node's LogId::run
  std::atomic<Instant> run_began{};
  std::atomic<std::uint64_t> position{0};  // this node's TreePosition
  std::atomic<std::int32_t> busy_logs{0};
  std::atomic<bool> consumer_lags{false};              // written by Engine::set_consumer_lag()
  std::atomic<bool> peers_paused{false};               // written by Engine::pause_peer_logs()
  std::atomic<Instant::rep> peers_horizon{INT64_MIN};  // see Horizon::latest_of_peers()
  // See core/events/custody.h.
  std::array<std::atomic<std::uint32_t>, 2> logs_in_custody{};  // by LogId::is_fleet()
  std::atomic<bool> departing{false};
  std::atomic<Instant> backfill_until{Instant::max()};               // see core/events/custody.h
  alignas(cache_line_bytes) std::atomic<std::uint64_t> checksum{0};  // of the log heads
  std::atomic<std::uint64_t> fleet_checksum{0};                      // of the fleet logs among them
  std::atomic<std::uint64_t> fleet_clock{0};  // the highest LogOrigin::clock since the last append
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

  // Filter for duplicate alive messages. If empty, every alive message is processed in full.
  std::optional<KnownAlives> known;
  SharedLogView logs;
  UngroupedPeers ungrouped;
  TransferProgress transfers;
  std::optional<SerfEndpoints> serf_endpoints;  // set before the shards run
  ClusterClock clock;
  std::atomic<bool> table_loading{false};     // JoinEvidence::table_loading of shard 0
  std::atomic<std::uint32_t> table_loads{0};  // JoinEvidence::loads of shard 0

  ShardView& shard(ShardId id) { return shards_[static_cast<std::size_t>(id)]; }
  std::uint32_t nodes() const { return sum(&ShardView::nodes); }
  std::uint32_t live_others() const { return sum(&ShardView::live_others); }
  std::uint32_t live_starling_peers() const { return sum(&ShardView::live_starling_peers); }
  std::uint32_t live_log_peers() const { return sum(&ShardView::live_log_peers); }
  std::uint32_t live_peers_without_logs() const { return sum(&ShardView::live_peers_without_logs); }
  std::uint32_t serf_total() const { return sum(&ShardView::serf_total); }
  std::uint32_t hosted_staying() const { return sum(&ShardView::hosted_staying); }
  std::uint32_t hosted_present() const { return sum(&ShardView::hosted_present); }
  // Returns the latest member clock of any shard.
  LamportTime member_time() const {
    std::uint64_t newest = 0;
    for (const ShardView& shard : shards_) {
      newest = std::max(newest, shard.member_time.load(std::memory_order_relaxed));
    }
    return LamportTime{newest};
  }

  // Returns the digest root over the rows of all shards.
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
  // Returns the checksums over the rows of all shards; see DigestTable::add_parts().
  RangeSums sums(const SumsRequest& request, ShardId caller) const {
    RangeSums sums{};
    for (std::size_t i = 0; i < shards_.size(); ++i) {
      // Pairs with the release store in ShardState's constructor.
      const DigestTable& table = *shards_[i].digest.load(std::memory_order_acquire);
      i == static_cast<std::size_t>(caller) ? table.add_parts(request, sums)
                                            : table.add_shared_parts(request, sums);
    }
    return sums;
  }
  // Whether every shard except `own` has had a poll without datagrams since `since`. If so, their
  // earlier messages for other shards are already in the shard queues.
  bool drained_since(Instant since, ShardId own) const {
    for (std::size_t i = 0; i < shards_.size(); ++i) {
      if (i == static_cast<std::size_t>(own)) continue;
      // Pairs with the release store in Shard::poll().
      const Instant::rep last_drained = shards_[i].last_drained.load(std::memory_order_acquire);
      if (last_drained < since.time_since_epoch().count()) return false;
    }
    return true;
  }

  // Picks a random shard, weighted by the count `weight`. Returns `fallback` if all counts are
  // zero.
  template <class Rng>
  ShardId pick_shard(std::atomic<std::uint32_t> ShardView::*weight, Rng& rng,
                     ShardId fallback) const {
    const std::uint32_t total = sum(weight);
    if (total == 0) return fallback;
    std::uint32_t left = rng.below(total);
    for (std::size_t i = 0; i < shards_.size(); ++i) {
      const std::uint32_t here = (shards_[i].*weight).load(std::memory_order_relaxed);
      if (left < here) return ShardId{static_cast<std::uint8_t>(i)};
      left -= here;
    }
    return fallback;  // a count decreased concurrently
  }

  // Distributes `packets` over the shards by sampling members without replacement, where `weight`
  // is each shard's member count. The count of shard `id` is reduced by `excluded`. Returns the
  // number of packets per shard; the sum is less than `packets` if there are fewer members.
  template <class Rng>
  std::array<std::uint8_t, shards_max> distribute(std::atomic<std::uint32_t> ShardView::*weight,
                                                  Rng& rng, std::size_t packets, ShardId id = {},
                                                  std::uint32_t excluded = 0) const {
    std::array<std::uint32_t, shards_max> left{};
    std::array<std::uint8_t, shards_max> per_shard{};
    std::uint32_t total = 0;
    for (std::size_t i = 0; i < shards_.size(); ++i) {
      left[i] = (shards_[i].*weight).load(std::memory_order_relaxed);
      if (i == static_cast<std::size_t>(id)) left[i] -= std::min(left[i], excluded);
      total += left[i];
    }
    for (; packets > 0 && total > 0; --packets, --total) {
      std::uint32_t pick = rng.below(total);
      std::size_t shard = 0;
      while (pick >= left[shard]) pick -= left[shard++];
      --left[shard];
      ++per_shard[shard];
    }
    return per_shard;
  }

  // Returns the health score of a hosted member. Used by shards other than its home shard.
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
};

}  // namespace starling
