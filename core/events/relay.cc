#include "core/events/relay.h"

#include "core/base/backoff.h"

namespace starling {

namespace {

using std::chrono::milliseconds;

constexpr Duration link_ack_interval = milliseconds(20);  // in a steady stream
constexpr Duration link_tail_delay = milliseconds(5);     // until the end of a burst is resent
constexpr Duration link_idle_time = milliseconds(50);
constexpr Duration link_repair_time = std::chrono::seconds(1);  // idle, while the child has holes
constexpr Duration link_ack_timeout_max = std::chrono::seconds(2);
constexpr Duration relay_avoid_time = std::chrono::seconds(1);
// A relay is replaced if it is this many packets behind, which flow control allows only to a slow
// minority. Its successor has some time to catch up.
constexpr std::uint64_t relay_lag_max = 2 * flow_window_total;
constexpr Duration relay_trial_time = milliseconds(500);
constexpr Duration lagging_relay_avoid_time = std::chrono::seconds(10);
// How long a member keeps a duty after the last packet that assigned it.
constexpr Duration relay_depth_time = std::chrono::seconds(1);
// Packets per link and poll: at most what one segmented send holds, and at least this minimum.
constexpr std::size_t link_run_max = 46, link_run_min = 8;
// A run of this many packets that ends a burst requests an ack at once, which saves the resend.
constexpr std::uint64_t link_run_acked_min = 4;

TreeLink& link_at(LogState& state, std::uint32_t link) {
  return state.links[link - 1];
}

bool crosses_zones(const TreeLink& link) {
  return level_of(link.branch) < tree_zone_levels;
}

Duration ack_timeout(const LogState& state, const TreeLink& link) {
  const LogPeer* const peer = state.find_peer(link.child.at);
  const bool measured = peer != nullptr && peer->round_trips.smoothed > Duration::zero();
  const Duration round_trip =
      measured ? peer->round_trips.smoothed : state.typical_round_trip[crosses_zones(link)];
  // A child that has acked is probably behind a queue, which quick retries would lengthen.
  const std::uint32_t quick = link.responded ? 1 : tree_attempts_without_backoff;
  const std::uint32_t doublings = std::max<std::uint32_t>(link.attempts + 1u, quick) - quick;
  const Duration first = std::max(tree_ack_timeout_min, 4 * round_trip);
  return Backoff{first, link_ack_timeout_max}.delay(doublings);
}

// Rendezvous hashing (Thaler, Ravishankar 1998) among the candidates that have not missed an ack
// recently. If all have, the one whose miss is oldest wins.
TreeMember choose_relay(const LogState& state, Instant now, const SenderLog& log, BranchId branch) {
  // A different order at each level keeps one dead member from being chosen at all of them.
  const HashKey key(log.id.sender + level_of(branch));
  TreeMember best;
  std::pair<Instant, std::uint64_t> best_rank{Instant::max(), 0};
  state.tree.for_each_candidate(branch, [&](const TreeMember& member) {
    const LogPeer* const peer = state.find_peer(member.at);
    const std::pair rank(peer == nullptr ? now : std::max(now, peer->avoid_until),
                         key.of(member.name));
    if (rank >= best_rank) return;
    best = member;
    best_rank = rank;
  });
  return best;
}

// Restarts the link with another child, from the first packet that the previous one did not ack.
void set_child(LogState& state, Instant now, TreeLink& link, const TreeMember& child) {
  link = {.child = child,
          .branch = link.branch,
          .direct = link.direct,
          .attempts = link.attempts,
          .tag = ++state.last_tag,
          .next_link = link.next_link,
          .next = link.acked,
          .acked = link.acked,
          .chosen_at = now,
          .sent_at = now};
}

// Releases the links for which `done` returns true.
template <class Done>
void release_links(LogState& state, SenderLog& log, Done&& done) {
  for (std::uint32_t* at = &log.relay.first_link; *at != list_end;) {
    TreeLink& link = link_at(state, *at);
    if (!done(link)) {
      at = &link.next_link;
      continue;
    }
    const std::uint32_t released = std::exchange(*at, link.next_link);
    link.next_link = std::exchange(state.free_link, released);
    --log.relay.links;
    log.relay.tree_version = 0;
  }
}

template <class Matches>
TreeLink* find_link(LogState& state, const SenderLog& log, Matches&& matches) {
  for (std::uint32_t at = log.relay.first_link; at != list_end; at = link_at(state, at).next_link) {
    if (matches(link_at(state, at))) return &link_at(state, at);
  }
  return nullptr;
}

void add_link(LogState& state, Instant now, SenderLog& log, const TreeLink& initial) {
  std::uint32_t at = state.free_link;
  if (at != list_end) {
    state.free_link = link_at(state, at).next_link;
  } else if (state.links_used < state.links.size()) {
    at = ++state.links_used;
  } else {
    ++state.shard.counters.log_children_abandoned;
    log.relay.tree_version = 0;
    return;
  }
  TreeLink& link = link_at(state, at) = initial;
  link.next_link = std::exchange(log.relay.first_link, at);
  set_child(state, now, link, initial.child);
  ++log.relay.links;
}

bool is_candidate(const LogState& state, const TreeLink& link) {
  bool found = false;
  state.tree.for_each_candidate(link.branch,
                                [&](const TreeMember& member) { found |= member == link.child; });
  return found;
}

// Brings the links in line with the tree. Links that are still right keep their progress.
void choose_children(LogState& state, Instant now, SenderLog& log, std::uint64_t first) {
  release_links(state, log, [&](TreeLink& link) {
    const std::uint32_t level = level_of(link.branch);
    if (level >= log.relay.depth && link.direct == (level >= state.tree.direct_level()) &&
        is_candidate(state, link)) {
      return false;
    }
    // Another link may have to cover this one's members. A member that was removed covered none.
    if (!link.direct || is_candidate(state, link)) first = std::min(first, link.acked);
    return true;
  });
  log.relay.tree_version = state.tree.version();
  const bool had_links = log.relay.links > 0;
  for (const BranchId branch : state.tree.occupied()) {
    if (level_of(branch) < log.relay.depth) continue;
    const bool direct = level_of(branch) >= state.tree.direct_level();
    const auto add = [&](const TreeMember& child) {
      const auto covers = [&](const TreeLink& link) {
        return link.branch == branch && (!direct || link.child == child);
      };
      if (had_links && find_link(state, log, covers) != nullptr) return;
      add_link(state, now, log,
               {.child = child, .branch = branch, .direct = direct, .acked = first});
    };
    if (direct) {
      state.tree.for_each_candidate(branch, add);
    } else {
      add(choose_relay(state, now, log, branch));
    }
  }
}

void send_on_link(LogState& state, Instant now, const SenderLog& log, TreeLink& link,
                  const StoredPacket& stored, bool wants_ack) {
  LogData data = state.data_of(log, stored, now);
  data.depth = link.direct ? tree_leaf_depth : static_cast<std::uint8_t>(level_of(link.branch) + 1);
  data.hops = static_cast<std::uint8_t>(std::min(stored.hops + 1, UINT8_MAX));
  data.link = link.tag;
  ++link.sent;
  ++link.unasked;
  link.sent_at = now;
  if (wants_ack) {
    data.wants_ack = true;
    data.sent_at = link.last_stamp = SendStamp(now, link.sent).bits();
    link.unasked = 0;
    link.asked_at = now;
    link.waiting_since = std::min(link.waiting_since, now);
  }
  state.send(link.child.at, data);
  ++state.shard.counters.log_packets_out;
  state.shard.counters.log_packets_to_other_zones += crosses_zones(link);
}

// Resends the last packet with a request for an ack. A child that lacks earlier packets requests
// them.
void probe_link(LogState& state, Instant now, const SenderLog& log, TreeLink& link) {
  link.waiting_since = Instant::max();
  link.unasked = 0;
  link.sent_at = now;
  const StoredPacket* const last = state.packet(log, std::max(link.next, log.oldest + 1) - 1);
  if (last != nullptr) send_on_link(state, now, log, link, *last, true);
}

// Returns false if the link is to be abandoned.
bool retry_link(LogState& state, Instant now, const SenderLog& log, TreeLink& link) {
  ++state.shard.counters.log_ack_timeouts;
  if (++link.attempts >= tree_attempts_max) return false;
  // One timeout of a child that has been acking is probably a lost packet.
  if (!link.responded || link.attempts > 1) {
    state.peer(link.child.at).avoid_until = now + relay_avoid_time;
    if (!link.direct && state.tree.size(link.branch) > 1) {
      set_child(state, now, link, choose_relay(state, now, log, link.branch));
      return true;
    }
  }
  // Before the first ack, a timeout may only mean that the link is longer than expected.
  if (link.responded && link.attempts == tree_attempts_without_backoff) link.window.reduce();
  probe_link(state, now, log, link);
  return true;
}

void push_on_link(LogState& state, Instant now, const SenderLog& log, TreeLink& link,
                  std::size_t packets_max) {
  const std::uint64_t window_end = link.acked + link.window.packets();
  const std::uint64_t first = link.next;
  const std::uint64_t end = std::min({log.complete, window_end, first + packets_max});
  for (; link.next < end; ++link.next) {
    const StoredPacket* const stored = state.packet(log, link.next);
    CHECK(stored != nullptr);  // the number is between `oldest` and `complete`
    const std::uint64_t after = link.next + 1;
    const bool wants_ack = now - link_ack_interval >= link.asked_at || after == window_end ||
                           link.unasked + 1 >= link.window.packets() / 4 ||
                           (after == log.complete && after - first >= link_run_acked_min);
    send_on_link(state, now, log, link, *stored, wants_ack);
  }
  if (link.next >= window_end && link.next < log.complete) link.window.on_full();
}

// A relay behind a slow link would make its whole branch slow.
void replace_lagging_relay(LogState& state, Instant now, const SenderLog& log, TreeLink& link) {
  if (link.direct || log.complete - link.acked <= relay_lag_max ||
      now < link.chosen_at + relay_trial_time || state.tree.size(link.branch) < 2) {
    return;
  }
  state.peer(link.child.at).avoid_until = now + lagging_relay_avoid_time;
  set_child(state, now, link, choose_relay(state, now, log, link.branch));
}

// Returns when the link needs attention next, or nullopt if it is to be released.
std::optional<Instant> serve_link(LogState& state, Instant now, const SenderLog& log,
                                  TreeLink& link, std::size_t packets_max) {
  const Outbox& out = state.shard.out;
  if (out.packets_left() == 0) return now;
  // After a pause, the ack may be among the unread datagrams.
  const bool overdue = link.waiting_since != Instant::max() &&
                       now >= link.waiting_since + ack_timeout(state, link) &&
                       !state.shard.pause_guard.waits(now);
  if (overdue && !retry_link(state, now, log, link)) {
    ++state.shard.counters.log_children_abandoned;
    return std::nullopt;
  }
  replace_lagging_relay(state, now, log, link);
  if (link.next < log.oldest) link.next = link.acked = log.oldest;
  push_on_link(state, now, log, link, std::min(packets_max, out.packets_left()));

  const bool has_more = link.next < log.complete;
  if (has_more && link.next < link.acked + link.window.packets()) return now;
  if (link.waiting_since == Instant::max() && (link.unasked > 0 || has_more)) {
    const Instant due =
        link.sent_at + (link.unasked > 0 ? link_tail_delay : ack_timeout(state, link));
    if (now < due || out.packets_left() == 0) return std::max(now, due);
    probe_link(state, now, log, link);
  }
  if (link.waiting_since != Instant::max()) {
    return std::max(link.waiting_since + ack_timeout(state, link), now + milliseconds(1));
  }
  if (link.next < log.received_end) return Instant::max();  // waits for this node's own repair
  const Instant idle_at =
      link.sent_at + (link.acked < link.next ? link_repair_time : link_idle_time);
  if (now < idle_at) return idle_at;
  return std::nullopt;
}

// Moves the first link to the end, so that the links take turns when tx buffers are short.
void rotate_links(LogState& state, SenderLog& log) {
  if (log.relay.links < 2) return;
  const std::uint32_t first = log.relay.first_link;
  log.relay.first_link = std::exchange(link_at(state, first).next_link, list_end);
  std::uint32_t last = log.relay.first_link;
  while (link_at(state, last).next_link != list_end) last = link_at(state, last).next_link;
  link_at(state, last).next_link = first;
}

}  // namespace

void begin_relay(LogState& state, Instant now, SenderLog& log, std::uint8_t depth,
                 std::uint64_t first) {
  LogRelay& relay = log.relay;
  if (depth <= relay.depth || relay.links == 0 || now >= relay.depth_until) {
    if (std::exchange(relay.depth, depth) != depth) relay.tree_version = 0;
    relay.depth_until = now + relay_depth_time;
  }
  if (relay.depth >= tree_leaf_depth && relay.links == 0) return;
  if (relay.tree_version != state.tree.version()) choose_children(state, now, log, first);
  state.mark_ready(log);
}

Instant relay_log(LogState& state, Instant now, SenderLog& log) {
  if (log.relay.links == 0) return Instant::max();
  const std::size_t share =
      std::clamp(state.shard.out.packets_left() / log.relay.links, link_run_min, link_run_max);
  Instant next_due = Instant::max();
  release_links(state, log, [&](TreeLink& link) {
    const std::optional<Instant> due = serve_link(state, now, log, link, share);
    if (due) next_due = std::min(next_due, *due);
    return !due;
  });
  if (state.shard.out.packets_left() == 0) rotate_links(state, log);
  return next_due;
}

void apply_log_ack(LogState& state, Instant now, SenderLog& log, const LogAck& ack) {
  TreeLink* const link =
      find_link(state, log, [&](const TreeLink& each) { return each.tag == ack.link; });
  if (link == nullptr) return;
  link->acked = std::max(link->acked, std::min(ack.complete, log.complete));
  link->next = std::max(link->next, link->acked);
  if (&log == state.own.log)
    state.own.acked = std::max(state.own.acked, std::min(ack.complete, log.complete));
  state.mark_ready(log);
  if (ack.sent_at == 0) return;

  const SendStamp stamp(ack.sent_at);
  // A longer time means that one of the two processes was paused.
  const Duration round_trip = std::min(stamp.age(now), link_ack_timeout_max);
  LogPeer& peer = state.peer(link->child.at);
  if (peer.avoid_until <= now + relay_avoid_time) peer.avoid_until = Instant::min();
  peer.round_trips.add(now, round_trip);
  // Queueing on a busy link says nothing about other peers, so use the lowest time.
  Duration& typical = state.typical_round_trip[crosses_zones(*link)];
  typical += (peer.round_trips.base() - typical) / 8;
  link->responded = true;
  link->attempts = 0;
  if (link->waiting_since != Instant::max()) {
    link->waiting_since = ack.sent_at == link->last_stamp ? Instant::max() : now;
  }
  state.shard.counters.log_window_reductions +=
      link->window.on_ack(now, {.round_trip = round_trip,
                                .base = peer.round_trips.base(),
                                .sent = stamp.sent(),
                                .received = ack.received});
}

std::uint64_t unacked_packets(LogState& state) {
  if (state.own.log == nullptr) return 0;
  const SenderLog& log = *state.own.log;
  std::uint64_t acked = state.own.acked;
  for (std::uint32_t at = log.relay.first_link; at != list_end; at = link_at(state, at).next_link) {
    acked = std::min(acked, link_at(state, at).acked);
  }
  return log.complete - acked;
}

void end_relay(LogState& state, SenderLog& log) {
  release_links(state, log, [](const TreeLink&) { return true; });
}

}  // namespace starling
