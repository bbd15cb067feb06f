#include "core/detector/successors.h"

#include <algorithm>
#include <array>
#include <bit>
#include <limits>
#include <numeric>
#include <span>
#include <utility>

#include "core/detector/heartbeat.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

constexpr Duration successor_refresh_interval = std::chrono::seconds(1);
constexpr std::uint32_t rebuild_rows_per_second = 16'384;
constexpr std::uint32_t small_table_rows = 96;
// A failed member stays in the list this long, so that it is notified of its death.
constexpr Duration dead_notice_period = std::chrono::minutes(10);

// A rebuild for lost observers follows the previous rebuild by at least this time.
constexpr Duration rebuild_interval_min = std::chrono::milliseconds(20);
// Losses that are further apart than this are unrelated.
constexpr Duration loss_lifetime = std::chrono::seconds(5);
// The maximum heartbeat rate of a node. Above it, the shortest detection times are lengthened.
constexpr double pings_per_second_max = 20'000;

// The forward distance from this node's hash on the ring, modulo 2^64.
using Distance = std::uint64_t;
constexpr Distance bucket_width = Distance{1} << (64 - bucket_bits);
constexpr Distance no_distance = std::numeric_limits<Distance>::max();

Distance ring_distance(NameHash self, NameHash other_hash) {
  return to_number(other_hash) - to_number(self);
}

// Calls visit(Slot, Distance) for the rows after `self`, bucket by bucket. Before each bucket,
// calls keep_going(Distance) with the bucket's minimum distance, and stops if it returns false. In
// a small table, where most buckets are empty, visits all rows in slot order instead.
template <class KeepGoing, class Visit>
void walk(const DetectorState& detector, NameHash self, KeepGoing&& keep_going, Visit&& visit) {
  const ShardState& shard = detector.shard;
  const std::uint32_t rows = to_number(shard.members.slots_end());
  if (rows <= std::min(small_table_rows, detector.heartbeats.capacity())) {
    for (std::uint32_t row = 0; row < rows; ++row) {
      if (shard.members.occupied(Slot{row}))
        visit(Slot{row}, ring_distance(self, shard.members.hash(Slot{row})));
    }
    return;
  }
  const std::uint32_t own = to_number(bucket_of(self));
  // This node's bucket is visited twice: first for the hashes after its own, last for the rest.
  for (std::uint32_t step = 0; step <= bucket_count; ++step) {
    const auto number = static_cast<std::uint16_t>((own + step) % bucket_count);
    const Distance start = step == 0 ? 0 : Distance{number} * bucket_width - to_number(self);
    if (!keep_going(start)) return;
    shard.members.for_each_in_buckets(Bucket{number}, 1, [&](Slot slot) {
      const Distance distance = ring_distance(self, shard.members.hash(slot));
      const bool near = distance < bucket_width;
      if ((step == 0 && !near) || (step == bucket_count && near)) return;
      visit(slot, distance);
    });
  }
}

// A starling peer that sends heartbeats. Nearest holds one more than observers_per_member, because
// one of them may share the observed member's address.
struct Observer {
  Distance distance = no_distance;
  std::uint64_t at = 0;  // a hash of its address
};
using Nearest = std::array<Observer, ShardView::observers_shown>;
static_assert(ShardView::observers_shown == observers_per_member + 1);

void insert(Nearest& nearest, Observer observer) {
  for (Observer& each : nearest) {
    if (observer.distance < each.distance) std::swap(observer, each);
  }
}

std::uint64_t endpoint_hash_of(const ShardState& shard, Slot slot) {
  const Endpoint& at = shard.members.endpoint(slot);
  return hash_bytes(at.address.bytes(), at.port);
}

// Returns true if fewer than three observers at other addresses lie between this node and the
// member.
bool should_observe(const ShardState& shard, const Nearest& nearest, Slot slot, Distance distance) {
  if (distance <= nearest[observers_per_member - 1].distance) return true;
  const std::uint64_t home = endpoint_hash_of(shard, slot);
  return std::ranges::count_if(nearest, [&](const Observer& each) {
           return each.distance < distance && each.at != home;
         }) < std::ptrdiff_t{observers_per_member};
}

// Whether the member sends heartbeats, as far as this node knows. A suspect that still acks this
// node keeps its role, so that a false suspicion does not move members to new observers.
bool is_working_observer(const DetectorState& detector, Slot slot) {
  const ShardState& shard = detector.shard;
  if ((shard.members.versions(slot).abilities & ability_heartbeats) == 0 ||
      !shard.members.listed(slot) || shard.is_self(slot)) {
    return false;
  }
  const MemberState state = shard.members.state(slot);
  const HeartbeatTarget* const row = detector.heartbeats.find(slot);
  if (row != nullptr && row->probing() && row->probe.reason == QuorumReason::process_exit)
    return false;
  if (state != MemberState::suspect) return state == MemberState::alive;
  return row == nullptr || (row->time && row->sent < heartbeat_attempts);
}

