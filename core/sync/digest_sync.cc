#include "core/sync/digest_sync.h"

#include <algorithm>

#include "core/event_gossip/event_gossip.h"
#include "core/membership/membership.h"
#include "core/state/cookie.h"
#include "core/state/freshness.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/swim/scaling.h"
#include "core/sync/clock_sync.h"
#include "core/sync/join_evidence.h"
#include "core/sync/local_state.h"
#include "core/sync/member_pull.h"
#include "core/sync/peer_choice.h"
#include "core/sync/stream_sessions.h"

namespace starling {

namespace {

using SummaryCause = DigestSyncState::SummaryRequest::Cause;

// Up to this many members, a failed pull falls back to a full push/pull.
constexpr std::uint32_t push_pull_fallback_max = 65'536;

// Retries for each request of a join without streams.
constexpr std::uint8_t join_retries = 3;
// Requests for a summary during a load: a seed that is busy with joins may respond late for many
// seconds. The status names the peer after the first few.
constexpr std::uint8_t load_tries = 60, load_tries_unreported = 6;

// Starts a full push/pull, at most as often as memberlist would. The interval is measured from when
// the digest summary was requested, not from when it arrived. Otherwise, if the next tick's summary
// arrived faster, it would be just before the due time, and that tick would be skipped.
void full_push_pull(SyncState& sync, Instant now, Instant requested_at, const Endpoint& peer) {
  if (now < sync.digest_sync->full_due) return;
  sync.digest_sync->full_due =
      requested_at +
      push_pull_scale(sync.shard.options.swim.push_pull_interval, sync.shard.nodes());
  dial_push_pull(sync, now, peer, {});
}

// Completes the pending join by digests, if there is one.
void end_join(SyncState& sync, Instant now, CommandResult result) {
  const auto join = std::exchange(sync.digest_sync->joins, std::nullopt);
  if (!join) return;
  if (result == CommandResult::ok && join->announce) announce_joins(sync.membership, now);
  report_join_progress(sync, now);  // ahead of the completion
  sync.shard.report.done(now, join->request_id, result);
}

bool is_load_request(const DigestSyncState::SummaryRequest& request) {
  return request.used && request.tries_left > 0 && request.cause == SummaryCause::periodic;
}

bool is_asking(const SyncState& sync, const Endpoint& peer) {
  return std::ranges::any_of(sync.digest_sync->summary_requests, [&](const auto& request) {
    return is_load_request(request) && request.peer == peer;
  });
}

bool awaits_whole_table(SyncState& sync) {
  return std::ranges::any_of(sync.sessions.constructed(), [](const Session& session) {
    return session.kind == Session::Kind::push_pull && session.dial.without_digests &&
           session.nodes_merged == 0;
  });
}

// The request has no rows, because a peer that has restarted would take them for the whole table.
void request_whole_table(SyncState& sync, Instant now, const Endpoint& peer) {
  dial_push_pull(sync, now, peer, {.without_digests = true, .events_only = true});
}

// One pull runs at a time, and a source of a higher rank replaces it. A slow peer therefore cannot
// keep the pull by its invitations, or regain it after a failure.
struct SourceRank {
  bool loaded = true, chosen = true;
  auto operator<=>(const SourceRank&) const = default;
};

SourceRank rank_of(const SyncState& sync, const PullSource& source) {
  return {!source.summary.loading,
          !source.invited && source.peer != sync.shard.join_evidence.failed_source};
}

bool may_pull(const SyncState& sync, SourceRank rank = {}) {
  return !sync.digest_sync->running || rank > rank_of(sync, sync.digest_sync->running->source);
}

// Returns a random peer that is not being asked already. A gateway counts once, so that its members
// cannot hide the other peers. The peer list is shuffled. If the budget ends a long search, the
// next attempt reads another part of the list.
Endpoint next_load_source(SyncState& sync) {
  ShardState& shard = sync.shard;
  const std::span<const Slot> peers = shard.peers.all();
  const std::size_t first = peers.empty() ? 0 : shard.rng.below(shard.peers.size());
  for (std::size_t i = 0; i < peers.size(); ++i) {
    if (i > 0 && i % PeerList::sample_attempts_max == 0 && shard.walks.budget_spent()) break;
    const Slot slot = peers[(first + i) % peers.size()];
    if (!is_hosted_member(shard.members.versions(slot)) && !shard.is_self(slot) &&
        shard.members.state(slot) == MemberState::alive &&
        !is_asking(sync, shard.members.endpoint(slot)))
      return shard.members.endpoint(slot);
  }
  return sync.table_load.source;
}

bool has_root(const ShardState& shard, const DigestSummary& summary) {
  return shard.view->root() == Root{summary.root, summary.count};
}

// Reconciles the recent events. Calls alternate between two methods. A comparison repairs events
// that fit in a datagram. An events-only push/pull also repairs larger events; it is skipped if
// neither node's event checksum has changed since the previous one.
void exchange_events(SyncState& sync, Instant now, const Endpoint& peer, std::uint32_t theirs) {
  // A join that ignores old events needs the peer's event clock first, and a push/pull carries it.
  if (is_ignoring_old_events(sync.event_gossip))
    return dial_push_pull(sync, now, peer, {.events_only = true});
  DigestSyncState::EventDifference& last = sync.digest_sync->event_difference;
  const std::uint32_t ours = sync.shard.events.digest();
  set_past_known(sync.event_gossip);  // Serf would have run a push/pull by now
  last.compared = !last.compared;
  if (last.compared) return compare_events_with(sync.event_gossip, peer);
  if (last.ours == ours && last.theirs == theirs) return;
  last = {.ours = ours, .theirs = theirs};
  dial_push_pull(sync, now, peer, {.events_only = true});
}

void invite_source(ShardState& shard, const PullSource& source) {
  if (!source.invited && !has_root(shard, source.summary))
    send_sync(shard, source.peer, {.cookie = source.summary.cookie, .body = PullInvitation{}});
}

// Pulls the peer's table, unless it is equal or another pull has precedence.
void reconcile_tables(SyncState& sync, Instant now, const PullSource& source) {
  if (!may_pull(sync, rank_of(sync, source))) return;
  if (!has_root(sync.shard, source.summary)) {
    ++sync.shard.counters.syncs_started;
    // The peer may lack as much of a gateway's table, and need not wait for this pull.
    if (sync.shard.hosted.size() > partial_nodes_max) invite_source(sync.shard, source);
    return begin_pull(sync, now, source);
  }
  ++sync.shard.counters.syncs_equal;
  note_table_pulled(sync, source.summary);
  end_join(sync, now, CommandResult::ok);
  continue_loading(sync, now);
}

// Reconciles what the digest of the table omits.
void reconcile_rest(SyncState& sync, Instant now, Instant requested_at, const Endpoint& peer,
                    const DigestSummary& theirs) {
  ShardState& shard = sync.shard;
  if (!shard.options.swim.streams) request_clocks(shard, peer);
  // In a full cell, periodic push/pulls would add about half to the idle traffic.
  const bool full_states = shard.nodes() <= small_cluster_max && shard.options.fleet_label.empty();
  if (full_states && now >= sync.digest_sync->full_due) {
    return full_push_pull(sync, now, requested_at, peer);  // also syncs events and left members
  }
  const bool covered_by_push_pull = full_states && shard.options.swim.streams;
  if (!covered_by_push_pull) {
    post_all(shard, sync_messages::AskLeft{peer, theirs.cookie});
    request_left_members(sync, {peer, theirs.cookie});
  }
  if (theirs.events != shard.events.digest()) exchange_events(sync, now, peer, theirs.events);
}

// Registers a pending request that times out at `due`. Returns nullptr if too many are pending.
DigestSyncState::SummaryRequest* add_summary_request(SyncState& sync,
                                                     const DigestSyncState::SummaryRequest& request,
                                                     Instant due) {
  const auto free = std::ranges::find(sync.digest_sync->summary_requests, false,
                                      &DigestSyncState::SummaryRequest::used);
  if (free == sync.digest_sync->summary_requests.end()) return nullptr;
  *free = request;
  free->used = true;
  free->sequence = sync.shard.next_sequence();
  free->due = due;
  return &*free;
}

// Registers a digest summary request and sends its ping. Returns false if the ping cannot be sent
// or too many requests are pending. If `name` is empty, any member at the address responds. The
// ping names no source address, so the peer acks to, and issues its cookie for, the address that it
// sees on the packet. The pull's packets will come from that same address.
bool request_summary(SyncState& sync, Instant now, std::string_view name,
                     const DigestSyncState::SummaryRequest& request) {
  ShardState& shard = sync.shard;
  const Hosted* representative = shard.hosted.representative();
  if (representative == nullptr) return false;
  const Instant due = now + shard.options.swim.probe_timeout;
  const DigestSyncState::SummaryRequest* const open = add_summary_request(sync, request, due);
  if (open == nullptr) return false;
  // A join without streams works only with a starling peer, so its ping carries no gossip. From
  // that gossip, a Serf peer would add this member, and mark it failed after the join gives up.
  // Handling the peer's ack can still make this member known to it; the application must then
  // leave.
  const bool omit_gossip = open->cause == SummaryCause::join && !shard.options.swim.streams;
  DigestSummaryBuffer buffer;
  const Ping ping{.sequence = open->sequence,
                  .node = name,
                  .source = {.address = {}, .node = shard.hosted.name(*representative)},
                  .digest_summary = own_digest_summary(shard, buffer)};
  if (open->dial.join && has_freshness(shard)) {
    send_in_envelope(shard, open->peer, ping, contact_envelope(shard));
  } else {
    send_message(shard, open->peer, ping, omit_gossip ? 0 : SIZE_MAX);
  }
  const TimerId id = sync.timer(SyncTimer::sync_request);
  if (!shard.wheel.armed(id)) shard.wheel.arm(id, due);
  return true;
}

// Keeps the request pending for another timeout.
void keep_request_pending(SyncState& sync, Instant now, DigestSyncState::SummaryRequest& request) {
  ShardState& shard = sync.shard;
  request.used = true;
  request.sequence = shard.next_sequence();  // ignore further acks of the previous ping
  request.due = now + shard.options.swim.probe_timeout;
  const TimerId id = sync.timer(SyncTimer::sync_request);
  if (!shard.wheel.armed(id)) shard.wheel.arm(id, request.due);
}

// Advances a join without streams after a response or a timeout. Two steps precede the table
// comparison: a ping establishes that the peer is a starling peer, and then its clocks are
// requested.
void join_without_streams(SyncState& sync, Instant now, DigestSyncState::SummaryRequest& request,
                          const std::optional<DigestSummary>& theirs) {
  if (theirs) {
    request.digest_summary = theirs;
    request.tries_left = join_retries;
  } else if (request.tries_left == 0) {
    return sync.shard.report.done(now, request.dial.request_id, CommandResult::timed_out, 0,
                                  "no response from a starling peer with the same key and label; "
                                  "joining a Serf peer requires streams");
  } else {
    --request.tries_left;
  }
  if (!request.digest_summary) {
    request_summary(sync, now, {}, DigestSyncState::SummaryRequest(request));
    return;
  }
  request_clocks(sync.shard, request.peer);
  keep_request_pending(sync, now, request);
}

// Last step of a join without streams: reconciles the member tables and announces the join.
void join_by_digests(SyncState& sync, Instant now, const DigestSyncState::SummaryRequest& request) {
  ShardState& shard = sync.shard;
  const DigestSummary& theirs = *request.digest_summary;
  if (!request.dial.ignore_old && theirs.events != shard.events.digest()) {
    compare_events_with(sync.event_gossip, request.peer);
  }
  sync.digest_sync->joins = request.dial;
  note_join_by_pull(sync, request.peer, theirs);
  reconcile_tables(sync, now,
                   {request.peer, theirs, now - (request.due - shard.options.swim.probe_timeout)});
}

// Completes a request. `theirs` is empty after a timeout or an ack without a digest summary.
void finish_summary_request(SyncState& sync, Instant now, DigestSyncState::SummaryRequest& request,
                            const std::optional<DigestSummary>& theirs) {
  ShardState& shard = sync.shard;
  request.used = false;
  const Instant requested_at = request.due - shard.options.swim.probe_timeout;
  const SummaryCause cause = request.cause;
  if (theirs && cause != SummaryCause::join) {
    // These calls may reuse `request`.
    const PullSource source{request.peer, *theirs, now - requested_at,
                            cause == SummaryCause::invited};
    reconcile_tables(sync, now, source);
    if (cause == SummaryCause::periodic)
      reconcile_rest(sync, now, requested_at, source.peer, *theirs);
    return;
  }
  if (cause == SummaryCause::join && !shard.options.swim.streams)
    return join_without_streams(sync, now, request, theirs);
  if (!theirs && request.tries_left > 0) {
    if (--request.tries_left == load_tries - load_tries_unreported)
      shard.join_evidence.failed_source = request.peer;
    request_summary(sync, now, {}, DigestSyncState::SummaryRequest(request));
    return;
  }
  if (cause == SummaryCause::join) {
    request.dial.partial = theirs.has_value();
    return dial_push_pull(sync, now, request.peer, request.dial);
  }
  if (cause != SummaryCause::periodic) return;
  if (!shard.join_evidence.table_loading || !may_pull(sync))
    return full_push_pull(sync, now, requested_at, request.peer);
  request_whole_table(sync, now, request.peer);  // a Serf member, or reachable only by TCP
  if (now < request.due) return;
  // The peer may also have failed, so the transfer continues with another one.
  if (std::ranges::any_of(sync.digest_sync->summary_requests,
                          &DigestSyncState::SummaryRequest::used))
    return;
  continue_loading(sync, now);
}

}  // namespace

bool awaits_source(SyncState& sync) {
  return sync.digest_sync->running || awaits_whole_table(sync) ||
         std::ranges::any_of(sync.digest_sync->summary_requests, is_load_request);
}

void continue_loading(SyncState& sync, Instant now) {
  if (!sync.shard.join_evidence.table_loading) return;
  if (found_no_loaded_peer(sync) && awaits_source(sync)) return;
  continue_with_digests(sync, now, next_load_source(sync));
}

void on_pull_ended(SyncState& sync, Instant now, const DigestSyncState::Running& pull) {
  ShardState& shard = sync.shard;
  const PullSource& source = pull.source;
  ++(pull.completed ? shard.counters.syncs_completed : shard.counters.syncs_failed);
  shard.report.trace(now, TraceKind::sync_ended,
                     {.endpoint = source.peer, .text = pull.completed ? "completed" : "failed"},
                     shard.counters);
  if (pull.completed) note_table_pulled(sync, source.summary);
  end_join(sync, now, pull.completed ? CommandResult::ok : CommandResult::timed_out);
  invite_source(shard, source);
  Endpoint& failed = shard.join_evidence.failed_source;
  if (pull.completed) {
    if (failed == source.peer) failed = {};
    return continue_loading(sync, now);
  }
  const bool repeated = std::exchange(failed, source.peer) == source.peer;
  const bool loading = shard.join_evidence.table_loading;
  // Large datagrams may be blocked where a stream still works.
  if (shard.nodes() <= push_pull_fallback_max) {
    if (!loading) full_push_pull(sync, now, now, source.peer);
    if (loading && repeated && !awaits_whole_table(sync))
      request_whole_table(sync, now, source.peer);
  }
  sync.table_load.loading_peers = 0;
  if (loading) continue_with_digests(sync, now, source.peer);
  continue_loading(sync, now);
}

void on_pull_invitation(SyncState& sync, Instant now, const Endpoint& peer) {
  const auto is_open = [](const DigestSyncState::SummaryRequest& request) {
    return request.used && request.cause == SummaryCause::invited;
  };
  if (sync.digest_sync->running || std::ranges::any_of(sync.digest_sync->summary_requests, is_open))
    return;
  request_summary(sync, now, {}, {.cause = SummaryCause::invited, .tries_left = 2, .peer = peer});
}

void sync_tick(SyncState& sync, Instant now) {
  ShardState& shard = sync.shard;
  shard.wheel.arm(sync.timer(SyncTimer::push_pull), now + shard.options.swim.push_pull_interval);
  const std::optional<Slot> peer = pick_sync_peer(shard, now, PeerUse::push_pull);
  if (peer) compare_with(sync, now, shard.members.name(*peer), shard.members.endpoint(*peer));
}

void compare_with(SyncState& sync, Instant now, std::string_view name, const Endpoint& peer) {
  request_summary(sync, now, name, {.cause = SummaryCause::periodic, .peer = peer});
}

void on_probe_summary(SyncState& sync, Instant now, Slot target, const DigestSummary& theirs) {
  ShardState& shard = sync.shard;
  if (!shard.digests || shard.is_overloaded() || shard.pulling) return;
  if (!sync.digest_sync->trigger.on_ack(
          now, {.ours = shard.view->root(), .theirs = {theirs.root, theirs.count}})) {
    return;
  }
  const std::string_view name = shard.members.name(target);
  const Endpoint& at = shard.members.endpoint(target);
  if (shard.id == shard_zero) return compare_tables_with(sync, now, name, at);
  post(shard, shard_zero, sync_messages::DigestDiffers{.at = at, .name = name});
}

void compare_tables_with(SyncState& sync, Instant now, std::string_view name,
                         const Endpoint& peer) {
  if (sync.digest_sync->running) return;
  request_summary(sync, now, name, {.cause = SummaryCause::differing, .peer = peer});
}

void dial_join(SyncState& sync, Instant now, const Endpoint& peer, const DialOptions& options) {
  ShardState& shard = sync.shard;
  if (!shard.options.swim.streams) {
    const DigestSyncState::SummaryRequest request{
        .tries_left = join_retries, .peer = peer, .dial = options};
    if (shard.digests && request_summary(sync, now, {}, request)) return;
    return shard.report.done(now, options.request_id, CommandResult::no_capacity, 0,
                             "too many concurrent joins");
  }
  const bool large = shard.digests && shard.nodes() > partial_nodes_max;
  if (large && request_summary(sync, now, {}, {.peer = peer, .dial = options})) return;
  dial_push_pull(sync, now, peer, options);
}

void sync_request_due(SyncState& sync, Instant now) {
  for (DigestSyncState::SummaryRequest& request : sync.digest_sync->summary_requests) {
    if (request.used && request.due <= now)
      finish_summary_request(sync, now, request, std::nullopt);
  }
  // Scan in a second pass, because a retry may have reused any entry.
  Instant next = Instant::max();
  for (const DigestSyncState::SummaryRequest& request : sync.digest_sync->summary_requests) {
    if (request.used) next = std::min(next, request.due);
  }
  if (next != Instant::max()) sync.shard.wheel.arm(sync.timer(SyncTimer::sync_request), next);
}

bool apply_sync_ack(SyncState& sync, Instant now, const Ack& ack) {
  if (!sync.shard.digests) return false;
  const auto request = std::ranges::find_if(sync.digest_sync->summary_requests,
                                            [&](const DigestSyncState::SummaryRequest& each) {
                                              return each.used && each.sequence == ack.sequence;
                                            });
  if (request == sync.digest_sync->summary_requests.end()) return false;
  finish_summary_request(sync, now, *request, read_digest_summary(ack.digest_summary));
  return true;
}

bool apply_join_clocks(SyncState& sync, Instant now, SyncCookie cookie, const ClockSync& clocks) {
  DigestSyncState& digest_sync = *sync.digest_sync;
  const auto request = std::ranges::find_if(
      digest_sync.summary_requests, [&](const DigestSyncState::SummaryRequest& each) {
        return each.used && each.digest_summary &&
               cookie == cookie_for(sync.shard, each.peer.address);
      });
  if (request == digest_sync.summary_requests.end()) return false;
  apply_clocks(sync, now, clocks, request->dial);
  // The event clock is now known for all pending joins. Later events count as new.
  for (DigestSyncState::SummaryRequest& each : digest_sync.summary_requests)
    each.dial.ignore_old = false;
  if (digest_sync.joins ||
      !may_pull(sync, rank_of(sync, {request->peer, *request->digest_summary}))) {
    // Only one pull runs at a time, so this join restarts after a timeout.
    request->digest_summary.reset();
    request->tries_left = join_retries;
    keep_request_pending(sync, now, *request);
    return true;
  }
  request->used = false;
  join_by_digests(sync, now, *request);
  return true;
}

void continue_with_digests(SyncState& sync, Instant now, const Endpoint& peer) {
  ShardState& shard = sync.shard;
  if (!shard.digests || !may_pull(sync)) return;
  // No tx buffers are available while stream events are handled. The timer sends the ping, as if it
  // were retrying a lost one.
  const std::uint8_t tries = shard.join_evidence.table_loading ? load_tries : 4;
  if (is_asking(sync, peer)) return;
  if (add_summary_request(sync,
                          {.cause = SummaryCause::periodic, .tries_left = tries, .peer = peer},
                          now) != nullptr) {
    shard.wheel.arm(sync.timer(SyncTimer::sync_request), now);
  }
}

Bytes own_digest_summary(ShardState& shard, DigestSummaryBuffer& buffer, const Endpoint* to) {
  if (!shard.digests) return {};
  const Root root = shard.alone() ? shard.digests->digest.root() : shard.view->root();
  return write_digest_summary(
      {.root = root.sum,
       .count = root.count,
       .events = recent_events_sum(shard),
       .cookie = to == nullptr ? SyncCookie{} : cookie_for(shard, to->address),
       // Pairs with the store in join_evidence.cc.
       .loading = shard.view->table_loading.load(std::memory_order_relaxed)},
      buffer);
}

}  // namespace starling
