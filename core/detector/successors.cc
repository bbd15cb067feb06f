#include "core/detector/successors.h"

#include <algorithm>
#include <array>
#include <bit>
#include <limits>
#include <numeric>
#include <utility>

#include "core/detector/heartbeat.h"
#include "core/detector/liveness_dial.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

constexpr Duration successor_refresh_interval = std::chrono::seconds(1);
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
constexpr Distance no_distance = std::numeric_limits<Distance>::max();

Distance ring_distance(NameHash self, NameHash other_hash) {
  return to_number(other_hash) - to_number(self);
}

bool is_observable(const ShardState& shard, Instant now, Slot slot) {
  if (!shard.members.occupied(slot) || shard.is_self(slot)) return false;
  const MemberState state = shard.members.state(slot);
  if (is_exposed(state)) return shard.members.listed(slot);
  return state == MemberState::dead &&
         now - shard.members.state_changed(slot) <= dead_notice_period &&
         shard.serf.status(slot) == MemberStatus::failed;
}

RingPriority ring_priority(const ShardState& shard, Instant now, Slot slot) {
  if (!is_observable(shard, now, slot)) return RingPriority::none;
  const Versions& versions = shard.members.versions(slot);
  if ((versions.abilities & ability_heartbeats) != 0) return RingPriority::observer;
  // A starling node that was learned from a Serf peer may be known only as a log relay.
  if (speaks_extensions(versions) && (versions.abilities & ability_log_relay) == 0)
    return detect_time(shard, slot) ? RingPriority::timed_hosted : RingPriority::none;
  return detect_time(shard, slot) ? RingPriority::timed_node : RingPriority::node;
}

// Calls visit(Slot, Distance) for the observable rows of one priority after this node, arc by arc.
// While the index is not in use, all rows have RingPriority::none. Before each arc, calls
// keep_going(Distance) with the arc's minimum distance, and stops if it returns false or if more
// rows were read than the heartbeat table holds. In a small table, where most arcs are empty,
// visits all rows in slot order instead. Returns false if the walk must continue in another slice.
template <class KeepGoing, class Visit>
bool walk(DetectorState& detector, Instant now, Slice& slice, RingPriority priority,
          KeepGoing&& keep_going, Visit&& visit) {
  const ShardState& shard = detector.shard;
  const NameHash self = shard.hosted.at(0).hash;
  SuccessorRebuild& rebuild = detector.successors.rebuild;
  std::uint32_t& step = rebuild.cursor.ring.arcs;
  std::uint32_t& rows_read = rebuild.cursor.ring.rows;
  RingIndex* const index = rebuild.indexed ? &*detector.successors.index : nullptr;
  const bool from_index = priority != RingPriority::none;
  if (from_index && index == nullptr) return true;
  const std::uint32_t rows = to_number(shard.members.slots_end());
  if (index == nullptr && rows <= small_table_rows && step == 0) {
    for (std::uint32_t row = 0; row < rows; ++row) {
      if (is_observable(shard, now, Slot{row}))
        visit(Slot{row}, ring_distance(self, shard.members.hash(Slot{row})));
    }
    return true;
  }
  const unsigned bits = from_index ? RingIndex::arc_bits : bucket_bits;
  const std::uint64_t arcs = std::uint64_t{1} << bits;
  const Distance width = Distance{1} << (64 - bits);
  // This node's arc is visited twice: first for the hashes after its own, last for the rest.
  for (; step <= arcs; ++step) {
    const std::uint64_t arc = ((to_number(self) >> (64 - bits)) + step) & (arcs - 1);
    const Distance start = step == 0 ? 0 : arc * width - to_number(self);
    if (rows_read > detector.heartbeats.capacity() || !keep_going(start)) break;
    if (!slice.take(row_cost::skip)) return false;
    const auto read = [&](Slot slot) {
      rows_read += step > 0;
      slice.charge(row_cost::read);
      if (!from_index && index != nullptr && index->contains(slot)) return;
      slice.charge(row_cost::update - row_cost::read);
      if (!is_observable(shard, now, slot)) return from_index ? index->mark(slot) : void();
      const Distance distance = ring_distance(self, shard.members.hash(slot));
      const bool near = distance < width;
      if ((step == 0 && !near) || (step == arcs && near)) return;
      visit(slot, distance);
    };
    from_index ? index->for_each(priority, arc, read)
               : shard.members.for_each_in_buckets(static_cast<Bucket>(arc), 1, read);
  }
  return true;
}

// Calls visit(HeartbeatTarget&) for the rows in use. Returns false if some remain.
template <class Visit>
bool walk_heartbeats(DetectorState& detector, Slice& slice, Duration cost, const Visit& visit) {
  HeartbeatTable& table = detector.heartbeats;
  for (std::uint32_t& row = detector.successors.rebuild.cursor.row; row < table.end(); ++row) {
    if (!slice.take(cost)) return false;
    if (table.at(row).used) visit(table.at(row));
  }
  return true;
}