// Finds the nearest observers after this node. Returns the distance at which its successors end.
Distance find_observers(DetectorState& detector, NameHash self, Nearest& nearest) {
  ShardState& shard = detector.shard;
  Distance end = no_distance;
  std::uint32_t rows = 0;
  walk(
      detector, self,
      [&](Distance start) {
        // With few starling peers among many members, stop at the capacity of the heartbeat table.
        if (rows >= detector.heartbeats.capacity()) end = start;
        return rows < detector.heartbeats.capacity() && nearest.back().distance == no_distance;
      },
      [&](Slot slot, Distance distance) {
        ++rows;
        if (is_working_observer(detector, slot))
          insert(nearest, {distance, endpoint_hash_of(shard, slot)});
      });
  if (!shard.alone()) {
    ShardView& mine = shard.view->shard(shard.id);
    for (std::size_t i = 0; i < nearest.size(); ++i) {
      mine.next_observers[i].store(nearest[i].distance, std::memory_order_relaxed);
      mine.observers_at[i].store(nearest[i].at, std::memory_order_relaxed);
    }
    for (std::uint32_t shard_id = 0; shard_id < shard.shards; ++shard_id) {
      const ShardId other{static_cast<std::uint8_t>(shard_id)};
      if (other == shard.id) continue;
      // A concurrent write can pair one observer's distance with another's address. The next
      // rebuild corrects that.
      const ShardView& view = shard.view->shard(other);
      for (std::size_t i = 0; i < nearest.size(); ++i) {
        insert(nearest, {view.next_observers[i].load(std::memory_order_relaxed),
                         view.observers_at[i].load(std::memory_order_relaxed)});
      }
    }
  }
  return std::min(end, nearest.back().distance);
}

bool is_observable(const ShardState& shard, Instant now, Slot slot) {
  if (shard.is_self(slot)) return false;
  const MemberState state = shard.members.state(slot);
  if (is_exposed(state)) return shard.members.listed(slot);
  return state == MemberState::dead &&
         now - shard.members.state_changed(slot) <= dead_notice_period &&
         shard.serf.status(slot) == MemberStatus::failed;
}

// Returns the hosted member that acts as this node's observer, or nullptr if there is none. Only
// the first hosted member does, because the others would fail with it.
const Hosted* local_observer(const ShardState& shard) {
  const Hosted& first = shard.hosted.at(0);
  const bool observes = (shard.options.versions.abilities & ability_heartbeats) != 0 &&
                        first.used && first.leave == LeaveStage::none;
  return observes ? &first : nullptr;
}

double heartbeat_rate(Duration within) {
  return 4e9 / static_cast<double>(within.count());
}

// Returns the minimum detection time that keeps the heartbeat rate within the limit, or zero if the
// rate is within it already. Members with longer times are unaffected.
Duration min_detect_time(const DetectorState& detector) {
  const ShardState& shard = detector.shard;
  std::array<std::uint32_t, 64> shorter_than{};  // histogram of log2(detection time)
  double pings = 0;
  for (std::uint32_t index = 0; index < detector.heartbeats.end(); ++index) {
    const HeartbeatTarget& row = detector.heartbeats.at(index);
    if (!row.used || row.last_ack == Instant{}) continue;
    const DetectTime time = detect_time(shard, row.slot);
    if (!time) continue;
    ++shorter_than[static_cast<std::size_t>(
        std::bit_width(static_cast<std::uint64_t>(time.within.count())))];
    pings += heartbeat_rate(time.within);
  }
  const double upper = pings_per_second_max / shard.shards;
  if (pings <= upper) return {};
  // Estimate the total rate for each power of two as the minimum, from the longest time down, and
  // stop when it exceeds the limit.
  std::uint32_t rows = std::accumulate(shorter_than.begin(), shorter_than.end(), 0u);
  double slower = 0;
  for (std::size_t power = shorter_than.size() - 1; power-- > 0;) {
    const Duration time(Duration::rep{1} << power);
    slower += shorter_than[power + 1] * heartbeat_rate(time);
    rows -= shorter_than[power + 1];
    if (slower + rows * heartbeat_rate(time) > upper) return 2 * time;
  }
  return {};
}

void load_detect_time(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  const DetectTime before = row.time;
  row.time = detect_time(detector.shard, row.slot);
  if (!row.time) return before ? stop_heartbeats(detector, now, row) : void();
  row.time.within = std::max(row.time.within, detector.successors.min_detect_time);
  start_heartbeats(detector, now, row, row.time.within < before.within);
}

// Returns the member's row, creating it if necessary, or nullptr if the table is full.
HeartbeatTarget* follow(DetectorState& detector, Instant now, Slot slot) {
  const NameHash hash = detector.shard.members.hash(slot);
  HeartbeatTarget* const previous = detector.heartbeats.find(slot);
  if (previous != nullptr && previous->hash != hash) stop_heartbeats(detector, now, *previous);
  HeartbeatTarget* const row = detector.heartbeats.follow(slot, hash);
  if (row == nullptr) ++detector.shard.counters.heartbeat_targets_refused;
  return row;
}

