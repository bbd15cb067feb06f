#include "core/shard/shard.h"

#include "core/exchange/event_ids.h"
#include "core/exchange/event_repair.h"
#include "core/exchange/event_trace.h"
#include "core/exchange/member_news.h"
#include "core/exchange/reconnect.h"
#include "core/exchange/streams.h"
#include "core/exchange/sync.h"
#include "core/members/event_order.h"
#include "core/node/broadcast.h"
#include "core/node/coordinates.h"
#include "core/node/forget.h"
#include "core/node/keep_up.h"
#include "core/node/requests.h"
#include "core/node/route.h"
#include "core/rounds/comeback.h"
#include "core/rounds/fallen.h"
#include "core/rounds/followers.h"
#include "core/rounds/gossip.h"
#include "core/rounds/jury.h"
#include "core/rounds/probe.h"
#include "core/rounds/reap.h"
#include "core/rounds/rumours.h"
#include "core/rounds/suspicions.h"
#include "core/rounds/tethers.h"
#include "core/rounds/urgent.h"
#include "core/rounds/watch.h"
#include "core/shard/hosting.h"
#include "core/shard/leave.h"
#include "core/shard/mail_in.h"
#include "core/shard/packets_in.h"
#include "core/shard/queries.h"
#include "core/shard/rekey.h"
#include "core/shard/stats.h"

