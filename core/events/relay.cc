#include "core/events/relay.h"

#include "core/base/backoff.h"
#include "core/base/endpoint.h"
#include "core/events/cells.h"

namespace starling {

namespace {

using std::chrono::milliseconds;

constexpr Duration link_idle_time = milliseconds(50);
constexpr Duration link_repair_time = std::chrono::seconds(1);  // idle, while the child has holes
constexpr Duration link_ack_timeout_max = std::chrono::seconds(2);
// A link is abandoned at its first timeout after this long without progress.
constexpr Duration link_silence_max = std::chrono::seconds(7);
constexpr Duration relay_avoid_time = std::chrono::seconds(1);
// A relay is replaced if it is this many packets behind, which flow control allows only to a slow
// minority. Its successor has some time to catch up.
constexpr std::uint64_t relay_lag_max = 2 * flow_window_total;
constexpr Duration relay_trial_time = milliseconds(500);
// It is also replaced if it takes this long to ack a smaller backlog. The round trips keep the slow
// start of its successor short in comparison.
constexpr Duration relay_lag_time = std::chrono::seconds(1);
constexpr int relay_lag_round_trips = 32;
constexpr std::uint8_t relay_lags_max = 5;
constexpr Duration lagging_relay_avoid_time = std::chrono::seconds(10);
// How long a member keeps a duty after the last packet that assigned it.
constexpr Duration relay_depth_time = std::chrono::seconds(1);
// Packets per link and poll: at most what one segmented send holds, and at least this minimum.
constexpr std::size_t link_run_max = 46, link_run_min = 8;
// A run of this many packets that ends a burst requests an ack at once, which saves the probe.
constexpr std::size_t link_run_acked_min = 4;
// Repairs may use half of the links and of the SentPool, and then this many packets each.
constexpr std::size_t repair_packets_min = 2;
// A part of a backfill is of no use until all of it has arrived.
constexpr std::uint64_t backfill_packets_max = 256;

TreeLink& link_at(LogState& state, std::uint32_t link) {
  return state.links[link - 1];
}

const TreeTable& tree_of(const LogState& state, const TreeLink& link) {
  return link.of_cells ? state.cells : state.tree;
}

std::uint32_t trees_version(const LogState& state) {
  return (state.tree.version() + state.cells.version()) << 1 | 1;
}

bool is_direct(const LogState& state, const TreeLink& link) {
  return !link.of_cells && level_of(link.branch) >= state.tree.direct_level();
}

std::uint8_t depth_of_child(const TreeLink& link) {
  if (link.direct) return tree_leaf_depth;
  const std::uint32_t level = level_of(link.branch);
  if (link.of_cells && level == own_bridges_level) return cell_tree_depth;
  return static_cast<std::uint8_t>(level + 1 + (link.of_cells ? cell_tree_depth : 0));
}

bool crosses_zones(const TreeLink& link) {
  return !link.repair && level_of(link.branch) < tree_zone_levels;
}

// Returns when the link's next attempt has failed, or Instant::max() if it waits for no ack.
Instant ack_deadline(const LogState& state, const TreeLink& link, const Path& path) {
  if (link.flight.empty()) return Instant::max();
  const Duration round_trip = path.round_trip(state.typical_round_trip[crosses_zones(link)]);
  // A child that has acked is probably behind a queue.
  const std::uint32_t quick = link.flight.has_ack() ? 1 : tree_attempts_without_backoff;
  const std::uint32_t doublings = std::max<std::uint32_t>(link.attempts + 1u, quick) - quick;
  const Duration first = std::max(tree_ack_timeout_min, 4 * round_trip);
  return std::max(link.flight.waiting_since(), link.retried_at) +
         Backoff{first, link_ack_timeout_max}.delay(doublings);
}

void end_flight(LogState& state, TreeLink& link) {
  if (link.flight.empty()) return;
  LogPeer& peer = state.peer(link.child.at);
  if (!link.flight.has_ack() && peer.silent_since < link.chosen_at - link_silence_max) {
    peer.silent_tag = link.tag;
    peer.silent_since = link.flight.waiting_since();
  }
  // A replayed request must not receive the window of an earlier transfer again and again.
  if (state.shard.view->transfers.last(peer.at) < link.retried_at - Path::ceiling_max)
    peer.path.on_silence();
  peer.abandoned_at = link.sent_at;
  link.flight.clear(peer.path);
}

// Rendezvous hashing (Thaler, Ravishankar 1998) among the candidates that have not missed an ack
// recently. If all have, the one whose miss is oldest wins.
TreeMember choose_relay(const LogState& state, Instant now, const SenderLog& log,
                        const TreeLink& link) {
  // A different order at each level keeps one dead member from being chosen at all of them.
  const HashKey key(log.id.sender + level_of(link.branch));
  TreeMember best;
  std::pair<Instant, std::uint64_t> best_rank{Instant::max(), 0};
  tree_of(state, link).for_each_candidate(link.branch, [&](const TreeMember& member) {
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
  end_flight(state, link);
  link = {.child = child,
          .branch = link.branch,
          .of_cells = link.of_cells,
          .direct = link.direct,
          .repair = link.repair,
          .attempts = link.attempts,
          .lags = link.lags,
          .tag = ++state.last_tag,
          .next_link = link.next_link,
          .next = link.acked,
          .acked = link.acked,
          .chosen_at = now,
          .sent_at = now,
          .retried_at = now,
          .stalled_since = link.stalled_since,
          .flight = Flight(state.sent)};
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
    end_flight(state, link);
    --(link.repair ? log.relay.repair_links : log.relay.links);
    state.repair_links -= link.repair;
    if (!link.repair) log.relay.tree_version = 0;
  }
}

template <class Matches>
TreeLink* find_link(LogState& state, const SenderLog& log, Matches&& matches) {
  for (std::uint32_t at = log.relay.first_link; at != list_end; at = link_at(state, at).next_link) {
    if (matches(link_at(state, at))) return &link_at(state, at);
  }
  return nullptr;
}

// Returns nullptr if all links are in use.
TreeLink* add_link(LogState& state, Instant now, SenderLog& log, const TreeLink& initial) {
  std::uint32_t at = state.free_link;
  if (at != list_end) {
    state.free_link = link_at(state, at).next_link;
  } else if (state.links_used < state.links.size()) {
    at = ++state.links_used;
  } else {
    ++state.shard.counters.log_children_abandoned;
    log.relay.tree_version = 0;
    return nullptr;
  }
  TreeLink& link = link_at(state, at) = initial;
  link.next_link = std::exchange(log.relay.first_link, at);
  set_child(state, now, link, initial.child);
  ++(link.repair ? log.relay.repair_links : log.relay.links);
  state.repair_links += link.repair;
  return &link;
}

bool is_candidate(const LogState& state, const TreeLink& link) {
  bool found = false;
  tree_of(state, link).for_each_candidate(link.branch, [&](const TreeMember& member) {
    found |= member == link.child;
  });
  return found;
}

// Brings the links in line with the tree. Links that are still right keep their progress.
void choose_children(LogState& state, Instant now, SenderLog& log, std::uint64_t first) {
  release_links(state, log, [&](TreeLink& link) {
    if (link.repair) return false;
    const std::uint32_t level = level_of(link.branch);
    if (level >= log.relay.duties[link.of_cells].depth && link.direct == is_direct(state, link) &&
        is_candidate(state, link)) {
      return false;
    }
    // Another link may have to cover this one's members. A member that was removed covered none.
    if (!link.direct || is_candidate(state, link)) first = std::min(first, link.acked);
    return true;
  });
  log.relay.tree_version = trees_version(state);
  const bool had_links = log.relay.links > 0;
  TreeLink wanted{.acked = first};
  const auto covers = [&](const TreeLink& link) {
    return !link.repair && link.branch == wanted.branch && link.of_cells == wanted.of_cells &&
           (!wanted.direct || link.child == wanted.child);
  };
  const auto add = [&](const TreeMember& child) {
    wanted.child = child;
    if (!had_links || find_link(state, log, covers) == nullptr) add_link(state, now, log, wanted);
  };
  for (const bool of_cells : {false, true}) {
    wanted.of_cells = of_cells;
    for (const BranchId branch : tree_of(state, wanted).occupied()) {
      if (level_of(branch) < log.relay.duties[of_cells].depth) continue;
      if (of_cells && level_of(branch) == own_bridges_level &&
          (branch != own_bridges_branch || !state.writer(log.id)))
        continue;
      wanted.branch = branch;
      wanted.direct = is_direct(state, wanted);
      wanted.direct ? state.tree.for_each_candidate(branch, add)
                    : add(choose_relay(state, now, log, wanted));
    }
  }
}

void send_on_link(LogState& state, Instant now, const SenderLog& log, TreeLink& link,
                  const StoredPacket& stored, Flight::Stamp stamp, const Path& path) {
  LogData data = state.data_of(log, stored, now);
  data.wants_ack = stamp.wants_ack;
  data.repair = link.repair;
  data.two_way = link.flight.has_ack() && link.attempts == 0;
  data.queued = path.has_queue();
  data.depth = depth_of_child(link);
  data.hops = static_cast<std::uint8_t>(link.repair ? 0 : std::min(stored.hops + 1, UINT8_MAX));
  data.link = link.tag;
  data.transmission = stamp.transmission;
  link.sent_at = now;
  state.send(link.child.at, data, path.is_narrow(now));
  Counters& counters = state.shard.counters;
  ++(link.repair ? counters.log_packets_served : counters.log_packets_out);
  counters.log_packets_to_other_zones += crosses_zones(link);
}

// Returns the link's last packet if it is small enough to serve as a probe, or else nullptr.
const StoredPacket* small_tail(const LogState& state, const SenderLog& log, const TreeLink& link) {
  const StoredPacket* const last = state.packet(log, link.next - 1);
  return last != nullptr && last->size <= Path::small_bytes_max ? last : nullptr;
}

void probe_link(LogState& state, Instant now, const SenderLog& log, TreeLink& link) {
  const Flight::Stamp stamp = link.flight.on_probe(now);
  if (const StoredPacket* const last = small_tail(state, log, link))
    return send_on_link(state, now, log, link, *last, stamp, state.peer(link.child.at).path);
  state.send(link.child.at, LogProbe{log.id, link.tag, stamp.transmission});
}

// A child that has failed or left explains the silence only if its branch has no other relay.
void report_silent_link(LogState& state, Instant now, const SenderLog& log, const TreeLink& link) {
  // A former bridge has lost its branches, although their members may run.
  const bool retired =
      link.of_cells && level_of(link.branch) < own_bridges_level && needs_bridge(state);
  if (link.repair || retired || is_candidate(state, link)) {
    state.report_stall(now, link.child.at, link.heard_at > link.retried_at);
  } else if (!link.direct && tree_of(state, link).size(link.branch) > 0) {
    state.report_stall(now, choose_relay(state, now, log, link).at, false);
  }
}

// Returns false if the link is to be abandoned.
bool retry_link(LogState& state, Instant now, const SenderLog& log, TreeLink& link) {
  ++state.shard.counters.log_ack_timeouts;
  if (link.attempts == 0) link.stalled_since = link.flight.waiting_since();
  if (++link.attempts >= tree_attempts_max ||
      (link.attempts > 1 && now - link.flight.waiting_since() > link_silence_max)) {
    state.shard.counters.log_children_abandoned += !link.repair;
    report_silent_link(state, now, log, link);
    return false;
  }
  // Each new relay restarts the wait, so a silent branch is abandoned much later.
  const Instant stalled_at = link.stalled_since + link_silence_max;
  if (link.attempts > 1 && link.retried_at <= stalled_at && now > stalled_at)
    report_silent_link(state, now, log, link);
  // A child that has just acked has probably lost a packet.
  const bool responds = link.heard_at > std::exchange(link.retried_at, now);
  if (!responds || link.attempts > tree_attempts_without_backoff + 1) {
    state.peer(link.child.at).avoid_until = now + relay_avoid_time;
    const std::size_t tried = is_candidate(state, link) ? 1 : 0;
    if (!link.direct && tree_of(state, link).size(link.branch) > tried)
      set_child(state, now, link, choose_relay(state, now, log, link));
  }
  return true;
}

// Sends lost packets, then new ones. Returns when to continue.
Instant push_on_link(LogState& state, Instant now, const SenderLog& log, TreeLink& link, Path& path,
                     std::size_t packets_max) {
  Flight& flight = link.flight;
  for (std::size_t count = 0;;) {
    const SentPacket* const lost = flight.next_lost();
    if (lost == nullptr && (link.repair || link.next >= log.complete)) return Instant::max();
    if (lost != nullptr && lost->number < std::max(link.acked, log.oldest)) {
      flight.drop_lost();
      continue;
    }
    if (const Instant due = flight.send_time(path); due > now) return due;
    if (lost == nullptr && state.sent.full()) return now + milliseconds(1);
    const std::uint64_t number = lost != nullptr ? lost->number : link.next;
    const StoredPacket* const stored = state.packet(log, number);
    CHECK(stored != nullptr);  // it was stored, and is not older than `oldest`
    const bool splits = path.is_narrow(now) || stored->size > state.packet_bytes_max;
    if (count++ == packets_max ||
        state.shard.out.packets_left() < (splits ? Fragment::count_max : 1U))
      return now;
    link.next += lost == nullptr;
    const bool ends_burst =
        number + 1 == log.complete && (count >= link_run_acked_min || !flight.has_ack());
    send_on_link(state, now, log, link, *stored,
                 flight.on_sent(now, path, number, stored->size, ends_burst), path);
  }
}

void report_path_changes(ShardState& shard, Instant now, LogPeer& peer) {
  const Path::Changes changes = peer.path.take_changes();
  shard.counters.log_window_reductions += changes.reductions;
  if (changes.narrowed)
    shard.report.trace(now, TraceKind::path_narrow, {.endpoint = peer.at}, shard.counters);
}

// A relay behind a slow link would make its whole branch slow. Each one that lags doubles the time
// of the next, because all may share that link.
void replace_lagging_relay(LogState& state, Instant now, const SenderLog& log, TreeLink& link) {
  if (link.direct) return;
  const Backoff lag_time{
      std::max(relay_lag_time, relay_lag_round_trips * state.peer(link.child.at).path.base())};
  if (link.acked >= link.owed) {
    if (link.owed != 0 && now - link.owed_since < lag_time.first) link.lags = 0;
    link.owed = log.complete;
    link.owed_since = now;
  }
  // retry_link() replaces a silent relay. After a pause, the ack may be among the unread datagrams.
  const bool lags = log.complete - link.acked > relay_lag_max
                        ? now >= link.chosen_at + relay_trial_time
                        : now - link.owed_since >= lag_time.delay(link.lags) &&
                              link.attempts == 0 && !state.shard.pause_guard.waits(now);
  if (!lags || tree_of(state, link).size(link.branch) < 2) return;
  state.peer(link.child.at).avoid_until = now + lagging_relay_avoid_time;
  link.owed = log.complete;
  link.chosen_at = link.owed_since = now;
  link.lags = std::min<std::uint8_t>(link.lags + 1, relay_lags_max);
  // If all candidates have lagged, they share the slow link, and a change would only resend
  // packets.
  const TreeMember other = choose_relay(state, now, log, link);
  if (state.peer(other.at).avoid_until <= now) set_child(state, now, link, other);
}

// Returns when the link needs attention next, or nullopt if it is to be released.
std::optional<Instant> serve_link(LogState& state, Instant now, const SenderLog& log,
                                  TreeLink& link, std::size_t packets_max) {
  const Outbox& out = state.shard.out;
  if (out.packets_left() == 0) return now;
  // After a pause, the ack may be among the unread datagrams.
  const bool overdue = now >= ack_deadline(state, link, state.peer(link.child.at).path) &&
                       !state.shard.pause_guard.waits(now);
  if (overdue && !retry_link(state, now, log, link)) return std::nullopt;
  replace_lagging_relay(state, now, log, link);
  if (!link.repair && link.next < log.oldest) link.next = link.acked = log.oldest;
  Flight& flight = link.flight;
  LogPeer& peer = state.peer(link.child.at);
  if (!link.repair) peer.in_cell = depth_of_child(link) <= cell_tree_depth;
  Path& path = peer.path;
  Instant due = flight.detect_losses(now, path);
  due = std::min(due, push_on_link(state, now, log, link, path, packets_max));

  // Before the first ack, only timeouts cause probes. A new relay gets one with its first large
  // packets, because its predecessor may have been behind a narrow path.
  const auto probe_time = [&] {
    return flight.has_ack() ? flight.probe_time(path, {}) : Instant::max();
  };
  const bool probed = link.sent_at == now && small_tail(state, log, link) != nullptr;
  if (((overdue && !probed) || now >= probe_time()) && out.packets_left() > 0)
    probe_link(state, now, log, link);
  due = std::min(
      {due, probe_time(), std::max(ack_deadline(state, link, path), now + milliseconds(1))});
  if (due != Instant::max()) return due;
  if (link.repair) return std::nullopt;
  if (link.next < log.received_end) return Instant::max();  // waits for this node's own repair
  const Instant idle_at =
      link.sent_at + (link.acked < link.next ? link_repair_time : link_idle_time);
  if (now < idle_at) return idle_at;
  return std::nullopt;
}

// A cookie proves only the address, so a request can be repeated from any number of ports.
bool may_add_repair(LogState& state, const SenderLog& log, const Endpoint& to) {
  constexpr std::uint32_t unacked_links_max = 32;
  std::uint32_t unacked = 0;
  const auto exceeds = [&](const TreeLink& link) {
    return link.repair && !link.flight.has_ack() && link.child.at.address == to.address &&
           ++unacked == unacked_links_max;
  };
  return state.repair_links < state.links.size() / 2 && find_link(state, log, exceeds) == nullptr;
}

// Queues the stored packets from link.acked to before `end`. Advances link.next up to the first
// requested one that is missing.
void queue_requested(LogState& state, Instant now, const SenderLog& log, TreeLink& link,
                     const LogRequest& request, std::uint64_t end) {
  const SentPool& pool = state.sent;
  bool has_all = true;
  for (std::uint64_t number = link.acked, count = 0; number < end && !pool.full(); ++number) {
    const std::uint64_t bit = number - request.first;
    if ((request.wanted[bit / 8] >> bit % 8 & std::byte{1}) == std::byte{0}) continue;
    const bool stored = state.packet(log, number) != nullptr;
    has_all &= stored;
    if (!stored) continue;
    if (++count > repair_packets_min && pool.size >= pool.entries.size() / 2) return;
    link.flight.add_lost(now, number);
    if (has_all) link.next = number + 1;
  }
}

// The packets of a link that has ended may still be draining from a queue.
void apply_late_log_ack(LogState& state, Instant now, const Endpoint& from, const LogAck& ack) {
  const LogPeer* const known = state.find_peer(from);
  if (known == nullptr || known->abandoned_at < now - link_silence_max) return;
  LogPeer& peer = state.peer(from);
  state.shard.view->transfers.record(now, from, true);
  // Without this sample, every link on an unexpectedly long path would end before its first ack.
  if (peer.silent_tag == ack.link && ack.received.largest == 1 &&
      peer.silent_since != Instant::min())
    peer.path.on_round_trip(now, now - std::exchange(peer.silent_since, Instant::min()));
}

// Moves the first link to the end, so that the links take turns when tx buffers are short.
void rotate_links(LogState& state, SenderLog& log) {
  if (log.relay.links + log.relay.repair_links < 2) return;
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
  const auto assign = [&](LogRelay::Duty& duty, std::uint8_t wanted, bool idle) {
    if (wanted > duty.depth && !idle && now < duty.until) return;
    if (std::exchange(duty, {wanted, now + relay_depth_time}).depth != wanted)
      relay.tree_version = 0;
  };
  auto& [members, cells] = relay.duties;
  assign(members, depth > cell_tree_depth ? 0 : std::min(depth, tree_leaf_depth), relay.links == 0);
  if (log.id.is_fleet()) {
    const int of_cells = depth >= cell_tree_depth ? depth - cell_tree_depth
                         : depth == 0             ? 0
                                                  : tree_leaf_depth;
    // A bridge also receives each packet as a member, perhaps first. That must not end a stalled
    // link, whose successor would lack its packets and never report the stall.
    const auto is_stalled = [](const TreeLink& link) { return link.of_cells && link.attempts > 0; };
    if (of_cells <= cells.depth || now < cells.until || !find_link(state, log, is_stalled))
      assign(cells, static_cast<std::uint8_t>(of_cells), false);
  }
  if (std::min(members.depth, cells.depth) >= tree_leaf_depth && relay.links == 0) return;
  if (relay.tree_version != trees_version(state)) choose_children(state, now, log, first);
  state.mark_ready(log);
}

Instant relay_log(LogState& state, Instant now, SenderLog& log) {
  const std::uint32_t links = log.relay.links + log.relay.repair_links;
  if (links == 0) return Instant::max();
  const std::size_t share =
      std::clamp(state.shard.out.packets_left() / links, link_run_min, link_run_max);
  Instant next_due = Instant::max();
  release_links(state, log, [&](TreeLink& link) {
    const std::optional<Instant> due = serve_link(state, now, log, link, share);
    if (due) next_due = std::min(next_due, *due);
    return !due;
  });
  if (state.shard.out.packets_left() == 0) rotate_links(state, log);
  return next_due;
}

std::uint64_t serve_packets(LogState& state, Instant now, const Endpoint& to, SenderLog& log,
                            const LogRequest& request, std::uint64_t start) {
  const std::uint64_t first = std::max(request.first, start);
  if (first < log.oldest) return 0;
  const auto link_to_peer = [&](bool repair) {
    return find_link(state, log, [&](const TreeLink& each) {
      return each.repair == repair && same_endpoint(each.child.at, to);
    });
  };
  std::uint64_t end = std::min(request.first + request.wanted.size() * 8, log.received_end);
  // The request shows that the peer is reachable again, so a link need not wait for its timeout.
  const auto resume = [&](TreeLink& link, std::uint64_t coming) {
    if (link.attempts > 0) probe_link(state, now, log, link);
    return coming;
  };
  if (TreeLink* const push = link_to_peer(false); push != nullptr && first < log.complete) {
    const std::uint64_t pushed_from =
        std::max(push->acked, std::min(push->flight.lowest(), push->next));
    if (first >= pushed_from) return resume(*push, std::min(end, log.complete));
    end = std::min(end, pushed_from);
  }
  TreeLink* link = link_to_peer(true);
  if (link != nullptr && first >= link->flight.lowest() && first < link->next)
    return resume(*link, link->next);
  if (link == nullptr && may_add_repair(state, log, to))
    link = add_link(state, now, log, {.child = {.at = to}, .direct = true, .repair = true});
  if (link == nullptr) return 0;
  link->acked = first;
  set_child(state, now, *link, TreeMember(link->child));
  queue_requested(state, now, log, *link, request, end);
  state.mark_ready(log);
  return link->next > first ? link->next : 0;
}

void backfill_log(LogState& state, Instant now, const Endpoint& to, SenderLog& log,
                  std::uint64_t end) {
  const auto repairs_peer = [&](const TreeLink& each) {
    return each.repair && same_endpoint(each.child.at, to);
  };
  if (find_link(state, log, repairs_peer) != nullptr || !may_add_repair(state, log, to)) return;
  TreeLink* const link =
      add_link(state, now, log, {.child = {.at = to}, .direct = true, .repair = true});
  if (link == nullptr) return;
  link->backfill = true;
  link->next = link->acked = end;
  while (link->acked > log.oldest && end - link->acked < backfill_packets_max &&
         state.sent.size < state.sent.entries.size() / 2)
    link->flight.add_lost(now, --link->acked);
  state.mark_ready(log);
}

void apply_log_ack(LogState& state, Instant now, const Endpoint& from, SenderLog& log,
                   const LogAck& ack) {
  TreeLink* const link =
      find_link(state, log, [&](const TreeLink& each) { return each.tag == ack.link; });
  if (link == nullptr) return apply_late_log_ack(state, now, from, ack);
  const std::uint64_t complete = link->backfill ? 0 : std::min(ack.complete, log.complete);
  link->acked = std::max(link->acked, complete);
  if (!link->repair) link->next = std::max(link->next, complete);
  if (OwnLog* const own = state.writer(log.id)) own->acked = std::max(own->acked, complete);
  state.mark_ready(log);
  if (ack.received.largest == 0) return;

  link->heard_at = now;
  LogPeer& peer = state.peer(link->child.at);
  if (!link->flight.on_ack(now, peer.path, ack.received, complete)) return;
  link->attempts = 0;
  state.shard.view->transfers.record(now, peer.at, peer.path.has_queue());
  report_path_changes(state.shard, now, peer);
  if (peer.avoid_until <= now + relay_avoid_time) peer.avoid_until = Instant::min();
  if (link->repair) return;
  // Queueing on a busy link says nothing about other peers, so use the lowest time.
  Duration& typical = state.typical_round_trip[crosses_zones(*link)];
  typical += (peer.path.base() - typical) / 8;
}

std::uint64_t unacked_packets(LogState& state, const OwnLog& own) {
  if (own.log == nullptr) return 0;
  const SenderLog& log = *own.log;
  std::uint64_t acked = own.acked;
  for (std::uint32_t at = log.relay.first_link; at != list_end; at = link_at(state, at).next_link) {
    if (!link_at(state, at).repair) acked = std::min(acked, link_at(state, at).acked);
  }
  return log.complete - acked;
}

void end_relay(LogState& state, SenderLog& log) {
  release_links(state, log, [](const TreeLink&) { return true; });
}

}  // namespace starling