auto endpoints_of(const ShardState& shard) {
  return [&shard](Slot slot) -> const Endpoint& { return shard.members.endpoint(slot); };
}

void rebuild_successors(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  detector.heartbeats.begin();
  if (const Hosted* const self = local_observer(shard)) {
    Nearest nearest{};
    const Distance end = find_observers(detector, self->hash, nearest);
    walk(
        detector, self->hash, [&](Distance start) { return start <= end; },
        [&](Slot slot, Distance distance) {
          if (distance > end || !is_observable(shard, now, slot) ||
              !should_observe(shard, nearest, slot, distance)) {
            return;
          }
          follow(detector, now, slot);
        });
    detector.successors.reach = end;
  }
  HeartbeatTable& table = detector.heartbeats;
  table.end([&](HeartbeatTarget& row) { stop_heartbeats(detector, now, row); });
  detector.successors.min_detect_time = min_detect_time(detector);
  for (std::uint32_t index = 0; index < table.end(); ++index) {
    if (table.at(index).used) load_detect_time(detector, now, table.at(index));
  }
  table.choose_representatives(
      [&](const HeartbeatTarget& row) { return is_exposed(shard.members.state(row.slot)); },
      endpoints_of(shard));
  detector.successors.rebuilt_at = now;
  // The other shards read this shard's nearest observers, so they rebuild afterward.
  if (const std::uint32_t lost = std::exchange(detector.successors.lost_unreported, 0))
    send_to_other_shards(detector, detector_messages::ObserversLost{lost});
}

// Adds a member between rebuilds. Until the next rebuild, this node may be a fourth observer.
void add_new_successor(DetectorState& detector, Instant now, Slot slot) {
  ShardState& shard = detector.shard;
  if (local_observer(shard) == nullptr || !shard.members.occupied(slot)) return;
  if (!is_exposed(shard.members.state(slot)) || !is_observable(shard, now, slot)) return;
  HeartbeatTarget* const row = follow(detector, now, slot);
  if (row == nullptr) return;
  // Member rows may have been released since the last rebuild.
  const auto is_live = [&](const HeartbeatTarget& other) {
    return is_current(shard.members, other) && is_exposed(shard.members.state(other.slot));
  };
  detector.heartbeats.count_at_address(*row, is_live, endpoints_of(shard));
  load_detect_time(detector, now, *row);
}

}  // namespace

bool refresh_successors(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  shard.wheel.arm(detector.timer(DetectorTimer::successors), now + successor_refresh_interval);
  Successors& successors = detector.successors;
  const auto newcomers = std::span(successors.newcomers).first(std::exchange(successors.count, 0));
  if (successors.scans_to_skip > 0) {
    --successors.scans_to_skip;
    for (const Slot slot : newcomers) add_new_successor(detector, now, slot);
    return !newcomers.empty();
  }
  // A gateway may have 100,000 successors, and a rebuild then takes several milliseconds.
  successors.scans_to_skip = detector.heartbeats.size() / rebuild_rows_per_second;
  rebuild_successors(detector, now);
  return true;
}

void queue_successor_check(DetectorState& detector, Slot slot, bool joined) {
  const ShardState& shard = detector.shard;
  Successors& successors = detector.successors;
  if (successors.scans_to_skip == 0 || successors.count == successors.newcomers.size()) return;
  const DetectTime time = detect_time_of(shard.members.meta(slot));
  if (!time || shard.is_self(slot)) return;
  const NameHash hash = shard.members.hash(slot);
  if (to_number(hash) - to_number(shard.hosted.at(0).hash) > successors.reach) return;
  HeartbeatTarget* const row = detector.heartbeats.find(slot);
  if (row != nullptr && joined) row->counted = false;  // its address may have changed
  if (row != nullptr && row->hash == hash && row->counted && row->time == time) return;
  successors.newcomers[successors.count++] = slot;
}

void lose_successor(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  const Versions& versions = detector.shard.members.versions(row.slot);
  if ((versions.abilities & ability_heartbeats) == 0 || std::exchange(row.lost, true)) return;
  ++detector.successors.lost_unreported;
  replace_lost_observers(detector, now, 1);
}

void replace_lost_observers(DetectorState& detector, Instant now, std::uint32_t count) {
  Successors& successors = detector.successors;
  successors.lost = count + (now - successors.lost_at < loss_lifetime ? successors.lost : 0);
  successors.lost_at = now;
  if (detector.heartbeats.size() >= rebuild_rows_per_second) return;
  successors.scans_to_skip = 0;
  detector.shard.wheel.arm(detector.timer(DetectorTimer::successors),
                           std::max(now, successors.rebuilt_at + rebuild_interval_min));
}

bool replaces_observers(const DetectorState& detector, Instant now) {
  return detector.successors.lost > 1 && now - detector.successors.lost_at < loss_lifetime;
}

}  // namespace starling