namespace starling {

namespace {

// Commands taken in one turn; the rest wait for the next.
constexpr std::size_t commands_per_turn = 64;
// Timers fired in one turn; some microseconds each, a suspicion that ends most of all.
constexpr std::uint32_t timers_per_turn = 64;
constexpr Duration timers_yield_for = std::chrono::milliseconds(1);

// How soon to look again whether the owner has made room, or the other lanes have heard all.
constexpr Duration between_looks = std::chrono::milliseconds(10);

// The blanks that one timer may fill, at most.
std::size_t packets_of_timer(const Node& node) {
  return std::max(gossip_packets_max(node), probe_packets_max(node));
}

// What is queued from now on is as old as this turn.
void set_queue_times(Node& node, Instant now) {
  for (Dissemination* queue :
       {&node.broadcasts, &node.intent_queue, &node.query_queue, &node.event_queue}) {
    queue->set_time(now);
  }
}

}  // namespace

std::size_t Shard::footprint(const EngineOptions& options) {
  return Node::footprint(options);
}

Shard::Shard(Arena& arena, const EngineOptions& options, Instant start_at, EventWriter events,
             RingReader commands, LanePlace place)
    : node_(arena, options, start_at, std::move(events), std::move(place)),
      commands_(std::move(commands)) {
  start(start_at);
}

void Shard::start(Instant now) {
  const SwimOptions& swim = node_.options.swim;
  const SerfOptions& serf = node_.options.serf;
  const EngineOptions& options = node_.options;
  set_queue_times(node_, now);
  start_coordinates(node_);
  host(node_, now, {options.name, options.advertise, as_bytes(options.meta)});
  for (const HostedMember& member : options.hosted) host(node_, now, HostedView(member));

  const auto arm = [&](FixedTimer id, Duration after) {
    if (after.count() > 0) node_.wheel.arm(timer(id), now + after);
  };
  gossip_tick_ = now;
  node_.probing.tick_due = now + swim.probe_interval;
  arm(FixedTimer::probe_tick, swim.probe_interval);
  if (swim.push_pull_interval.count() > 0 && node_.id == front_lane) {
    // A random start keeps nodes that came up together from exchanging states together.
    const auto spread = static_cast<std::uint64_t>(swim.push_pull_interval.count());
    arm(FixedTimer::push_pull,
        Duration(static_cast<std::int64_t>(node_.rng.below(spread))) + swim.push_pull_interval);
  }
  arm(FixedTimer::reap, serf.reap_interval);
  arm(FixedTimer::reconnect, serf.reconnect_interval);
  arm(FixedTimer::queue_check, serf.queue_check_interval);
  arm(FixedTimer::followers, std::min<Duration>(swim.probe_interval, std::chrono::seconds(1)));
  node_.publish();
}

PollResult Shard::poll(Instant now, std::span<const RxPacket> rx, std::span<TxPacket> tx,
                       const Budget& budget) {
  note_turn(node_, now);
  node_.hearing.begin(now);
  // Asked before mail is taken, so that all they had for this lane is among it.
  const Instant pause = node_.hearing.since();
  const bool others_heard =
      pause == Instant::min() || node_.alone() || node_.view->heard_since(pause, node_.id);
  node_.out.lend(tx);
  node_.out.drop_taken_ops();
  node_.report.flush(now, node_.members, node_.serf, [&](Slot slot) { release_row(node_, slot); });
  set_queue_times(node_, now);

  const Commands commands = take_commands(now, budget);
  node_.pace.full_turns = rx.size() >= burst_usual ? node_.pace.full_turns + 1 : 0;
  const bool more_mail = apply_mails(node_, now, budget);
  const std::size_t taken = apply_packets(node_, now, rx, budget);
  const bool all_read = rx.empty() && !more_mail;
  if (all_read && others_heard) node_.hearing.caught_up();
  node_.out.begin_timers();
  // The answer that a timer would miss may be among what the budget has left for the next turn.
  const bool cut_short = budget.clock != nullptr && (taken < rx.size() || more_mail) &&
                         node_.wheel.next_due() > now - timers_yield_for;
  const bool timers_wait = node_.hearing.waits(now) || cut_short;
  const bool all_fired = timers_wait ? all_read : fire_timers(now, budget);
  rumours_turn(node_, now);
  urgent_turn(node_, now);
  tell_lone_followers(node_, now);
  tell_events(node_, now);
  finish_broadcasts(node_, now);
  tell_stats(node_, now);
  arm_gossip(now);
  node_.publish();
  if (rx.empty() && !node_.alone()) {
    // Pairs with the acquire load in NodeView::heard_since().
    node_.view->lane(node_.id).heard.store(now.time_since_epoch().count(),
                                           std::memory_order_release);
  }

  PollResult result;
  result.taken = static_cast<std::uint32_t>(taken);
  result.filled = static_cast<std::uint32_t>(node_.out.filled());
  node_.out.lend({});  // they are the caller's again: stream events have no blanks
  result.mailed = node_.mail.take_written();
  result.news = node_.report.take_sent() || commands.taken > 0;
  const bool more = more_mail || !all_fired || taken < rx.size() || commands.more;
  result.next_due = more ? now : timers_wait ? now + between_looks : node_.wheel.next_due();
  // Nobody wakes the lane when the owner has drained its events.
  if (commands.waiting || node_.report.waits()) {
    result.next_due = std::min(result.next_due, now + between_looks);
  }
  node_.hearing.end(result.next_due);
  node_.pace.turn_due = result.next_due;
  return result;
}

// One by one: the answer to each may be what makes the next wait.
Shard::Commands Shard::take_commands(Instant now, const Budget& budget) {
  Commands commands;
  const auto take = [&](Bytes record) { route_command(node_, now, record); };
  while (!commands.more) {
    if (!takes_commands(node_)) {
      commands.waiting = !commands_.empty();
      break;
    }
    if (commands_.drain(1, take) == 0) break;
    commands.more = ++commands.taken == commands_per_turn || budget.spent();
  }
  return commands;
}

bool Shard::on_stream(Instant now, const StreamEvent& event) {
  node_.out.drop_taken_ops();
  if (!node_.out.takes_stream_events()) return false;
  if (!apply_tether_event(node_, now, event)) apply_stream_event(node_, now, event);
  return true;
}

// A node at rest is not woken five times a second to find that it has nothing to say. One of
// several lanes is: with each tick it counts whom the others may gossip to.
void Shard::arm_gossip(Instant now) {
  const Duration interval = node_.options.swim.gossip_interval;
  const TimerId tick = timer(FixedTimer::gossip);
  if (interval <= Duration::zero()) return;
  // Whoever hears an id has to ask, which takes time at each hop. So such news gets a round of its
  // own at once, if there was none within the last interval. The ticks stay where they are: were
  // they to follow the news, all nodes would gossip at the same instants, and news would go one hop
  // in an interval.
  const TimerId surplus = timer(FixedTimer::gossip_surplus);
  if (node_.news_by_id && !node_.overrun() && !node_.wheel.armed(surplus)) {
    node_.wheel.arm(surplus, std::max(now, gossip_news_ + interval));
  }
  if (node_.wheel.armed(tick)) return;
  if (node_.alone() && !anything_to_gossip(node_)) return;
  node_.wheel.arm(tick, gossip_tick_ + ((now - gossip_tick_) / interval + 1) * interval);
}

bool Shard::fire_timers(Instant now, const Budget& budget) {
  std::uint32_t left = timers_per_turn;
  return node_.wheel.advance(
      now, [&](TimerId id) { return fire(now, id) && --left > 0 && !budget.spent(); });
}

bool Shard::fire(Instant now, TimerId id) {
  if (node_.out.packets_left() < packets_of_timer(node_)) {
    node_.wheel.arm(id, now);
    return false;
  }
  const TimerRanges& ranges = node_.timers;
  const auto number = static_cast<std::uint32_t>(id);
  if (number < ranges.waiters) {
    fire_fixed(now, static_cast<FixedTimer>(number));
  } else if (number < ranges.prunes) {
    wait_due(node_, now, number - ranges.waiters);
  } else if (number < ranges.juries) {
    prune_due(node_, now, number - ranges.prunes);
  } else if (number < ranges.sessions) {
    jury_due(node_, now, number - ranges.juries);
  } else if (number < ranges.relays) {
    session_due(node_, now, number - ranges.sessions);
  } else if (number < ranges.queries) {
    relay_due(node_, number - ranges.relays);
  } else if (number < ranges.probes) {
    query_due(node_, now, number - ranges.queries);
  } else if (number < ranges.leaves) {
    probe_stage_due(node_, now, node_.hosted.at(number - ranges.probes));
  } else if (number < ranges.watches) {
    leave_due(node_, now, node_.hosted.at(number - ranges.leaves));
  } else if (number < ranges.suspicions) {
    watch_due(node_, now, number - ranges.watches);
  } else {
    suspicion_due(node_, now, Slot{number - ranges.suspicions});
  }
  return true;
}

void Shard::fire_fixed(Instant now, FixedTimer id) {
  switch (id) {
    case FixedTimer::gossip:
      gossip_tick_ = now;
      node_.news_by_id = false;
      return gossip_turn(node_, now);
    case FixedTimer::probe_tick:
      return probe_ticks(node_, now);
    case FixedTimer::push_pull:
      return node_.sync ? sync_turn(node_, now) : push_pull_turn(node_, now);
    case FixedTimer::sync:
      return sync_due(node_, now);
    case FixedTimer::sync_ask:
      return sync_ask_due(node_, now);
    case FixedTimer::reap:
      return reap_turn(node_, now);
    case FixedTimer::reconnect:
      return reconnect_turn(node_, now);
    case FixedTimer::queue_check:
      return queue_check_turn(node_, now);
    case FixedTimer::gossip_surplus:
      if (!node_.news_by_id || now < gossip_news_ + node_.options.swim.gossip_interval) {
        return gossip_surplus_turn(node_, now);
      }
      node_.news_by_id = false;
      gossip_news_ = now;
      return gossip_turn(node_, now);
    case FixedTimer::requests:
      return ask_again(node_, now);
    case FixedTimer::leave_more:
      return leave_more(node_, now);
    case FixedTimer::event_repair:
      return event_repair_due(node_, now);
    case FixedTimer::event_order:
      return event_order_due(node_, now);
    case FixedTimer::rumours:
      return rumours_due(node_, now);
    case FixedTimer::wanted_events:
      return ask_for_events(node_, now);
    case FixedTimer::wanted_members:
      return ask_about_members(node_, now);
    case FixedTimer::uncertain_events:
      return node_.events.make_certain();
    case FixedTimer::event_trace:
      return event_trace_due(node_, now);
    case FixedTimer::digest_rekey:
      return rekey_digest_more(node_, now);
    case FixedTimer::cells:
      return cells_due(node_, now);
    case FixedTimer::followers:
      if (look_for_followers(node_, now)) choose_tethers(node_, now);
      return;
    case FixedTimer::fallen:
      return fallen_due(node_, now);
    case FixedTimer::comeback:
      return comeback_due(node_, now);
    case FixedTimer::urgent_more:
      return;  // the turn goes on with it by itself
    case FixedTimer::urgent:
      return urgent_due(node_, now);
    case FixedTimer::tethers:
      return tethers_due(node_, now);
    case FixedTimer::refusals:
      return refusals_due(node_, now);
    case FixedTimer::count:
      return;
  }
}

}  // namespace starling
