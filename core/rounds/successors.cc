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

constexpr Duration look_interval = std::chrono::seconds(1);
constexpr std::uint32_t rows_a_second = 16'384;
constexpr std::uint32_t rows_of_a_small_table = 96;
// Who has failed is told of it for so long.
constexpr Duration told_for = std::chrono::minutes(10);

// How far behind us a name comes, once round all hashes.
using Distance = std::uint64_t;
constexpr Distance bucket_width = Distance{1} << (64 - bucket_bits);
constexpr Distance nobody = std::numeric_limits<Distance>::max();

Distance behind(NameHash us, NameHash who) {
  return to_number(who) - to_number(us);
}

// Calls visit(Slot, Distance) for the rows behind us, bucket by bucket, and before each bucket
// go_on(Distance) with the least distance in it, until that is false. Of a small table all
// rows, in any order: nearly all of its buckets are empty.
template <class GoOn, class Visit>
void walk(const ShardState& shard, NameHash us, GoOn&& go_on, Visit&& visit) {
  const std::uint32_t rows = to_number(shard.members.slots_end());
  if (rows <= std::min(rows_of_a_small_table, shard.heartbeats.capacity())) {
    for (std::uint32_t row = 0; row < rows; ++row) {
      if (shard.members.occupied(Slot{row}))
        visit(Slot{row}, behind(us, shard.members.hash(Slot{row})));
    }
    return;
  }
  const std::uint32_t own = to_number(bucket_of(us));
  // Our own bucket comes first, with what is behind us in it, and last, with the rest.
  for (std::uint32_t step = 0; step <= bucket_count; ++step) {
    const auto number = static_cast<std::uint16_t>((own + step) % bucket_count);
    const Distance start = step == 0 ? 0 : Distance{number} * bucket_width - to_number(us);
    if (!go_on(start)) return;
    shard.members.for_each_in_buckets(Bucket{number}, 1, [&](Slot slot) {
      const Distance distance = behind(us, shard.members.hash(slot));
      const bool near = distance < bucket_width;
      if ((step == 0 && !near) || (step == bucket_count && near)) return;
      visit(slot, distance);
    });
  }
}

// One more than each member has: one of them may live where the member does, and fails with it.
struct Observer {
  Distance distance = nobody;
  std::uint64_t at = 0;  // a hash of its address
};
using Nearest = std::array<Observer, ShardView::observers_shown>;
static_assert(ShardView::observers_shown == observers_per_member + 1);

void insert(Nearest& nearest, Observer observer) {
  for (Observer& each : nearest) {
    if (observer.distance < each.distance) std::swap(observer, each);
  }
}

std::uint64_t place_at(const ShardState& shard, Slot slot) {
  const Endpoint& at = shard.members.endpoint(slot);
  return hash_bytes(at.address.bytes(), at.port);
}

// Whether fewer than three others look after the member.
bool is_ours(const ShardState& shard, const Nearest& nearest, Slot slot, Distance distance) {
  if (distance <= nearest[observers_per_member - 1].distance) return true;
  const std::uint64_t home = place_at(shard, slot);
  return std::ranges::count_if(nearest, [&](const Observer& each) {
           return each.distance < distance && each.at != home;
         }) < std::ptrdiff_t{observers_per_member};
}

// The next watchers behind us; returns where those that we look after end.
Distance find_observers(ShardState& shard, NameHash us, Nearest& nearest) {
  Distance end = nobody;
  std::uint32_t rows = 0;
  walk(
      shard, us,
      [&](Distance start) {
        // Few starlings among many others: nobody looks after more than there is room for.
        if (rows >= shard.heartbeats.capacity()) end = start;
        return rows < shard.heartbeats.capacity() && nearest.back().distance == nobody;
      },
      [&](Slot slot, Distance distance) {
        ++rows;
        const bool watches = (shard.members.versions(slot).abilities & ability_heartbeats) != 0 &&
                             shard.members.listed(slot) && is_exposed(shard.members.state(slot));
        if (watches && !shard.is_self(slot)) insert(nearest, {distance, place_at(shard, slot)});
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
      // Read while it is written a pair may not belong together: in a second it does.
      const ShardView& view = shard.view->shard(other);
      for (std::size_t i = 0; i < nearest.size(); ++i) {
        insert(nearest, {view.next_observers[i].load(std::memory_order_relaxed),
                         view.observers_at[i].load(std::memory_order_relaxed)});
      }
    }
  }
  return std::min(end, nearest.back().distance);
}

bool is_followed(const ShardState& shard, Instant now, Slot slot) {
  if (shard.is_self(slot)) return false;
  const MemberState state = shard.members.state(slot);
  if (is_exposed(state)) return shard.members.listed(slot);
  return state == MemberState::dead && now - shard.members.state_changed(slot) <= told_for &&
         shard.serf.status(slot) == MemberStatus::failed;
}

// The engine's first member watches for all: the others would fail with it. nullptr: nobody does.
const Hosted* our_observer(const ShardState& shard) {
  const Hosted& first = shard.hosted.at(0);
  const bool watches = (shard.options.versions.abilities & ability_heartbeats) != 0 && first.used &&
                       first.leave == LeaveStage::none;
  return watches ? &first : nullptr;
}

void read_successors(ShardState& shard, Instant now) {
  shard.heartbeats.begin();
  if (const Hosted* const us = our_observer(shard)) {
    Nearest nearest{};
    const Distance end = find_observers(shard, us->hash, nearest);
    walk(
        shard, us->hash, [&](Distance start) { return start <= end; },
        [&](Slot slot, Distance distance) {
          if (distance > end || !is_followed(shard, now, slot) ||
              !is_ours(shard, nearest, slot, distance)) {
            return;
          }
          shard.heartbeats.follow(slot, shard.members.hash(slot));
        });
    shard.following.reach = end;
  }
  shard.heartbeats.end([&](const HeartbeatTarget& row) { stop_heartbeats(shard, row); });
  observe_successors(shard, now);
}

// We may be its fourth watcher, until the list is read again.
void meet_newcomer(ShardState& shard, Instant now, Slot slot) {
  if (our_observer(shard) == nullptr || !shard.members.occupied(slot)) return;
  if (!is_exposed(shard.members.state(slot)) || !is_followed(shard, now, slot)) return;
  HeartbeatTarget* const row = shard.heartbeats.follow(slot, shard.members.hash(slot));
  if (row != nullptr) observe_new_member(shard, now, *row);
}

}  // namespace

bool refresh_successors(ShardState& shard, Instant now) {
  shard.wheel.arm(timer(FixedTimer::followers), now + look_interval);
  SuccessorState& following = shard.following;
  const auto newcomers = std::span(following.newcomers).first(std::exchange(following.count, 0));
  if (following.looks_left_out > 0) {
    --following.looks_left_out;
    for (const Slot slot : newcomers) meet_newcomer(shard, now, slot);
    return !newcomers.empty();
  }
  // A gateway may have a hundred thousand to look after: that takes some milliseconds.
  following.looks_left_out = shard.heartbeats.size() / rows_a_second;
  read_successors(shard, now);
  return true;
}

}  // namespace starling