using Observer = SuccessorRebuild::Observer;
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
  if ((shard.members.versions(slot).abilities & ability_heartbeats) == 0) return false;
  const MemberState state = shard.members.state(slot);
  const HeartbeatTarget* const row = detector.heartbeats.find(slot);
  if (row != nullptr && row->probing() && row->probe.reason == QuorumReason::process_exit)
    return false;
  if (state != MemberState::suspect) return state == MemberState::alive;
  return row == nullptr || (row->time && row->sent < heartbeat_attempts);
}

// Only the first hosted member acts as an observer, because the others would fail with it.
bool is_local_observer(const ShardState& shard) {
  const Hosted& first = shard.hosted.at(0);
  return (shard.options.versions.abilities & ability_heartbeats) != 0 && first.used &&
         first.leave == LeaveStage::none;
}

// Keeps or creates the member's row. Returns false if the table is full.
bool follow(DetectorState& detector, Instant now, Slot slot) {
  const NameHash hash = detector.shard.members.hash(slot);
  HeartbeatTarget* const previous = detector.heartbeats.find(slot);
  if (previous != nullptr && previous->hash != hash) stop_heartbeats(detector, now, *previous);
  HeartbeatTarget* const row = detector.heartbeats.follow(slot, hash);
  if (row == nullptr) return false;
  row->observer = (detector.shard.members.versions(slot).abilities & ability_heartbeats) != 0;
  return true;
}

bool update_ring_index(DetectorState& detector, Instant now, Slice& slice) {
  const auto priority_of = [&](Slot slot) { return ring_priority(detector.shard, now, slot); };
  return !detector.successors.rebuild.indexed ||
         detector.successors.index->update(detector.shard.members, slice, priority_of);
}

// Finds the nearest observers after this node. Its successors end at the last of them.
bool find_observers(DetectorState& detector, Instant now, Slice& slice) {
  ShardState& shard = detector.shard;
  if (!is_local_observer(shard)) return true;
  SuccessorRebuild& rebuild = detector.successors.rebuild;
  Nearest& nearest = rebuild.nearest;
  const bool done = walk(
      detector, now, slice, rebuild.indexed ? RingPriority::observer : RingPriority::none,
      [&](Distance) { return nearest.back().distance == no_distance; },
      [&](Slot slot, Distance distance) {
        if (is_working_observer(detector, slot))
          insert(nearest, {distance, endpoint_hash_of(shard, slot)});
      });
  if (!done) return false;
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
  detector.successors.reach = nearest.back().distance;
  return true;
}

// Follows as many successors as the heartbeat table holds, in order of priority.
bool select_successors(DetectorState& detector, Instant now, Slice& slice) {
  const ShardState& shard = detector.shard;
  if (!is_local_observer(shard)) return true;
  SuccessorRebuild& rebuild = detector.successors.rebuild;
  SuccessorRebuild::Cursor& cursor = rebuild.cursor;
  const Distance end = rebuild.nearest.back().distance;
  const auto keep_going = [&](Distance start) { return start <= end && !cursor.ring.overflowed; };
  const auto visit = [&](Slot slot, Distance distance) {
    if (distance > end || !should_observe(shard, rebuild.nearest, slot, distance)) return;
    if (cursor.taken < detector.heartbeats.capacity()) {
      ++cursor.taken;
      rebuild.lacked_rows |= !follow(detector, now, slot);
    } else {
      cursor.ring.overflowed = true;
      rebuild.refused = rebuild.refused || detect_time(shard, slot);
    }
  };
  for (; cursor.priority <= static_cast<unsigned>(RingPriority::none); ++cursor.priority) {
    if (!walk(detector, now, slice, static_cast<RingPriority>(cursor.priority), keep_going, visit))
      return false;
    cursor.ring = {};
  }
  return true;
}

bool drop_former_successors(DetectorState& detector, Instant now, Slice& slice) {
  return walk_heartbeats(detector, slice, row_cost::read, [&](HeartbeatTarget& row) {
    if (row.seen) return;
    stop_heartbeats(detector, now, row);
    detector.heartbeats.remove(row);
    slice.charge(row_cost::update);
  });
}

bool select_remaining_successors(DetectorState& detector, Instant now, Slice& slice) {
  return !detector.successors.rebuild.lacked_rows || select_successors(detector, now, slice);
}

double heartbeat_rate(Duration within) {
  return 4e9 / static_cast<double>(within.count());
}

