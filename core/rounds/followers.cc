#include "core/rounds/followers.h"

#include <algorithm>
#include <array>
#include <limits>
#include <span>
#include <utility>

#include "core/node/send.h"
#include "core/rounds/watch.h"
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
void walk(const Node& node, NameHash us, GoOn&& go_on, Visit&& visit) {
  const std::uint32_t rows = to_number(node.members.slots_end());
  if (rows <= std::min(rows_of_a_small_table, node.watched.capacity())) {
    for (std::uint32_t row = 0; row < rows; ++row) {
      if (node.members.occupied(Slot{row}))
        visit(Slot{row}, behind(us, node.members.hash(Slot{row})));
    }
    return;
  }
  const std::uint32_t own = to_number(bucket_of(us));
  // Our own bucket comes first, with what is behind us in it, and last, with the rest.
  for (std::uint32_t step = 0; step <= bucket_count; ++step) {
    const auto number = static_cast<std::uint16_t>((own + step) % bucket_count);
    const Distance start = step == 0 ? 0 : Distance{number} * bucket_width - to_number(us);
    if (!go_on(start)) return;
    node.members.for_each_in_buckets(Bucket{number}, 1, [&](Slot slot) {
      const Distance distance = behind(us, node.members.hash(slot));
      const bool near = distance < bucket_width;
      if ((step == 0 && !near) || (step == bucket_count && near)) return;
      visit(slot, distance);
    });
  }
}

// One more than each member has: one of them may live where the member does, and fails with it.
struct Watcher {
  Distance distance = nobody;
  std::uint64_t at = 0;  // a hash of its address
};
using Nearest = std::array<Watcher, LaneView::watchers_shown>;
static_assert(LaneView::watchers_shown == watchers_of_each + 1);

void insert(Nearest& nearest, Watcher watcher) {
  for (Watcher& each : nearest) {
    if (watcher.distance < each.distance) std::swap(watcher, each);
  }
}

std::uint64_t place_at(const Node& node, Slot slot) {
  const Endpoint& at = node.members.endpoint(slot);
  return hash_bytes(at.address.bytes(), at.port);
}

// Whether fewer than three others look after the member.
bool is_ours(const Node& node, const Nearest& nearest, Slot slot, Distance distance) {
  if (distance <= nearest[watchers_of_each - 1].distance) return true;
  const std::uint64_t home = place_at(node, slot);
  return std::ranges::count_if(nearest, [&](const Watcher& each) {
           return each.distance < distance && each.at != home;
         }) < std::ptrdiff_t{watchers_of_each};
}

// The next watchers behind us; returns where those that we look after end.
Distance find_watchers(Node& node, NameHash us, Nearest& nearest) {
  Distance end = nobody;
  std::uint32_t rows = 0;
  walk(
      node, us,
      [&](Distance start) {
        // Few starlings among many others: nobody looks after more than there is room for.
        if (rows >= node.watched.capacity()) end = start;
        return rows < node.watched.capacity() && nearest.back().distance == nobody;
      },
      [&](Slot slot, Distance distance) {
        ++rows;
        const bool watches = (node.members.versions(slot).abilities & ability_watches) != 0 &&
                             node.members.listed(slot) && is_exposed(node.members.state(slot));
        if (watches && !node.is_self(slot)) insert(nearest, {distance, place_at(node, slot)});
      });
  if (!node.alone()) {
    LaneView& mine = node.view->lane(node.id);
    for (std::size_t i = 0; i < nearest.size(); ++i) {
      mine.next_watchers[i].store(nearest[i].distance, std::memory_order_relaxed);
      mine.watchers_at[i].store(nearest[i].at, std::memory_order_relaxed);
    }
    for (std::uint32_t lane = 0; lane < node.lanes; ++lane) {
      const ShardId other{static_cast<std::uint8_t>(lane)};
      if (other == node.id) continue;
      // Read while it is written a pair may not belong together: in a second it does.
      const LaneView& view = node.view->lane(other);
      for (std::size_t i = 0; i < nearest.size(); ++i) {
        insert(nearest, {view.next_watchers[i].load(std::memory_order_relaxed),
                         view.watchers_at[i].load(std::memory_order_relaxed)});
      }
    }
  }
  return std::min(end, nearest.back().distance);
}

bool is_followed(const Node& node, Instant now, Slot slot) {
  if (node.is_self(slot)) return false;
  const MemberState state = node.members.state(slot);
  if (is_exposed(state)) return node.members.listed(slot);
  return state == MemberState::dead && now - node.members.state_changed(slot) <= told_for &&
         node.serf.status(slot) == MemberStatus::failed;
}

// The engine's first member watches for all: the others would fail with it. nullptr: nobody does.
const Hosted* our_watcher(const Node& node) {
  const Hosted& first = node.hosted.at(0);
  const bool watches = (node.options.versions.abilities & ability_watches) != 0 && first.used &&
                       first.leave == LeaveStage::none;
  return watches ? &first : nullptr;
}

void read_followers(Node& node, Instant now) {
  node.watched.begin();
  if (const Hosted* const us = our_watcher(node)) {
    Nearest nearest{};
    const Distance end = find_watchers(node, us->hash, nearest);
    walk(
        node, us->hash, [&](Distance start) { return start <= end; },
        [&](Slot slot, Distance distance) {
          if (distance > end || !is_followed(node, now, slot) ||
              !is_ours(node, nearest, slot, distance)) {
            return;
          }
          node.watched.follow(slot, node.members.hash(slot));
        });
    node.following.reach = end;
  }
  node.watched.end([&](const Watched& row) { stop_watching(node, row); });
  watch_followers(node, now);
}

// We may be its fourth watcher, until the list is read again.
void meet_newcomer(Node& node, Instant now, Slot slot) {
  if (our_watcher(node) == nullptr || !node.members.occupied(slot)) return;
  if (!is_exposed(node.members.state(slot)) || !is_followed(node, now, slot)) return;
  Watched* const row = node.watched.follow(slot, node.members.hash(slot));
  if (row != nullptr) watch_newcomer(node, now, *row);
}

}  // namespace

bool look_for_followers(Node& node, Instant now) {
  node.wheel.arm(timer(FixedTimer::followers), now + look_interval);
  Following& following = node.following;
  const auto newcomers = std::span(following.newcomers).first(std::exchange(following.count, 0));
  if (following.looks_left_out > 0) {
    --following.looks_left_out;
    for (const Slot slot : newcomers) meet_newcomer(node, now, slot);
    return !newcomers.empty();
  }
  // A gateway may have a hundred thousand to look after: that takes some milliseconds.
  following.looks_left_out = node.watched.size() / rows_a_second;
  read_followers(node, now);
  return true;
}

}  // namespace starling
