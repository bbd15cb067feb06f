#include "core/rounds/successors.h"

#include <algorithm>
#include <array>
#include <limits>
#include <span>
#include <utility>

#include "core/node/send.h"
#include "core/rounds/heartbeat.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

constexpr Duration successor_refresh_interval = std::chrono::seconds(1);
constexpr std::uint32_t rebuild_rows_per_second = 16'384;
constexpr std::uint32_t small_table_rows = 96;
// A failed member stays in the list this long, so that it is notified of its death.
constexpr Duration dead_notice_period = std::chrono::minutes(10);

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
void walk(const ShardState& shard, NameHash self, KeepGoing&& keep_going, Visit&& visit) {
  const std::uint32_t rows = to_number(shard.members.slots_end());
  if (rows <= std::min(small_table_rows, shard.heartbeats.capacity())) {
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

// Finds the nearest observers after this node. Returns the distance at which its successors end.
Distance find_observers(ShardState& shard, NameHash self, Nearest& nearest) {
  Distance end = no_distance;
  std::uint32_t rows = 0;
  walk(
      shard, self,
      [&](Distance start) {
        // With few starling peers among many members, stop at the capacity of the heartbeat table.
        if (rows >= shard.heartbeats.capacity()) end = start;
        return rows < shard.heartbeats.capacity() && nearest.back().distance == no_distance;
      },
      [&](Slot slot, Distance distance) {
        ++rows;
        const bool observes = (shard.members.versions(slot).abilities & ability_heartbeats) != 0 &&
                              shard.members.listed(slot) && is_exposed(shard.members.state(slot));
        if (observes && !shard.is_self(slot))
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

void rebuild_successors(ShardState& shard, Instant now) {
  shard.heartbeats.begin();
  if (const Hosted* const self = local_observer(shard)) {
    Nearest nearest{};
    const Distance end = find_observers(shard, self->hash, nearest);
    walk(
        shard, self->hash, [&](Distance start) { return start <= end; },
        [&](Slot slot, Distance distance) {
          if (distance > end || !is_observable(shard, now, slot) ||
              !should_observe(shard, nearest, slot, distance)) {
            return;
          }
          shard.heartbeats.follow(slot, shard.members.hash(slot));
        });
    shard.successor_state.reach = end;
  }
  shard.heartbeats.end([&](const HeartbeatTarget& row) { stop_heartbeats(shard, row); });
  observe_successors(shard, now);
}

// Adds a member between rebuilds. Until the next rebuild, this node may be a fourth observer.
void add_new_successor(ShardState& shard, Instant now, Slot slot) {
  if (local_observer(shard) == nullptr || !shard.members.occupied(slot)) return;
  if (!is_exposed(shard.members.state(slot)) || !is_observable(shard, now, slot)) return;
  HeartbeatTarget* const row = shard.heartbeats.follow(slot, shard.members.hash(slot));
  if (row != nullptr) observe_new_member(shard, now, *row);
}

}  // namespace

bool refresh_successors(ShardState& shard, Instant now) {
  shard.wheel.arm(timer(FixedTimer::successors), now + successor_refresh_interval);
  SuccessorState& successor_state = shard.successor_state;
  const auto newcomers =
      std::span(successor_state.newcomers).first(std::exchange(successor_state.count, 0));
  if (successor_state.scans_to_skip > 0) {
    --successor_state.scans_to_skip;
    for (const Slot slot : newcomers) add_new_successor(shard, now, slot);
    return !newcomers.empty();
  }
  // A gateway may have 100,000 successors, and a rebuild then takes several milliseconds.
  successor_state.scans_to_skip = shard.heartbeats.size() / rebuild_rows_per_second;
  rebuild_successors(shard, now);
  return true;
}

}  // namespace starling