// Returns the minimum detection time that keeps the heartbeat rate within the limit, or zero if the
// rate is within it already. Members with longer times are unaffected.
Duration min_detect_time(const DetectorState& detector) {
  const ShardState& shard = detector.shard;
  const auto& shorter_than = detector.successors.rebuild.shorter_than;
  const double upper = pings_per_second_max / shard.shards;
  if (detector.successors.rebuild.pings_per_second <= upper) return {};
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

bool limit_heartbeat_rate(DetectorState& detector, Instant, Slice& slice) {
  SuccessorRebuild& rebuild = detector.successors.rebuild;
  const bool done = walk_heartbeats(detector, slice, row_cost::read, [&](HeartbeatTarget& row) {
    if (row.last_ack == Instant{} || !is_current(detector.shard.members, row)) return;
    slice.charge(row_cost::update);
    const DetectTime time = detect_time(detector.shard, row.slot);
    if (!time) return;
    ++rebuild.shorter_than[static_cast<std::size_t>(
        std::bit_width(static_cast<std::uint64_t>(time.within.count())))];
    rebuild.pings_per_second += heartbeat_rate(time.within);
  });
  if (done) detector.successors.min_detect_time = min_detect_time(detector);
  return done;
}

void load_detect_time(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  const DetectTime before = row.time;
  row.time = detect_time(detector.shard, row.slot);
  if (!row.time) return before ? stop_heartbeats(detector, now, row) : void();
  row.time.within = std::max(row.time.within, detector.successors.min_detect_time);
  start_heartbeats(detector, now, row, row.time.within < before.within);
}

bool load_successors(DetectorState& detector, Instant now, Slice& slice) {
  const MemberTable& members = detector.shard.members;
  const auto live_endpoint = [&](const HeartbeatTarget& row) {
    const bool live = members.occupied(row.slot) && is_exposed(members.state(row.slot));
    return live ? &members.endpoint(row.slot) : nullptr;
  };
  return walk_heartbeats(detector, slice, 2 * row_cost::update, [&](HeartbeatTarget& row) {
    row.seen = false;
    if (!is_current(members, row)) return;
    load_detect_time(detector, now, row);
    detector.heartbeats.nominate(row, live_endpoint);
  });
}

bool appoint_representatives(DetectorState& detector, Instant, Slice& slice) {
  return walk_heartbeats(detector, slice, row_cost::read, [&](HeartbeatTarget& row) {
    detector.heartbeats.appoint(row);
    offer_liveness_candidate(detector, row, detector.successors.rebuild.liveness);
  });
}

// Each phase returns false if it must continue in another slice.
constexpr std::array rebuild_phases{
    update_ring_index,           find_observers,       select_successors, drop_former_successors,
    select_remaining_successors, limit_heartbeat_rate, load_successors,   appoint_representatives};

}  // namespace

void refresh_successors(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  Successors& successors = detector.successors;
  successors.rebuild.again = successors.rebuild.running;
  if (successors.rebuild.running) return;
  shard.wheel.arm(detector.timer(DetectorTimer::successors), now + successor_refresh_interval);
  successors.rebuild = {
      .running = true,
      .indexed = to_number(shard.members.slots_end()) > detector.heartbeats.capacity(),
      .lost = std::exchange(successors.lost_unreported, 0)};
  successors.rebuilt_at = now;
  successors.reach = no_distance;
  detector.heartbeats.begin_choice();
  continue_successor_rebuild(detector, now);
}

void continue_successor_rebuild(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  SuccessorRebuild& rebuild = detector.successors.rebuild;
  for (Slice slice(shard.walks); rebuild.phase < rebuild_phases.size(); ++rebuild.phase) {
    if (!rebuild_phases[rebuild.phase](detector, now, slice))
      return shard.walks.resume(detector.timer(DetectorTimer::successors_more));
    rebuild.cursor = {};
  }
  rebuild.running = false;
  detector.heartbeats.end_choice();
  shard.counters.heartbeat_targets_refused += rebuild.refused;
  // The other shards read this shard's nearest observers, so they rebuild afterward.
  if (rebuild.lost > 0)
    send_to_other_shards(detector, detector_messages::ObserversLost{rebuild.lost});
  choose_liveness_targets(detector, now, rebuild.liveness);
  if (rebuild.again) shard.wheel.arm(detector.timer(DetectorTimer::successors), now);
}

void queue_successor_check(DetectorState& detector, Slot slot) {
  if (detector.successors.index) detector.successors.index->mark(slot);
}

void observe_at_once(DetectorState& detector, Instant now, Slot slot) {
  ShardState& shard = detector.shard;
  const Successors& successors = detector.successors;
  const TimerId timer = detector.timer(DetectorTimer::successors);
  if (ring_distance(shard.hosted.at(0).hash, shard.members.hash(slot)) > successors.reach ||
      (shard.members.versions(slot).abilities & ability_heartbeats) == 0 ||
      !shard.wheel.armed(timer) || !detect_time(shard, slot).is_enforced())
    return;
  const Instant due = std::max(now, successors.rebuilt_at + rebuild_interval_min);
  if (due < shard.wheel.due(timer)) shard.wheel.arm(timer, due);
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
  detector.shard.wheel.arm(detector.timer(DetectorTimer::successors),
                           std::max(now, successors.rebuilt_at + rebuild_interval_min));
}

bool replaces_observers(const DetectorState& detector, Instant now) {
  return detector.successors.lost > 1 && now - detector.successors.lost_at < loss_lifetime;
}

}  // namespace starling
