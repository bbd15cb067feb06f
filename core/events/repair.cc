#include "core/events/repair.h"

#include "core/base/backoff.h"
#include "core/events/cells.h"
#include "core/events/heads.h"
#include "core/events/relay.h"
#include "core/state/cookie.h"
#include "core/state/send.h"

namespace starling {

namespace {

using std::chrono::milliseconds;

constexpr Duration repair_timeout_min = milliseconds(2), repair_timeout_max = milliseconds(1'000);
// The limit instead, while responses arrive after their requests have timed out.
constexpr Duration slow_repair_timeout_max = std::chrono::seconds(8);
// Packets after the last one received are probably on their way along the tree. They are requested
// only if the parent has been silent for this long, plus two round trips. A busy log, or one that
// has just passed a queue, may be waiting there.
constexpr Duration repair_tail_delay = milliseconds(100),
                   busy_repair_tail_delay = milliseconds(1'000);
// Until the patience ends, the pause after a peer has responded that it lacks a fleet log too.
constexpr Duration repair_search_interval = milliseconds(200);
constexpr Duration vote_check_interval = milliseconds(20);
constexpr Duration repair_patience = std::chrono::seconds(5);
// The patience if the packets may still exist beyond a partition, and either no later event waits
// or the sender is in another cell.
constexpr Duration repair_tail_patience = std::chrono::seconds(60);
constexpr std::uint32_t repair_round_attempts = 4, repair_gone_responses = 3;
// A sender that has restarted is no evidence of an eviction, and some peers may have restarted too.
// The search then takes this many responses, or this long. The sender's new events wait meanwhile.
constexpr std::uint32_t restart_search_responses = 24;
constexpr Duration restart_search_time = std::chrono::seconds(2);
// Limit on the packet numbers that one request, or one search for a stored packet, examines. The
// request then passes a narrow path.
constexpr std::uint64_t repair_span = Path::small_bytes_max * 8;
// After this many attempts, each request that the sender does not answer is reported.
constexpr std::uint32_t stalled_repair_attempts = 12;

Duration repair_timeout(const LogState& state, const LogRepair& repair,
                        Duration limit = repair_timeout_max) {
  const std::span<const BranchId> branches = state.tree.occupied();
  const bool other_zones = repair.remote_attempts > 0 ||
                           (!branches.empty() && level_of(branches.front()) < tree_zone_levels);
  const Duration round_trip = state.round_trip(repair.asked, state.typical_round_trip[other_zones]);
  const Duration first = std::max(repair_timeout_min, 3 * round_trip);
  const std::uint32_t doublings = std::max(repair.attempts, 2u) - 2;
  return std::max(first, Backoff{first, limit}.delay(doublings));
}

// A peer that is sending also retransmits, so the next request only matters if that peer fails.
void await_packets(const LogState& state, Instant now, SenderLog& log) {
  LogRepair& repair = log.repair;
  repair.due =
      log.complete < repair.coming ? now + repair_tail_delay + repair_timeout(state, repair) : now;
}

void reset_attempts(LogRepair& repair) {
  repair.attempts = repair.gone_responses = repair.remote_attempts = 0;
  repair.gone_until = repair.stored_from = UINT64_MAX;
  repair.sender_lacks = false;
}

void note_sender_lacks(LogRepair& repair, Instant now, bool has_restarted) {
  repair.sender_lacks = true;
  if (has_restarted && repair.search_until == Instant::min())
    repair.search_until = now + restart_search_time;
}

bool extends_search(const LogRepair& repair, Instant now) {
  return now < repair.search_until && repair.gone_responses >= repair_gone_responses &&
         repair.gone_responses < restart_search_responses;
}

// The members of a cell tend to restart together, so they cannot tell that packets are gone. A busy
// log is exempt, because a slow cell must not burden the others. One round of requests follows
// the cell's failure to supply the packets, and another one the claim that they are gone.
bool asks_other_cells(const LogState& state, const SenderLog& log) {
  const LogRepair& repair = log.repair;
  const bool cell_lacks = repair.attempts >= 2 * repair_round_attempts;
  const bool seems_gone =
      repair.gone_responses >= repair_gone_responses || (repair.sender_lacks && cell_lacks);
  const std::uint32_t rounds = (cell_lacks ? 1 : 0) + (seems_gone ? 1 : 0);
  return log.id.is_fleet() && rounds > 0 &&
         (repair.remote_attempts < rounds * repair_round_attempts || repair.cookie_retry) &&
         !log.reporting.counted_busy && has_remote_source(state);
}

std::optional<Endpoint> choose_repair_peer(LogState& state, Instant now, SenderLog& log) {
  LogRepair& repair = log.repair;
  if (repair.cookie_retry) return repair.asked;
  if (asks_other_cells(state, log)) return remote_source(state, repair.remote_attempts++);
  // The third turn of a round goes to a random peer.
  const std::uint32_t turn =
      extends_search(repair, now) ? 2 : repair.attempts % repair_round_attempts;
  // A parent behind a queue knows what is on its way. Another peer would send it again.
  if (turn < 2 && log.parent.queued && log.complete == log.received_end &&
      now < log.parent.pushed_at + 2 * busy_repair_tail_delay)
    return log.parent.at;
  if (turn < 2 && repair.source.port != 0) return repair.source;
  const std::optional<Endpoint> sender = sender_or_origin(state, log);
  if (turn == 3 && sender) return sender;
  std::optional<Endpoint> random = state.random_peer();
  if (log.id.is_fleet() && !state.cells.occupied().empty() &&
      (!random || state.rng.below(2) == 0)) {
    const auto bridges = state.cells.get(0, own_bridges_branch).candidates();
    random = bridges.empty() ? state.cells.random_candidate(state.rng)
                             : bridges[state.rng.below(bridges.size())].at;
  }
  return random ? random : sender;
}

void request_packets(LogState& state, Instant now, SenderLog& log, std::uint64_t end) {
  LogRepair& repair = log.repair;
  const bool counts =
      !repair.cookie_retry && !asks_other_cells(state, log) && !extends_search(repair, now);
  const std::optional<Endpoint> peer = choose_repair_peer(state, now, log);
  if (repair.pending && repair.asked_sender && repair.attempts >= stalled_repair_attempts &&
      state.sender_endpoint(log))
    state.report_stall(now, repair.asked, false);
  if (counts) ++repair.attempts;
  repair.repeated = repair.cookie_retry;
  repair.due = now + repair_timeout_max;
  if (!peer) return;

  std::array<std::byte, LogRequest::wanted_bytes_max> wanted{};
  std::size_t wanted_bytes = 0;
  for (std::uint64_t i = 0; i < std::min(end - log.complete, repair_span); ++i) {
    if (state.packet(log, log.complete + i) != nullptr) continue;
    wanted[i / 8] |= std::byte{1} << i % 8;
    wanted_bytes = i / 8 + 1;
  }
  repair.asked = *peer;
  repair.asked_sender = sender_or_origin(state, log) == peer;
  // The sender may have moved to another cell.
  if (repair.asked_sender && !state.sender_endpoint(log)) state.peer(*peer).in_cell = false;
  repair.previous_at = std::exchange(repair.asked_at, now);
  repair.previous = std::exchange(repair.request, static_cast<std::uint16_t>(state.rng.next()));
  if (!repair.cookie_retry) repair.cookie = state.peer(*peer).cookie;
  repair.pending = true;
  repair.progressed = repair.cookie_retry = false;
  repair.due = now + repair_timeout(state, repair);
  // The peer applies the age when it reads the request, which may be as late as the timeout.
  repair.age_valid_until = repair.due;
  const std::uint32_t since_ms = age_ms_of(repair.due, state.since(log.id)) + 1;
  state.send(*peer, LogRequest{.log = log.id,
                               .request = repair.request,
                               .cookie = repair.cookie,
                               .since_ms = log.has_start() ? LogRequest::any_age : since_ms,
                               .first = log.complete,
                               .wanted = Bytes(wanted).first(wanted_bytes)});
}

// Returns the packet at which the log resumes if its first hole cannot be repaired.
std::optional<std::uint64_t> give_up_until(LogState& state, Instant now, const SenderLog& log) {
  const LogRepair& repair = log.repair;
  if (asks_other_cells(state, log) || extends_search(repair, now)) return std::nullopt;
  // After a power cut, each peer has another place in the log, but no packet. Resuming at each of
  // those places repeats the search, so that ends with the patience.
  const bool patient = now - repair.stuck_since < repair_patience;
  const bool hopeless = !patient && (repair.sender_lacks || !state.sender_endpoint(log));
  const std::uint64_t retained =
      std::min(hopeless ? repair.stored_from : repair.gone_until, log.head.packet);
  if (repair.sender_lacks && repair.gone_responses >= repair_gone_responses &&
      retained <= repair.gone_until) {
    // While the log is growing, peers keep evicting, so resume a little further on.
    const bool growing = now - log.head_at < repair_timeout_max && retained > log.complete;
    return retained + (growing ? (log.head.packet - retained) / 8 : 0);
  }
  if (patient || repair.attempts < repair_round_attempts ||
      (!repair.sender_lacks && repair.gone_responses < repair_gone_responses &&
       state.sender_endpoint(log))) {
    return std::nullopt;
  }
  // A member sees no failure in another cell, so such a sender may only be cut off.
  const bool may_be_cut_off = log.id.is_fleet() && repair.gone_responses < repair_gone_responses &&
                              !state.shard.members.find(NameHash{log.id.sender});
  bool blocks = log.complete < log.received_end && !may_be_cut_off;
  state.logs.for_each_run(log.id, [&](const SenderLog& run) { blocks |= run.epoch > log.epoch; });
  if (!blocks && !repair.sender_lacks && now - repair.stuck_since < repair_tail_patience)
    return std::nullopt;
  const std::uint64_t end = std::min({retained, log.received_end, log.complete + repair_span});
  for (std::uint64_t number = log.complete; number < end; ++number) {
    if (state.packet(log, number) != nullptr) return number;
  }
  return end < log.received_end && end > log.complete
             ? std::max(end, std::min(retained, log.received_end - 1))
             : retained;
}

// Returns the position before which all packets were appended before `cutoff`, as far as known.
LogPosition first_since(const LogState& state, const SenderLog& log, Instant cutoff) {
  if (log.head_at < cutoff) return log.head;
  LogPosition start = log.mark_at < cutoff ? log.mark : LogPosition{};
  for (std::uint64_t low = log.oldest, high = log.complete; low < high;) {
    const std::uint64_t middle = low + (high - low) / 2;
    const StoredPacket* const stored = state.packet(log, middle);
    CHECK(stored != nullptr);  // the number is between `oldest` and `complete`
    if (stored->appended_at < cutoff) {
      start = stored->end();
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return start;
}

}  // namespace

Instant repair_log(LogState& state, Instant now, SenderLog& log) {
  LogRepair& repair = log.repair;
  if (!state.downtime_deficit && !log.has_start() && log.complete < log.head.packet &&
      has_peers(state, log.id))
    return now + vote_check_interval;
  // A peer's packets could be from either side of the revert. A gap for any sender has none.
  if ((log.fork.conflict || log.id.sender == events::Gap::any_sender) &&
      log.complete < log.head.packet) {
    if (log.delivered < log.complete) return now + repair_tail_delay;
    state.discard_before(log, log.head.packet);
    return now;
  }
  const Instant tail_due = log.parent.pushed_at + 2 * state.round_trip(log.parent.at, {}) +
                           (log.reporting.counted_busy || log.parent.queued ? busy_repair_tail_delay
                                                                            : repair_tail_delay);
  const std::uint64_t end = now >= tail_due ? log.head.packet : log.received_end;
  if (log.complete >= end) {
    reset_attempts(repair);
    repair.due = repair.search_until = Instant::min();
    repair.stuck_since = Instant::max();
    return log.complete < log.head.packet ? tail_due : Instant::max();
  }
  repair.stuck_since = std::min(repair.stuck_since, now);
  if (now < repair.due) return repair.due;
  // A skip may have moved the hole beyond the responses, which would prevent giving up.
  if (repair.gone_until <= log.complete) reset_attempts(repair);
  // Packets before the hole are delivered first, because giving up discards them.
  const auto resume = log.delivered == log.complete ? give_up_until(state, now, log) : std::nullopt;
  if (resume && *resume > log.complete) {
    // Nothing shows that the packets on both sides of a hole belong to one version.
    if (log.fork.reverted && log.started) log.fork.conflict = log.complete;
    state.discard_before(log, log.fork.conflict ? log.head.packet : *resume);
    reset_attempts(repair);
    repair.pending = false;
    repair.source = {};  // if it is unreachable, each further hole would wait for its timeouts
    return now;
  }
  request_packets(state, now, log, end);
  return repair.due;
}

void note_repair_progress(LogState& state, Instant now, SenderLog& log) {
  LogRepair& repair = log.repair;
  if (repair.stuck_since == Instant::max()) return;
  repair.stuck_since = now;
  repair.search_until = Instant::min();
  repair.progressed = true;
  reset_attempts(repair);
  if (!repair.pending) await_packets(state, now, log);
}

void apply_log_request(LogState& state, Instant now, const Endpoint& from,
                       const LogRequest& request) {
  LogStatus status{.log = request.log,
                   .request = request.request,
                   .cookie = cookie_for(state.shard, from.address)};
  if (SenderLog* const log = state.logs.find(request.log)) {
    status.oldest = log->oldest;
    status.empty = log->oldest == log->received_end;
    status.head = log->head;
    status.own = state.writer(log->id) != nullptr;
    status.forked = log->fork.reverted || log->fork.conflict;
    if (request.since_ms != LogRequest::any_age) {
      status.start = first_since(state, *log, now - milliseconds(request.since_ms));
      status.expired =
          status.start.packet <= first_since(state, *log, now - log_head_lifetime).packet;
    }
    if (request.cookie == status.cookie) {
      status.coming = serve_packets(state, now, from, *log, request, status.start.packet);
    }
  }
  state.send(from, status);
}

void apply_log_status(LogState& state, Instant now, SenderLog& log, const LogStatus& status) {
  LogRepair& repair = log.repair;
  if (!repair.pending) return;
  if (status.request != repair.request) {
    if (status.request == repair.answered) return;  // a duplicate is no sign of a slow link
    // Without a longer wait, a slow link would never yield a response in time, or a round trip.
    Duration wait = repair_timeout(state, repair, slow_repair_timeout_max);
    if (status.request == repair.previous) wait = std::min(wait, 3 * (now - repair.previous_at));
    repair.due = std::max(repair.due, repair.asked_at + wait);
    return;
  }
  repair.pending = false;
  repair.answered = status.request;
  log.fork.reverted |= status.forked;
  state.mark_ready(log);
  LogPeer& peer = state.peer(repair.asked);
  // A response long after the timeout has waited in the socket while this process was paused.
  if (now < repair.due + repair_tail_delay) peer.path.on_round_trip(now, now - repair.asked_at);
  repair.due =
      std::min(repair.due, now + repair_timeout_max);  // a longer wait was for this response
  peer.cookie = status.cookie;
  repair.coming = status.coming;
  state.extend(log, status.head, now);
  const std::uint64_t hole = log.complete;
  if (!log.has_start() && status.start.packet > log.mark.packet && now > repair.age_valid_until) {
    // The peer may have read the request late, and taken packets from after the join for old ones.
    repair.due = now;
    return;
  }
  state.skip_old(log, status.start, state.since(log.id), status.expired);

  if (status.cookie != repair.cookie) {
    repair.cookie = status.cookie;
    repair.cookie_retry = !repair.repeated;
    if (repair.cookie_retry) repair.due = now;
  } else if (log.complete > hole || (repair.progressed && status.oldest <= log.complete)) {
    reset_attempts(repair);
    repair.source = repair.asked;
    repair.stuck_since = now;
    await_packets(state, now, log);
  } else if (status.coming > log.complete) {
    await_packets(state, now, log);
  } else if (status.oldest > log.complete) {
    // An eviction may have moved the hole beyond the earlier responses.
    if (repair.gone_until <= log.complete) reset_attempts(repair);
    repair.gone_until = std::min(repair.gone_until, status.oldest);
    if (!status.empty || status.own)
      repair.stored_from = std::min(repair.stored_from, status.oldest);
    if (repair.asked_sender && !status.own) {
      // A restarted sender retains nothing of its earlier runs, so other peers must confirm. After
      // a partition, they may still be listed as failed.
      if (repair.source == repair.asked) repair.source = {};
      if (repair.sender_lacks && asks_other_cells(state, log)) repair.due = now;
      if (repair.sender_lacks) return;
    }
    // A few contacts may all have restarted, while the cell's bridges are still searching.
    if (!repair.asked_sender && is_only_contact(state, repair.asked)) return void(repair.due = now);
    if (repair.asked_sender) note_sender_lacks(repair, now, !status.own);
    if (++repair.gone_responses <= repair_round_attempts + repair.remote_attempts ||
        (now < repair.search_until && repair.gone_responses <= restart_search_responses))
      repair.due = now;
  } else if (status.own && status.head.packet == log.received_end) {
    log.head = status.head;  // another peer has claimed packets that do not exist
  } else if (status.own && status.head.packet < log.received_end) {
    // No comparison shows an expired head to its sender, which then starts a new run.
    state.send(repair.asked,
               LogNotice{head_of(log, now), cookie_for(state.shard, repair.asked.address)});
  } else if (repair.asked_sender && !status.own && !repair.progressed) {
    note_sender_lacks(repair, now, true);
  } else if (log.id.is_fleet() && !repair.progressed && repair.attempts >= repair_round_attempts) {
    // The peer has only the head, as do all members of a returning cell.
    if (repair.source == repair.asked) repair.source = {};
    if (now - repair.stuck_since < repair_patience)
      repair.due = std::min(repair.due, now + repair_search_interval);
  }
}

}  // namespace starling
