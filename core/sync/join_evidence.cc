#include "core/sync/join_evidence.h"

#include "core/base/endpoint.h"
#include "core/state/route.h"
#include "core/swim/rules.h"
#include "core/sync/digest_sync.h"

namespace starling {

namespace {

// No member may be loaded, for example if two gateways join each other. The table then counts as
// loaded after pulls from this many random members in a row, none of which has added a row,
// once no other peer is awaited.
constexpr std::uint32_t loading_peers_max = 32;

// A table with a minority of a cluster's members belongs to a node that has restarted, or has yet
// to learn of that cluster.
bool is_minority(std::uint64_t rows, std::uint64_t cluster) {
  return rows < cluster / 2;
}

void set_table_loading(ShardState& shard, bool loading) {
  shard.join_evidence.table_loading = loading;
  // Pairs with the load in own_digest_summary().
  shard.view->table_loading.store(loading, std::memory_order_relaxed);
}

// Returns true if this node needs the peer's table of `cluster` rows before it answers for them.
bool needs_table(const SyncState& sync, const Session& session, std::uint64_t cluster) {
  // Rows from earlier attempts that failed do not count.
  if (session.dial.enter_time) return is_minority(sync.table_load.loaded_rows, cluster);
  return !sync.established && is_minority(session.evidence.rows_before, cluster);
}

void begin_load(SyncState& sync, const Endpoint& source, std::uint64_t cluster) {
  if (!sync.shard.digests || sync.shard.join_evidence.table_loading) return;
  set_table_loading(sync.shard, true);
  // A running pull is from a peer that may know nothing of the larger cluster.
  if (sync.digest_sync->running) sync.digest_sync->running->source.summary.loading = true;
  sync.table_load = {.source = source, .cluster = cluster};
}

void note_omitted_rows(SyncState& sync, const Session& session) {
  const PushPullHeader& header = session.header;
  const std::uint64_t cluster = static_cast<std::uint64_t>(header.nodes) + header.omitted;
  if (header.omitted > 0 && needs_table(sync, session, cluster))
    begin_load(sync, session.peer, cluster);
}

// Records that the table has all `rows` of a loaded peer. `grown` is true if most of them are new.
void complete_load(SyncState& sync, std::uint64_t rows, bool grown) {
  ShardState& shard = sync.shard;
  JoinEvidence& evidence = shard.join_evidence;
  sync.table_load.loaded_rows = std::max(sync.table_load.loaded_rows, rows);
  if (!grown && (evidence.loads > 0 || !evidence.table_received)) return;
  set_table_loading(shard, false);
  // Pairs with the load in table_loads().
  shard.view->table_loads.store(++evidence.loads, std::memory_order_release);
  post_all(shard, sync_messages::Wake{});
}

bool is_same_socket(const Endpoint& one, const Endpoint& other) {
  return one.port == other.port && unmapped(one.address) == unmapped(other.address);
}

}  // namespace

void note_state_header(SyncState& sync, Session& session) {
  session.evidence = {.rows_before = sync.shard.nodes()};
}

void note_state_row(SyncState& sync, Session& session, const NodeState& row) {
  ShardState& shard = sync.shard;
  const Endpoint at{IpAddress(row.address), row.port != 0 ? row.port : shard.options.bind_port()};
  if (session.nodes_merged == 1) {
    session.evidence.first_at = at;
    note_omitted_rows(sync, session);
  }
  session.evidence.starling_responder |= row.abilities != 0 && is_same_socket(at, session.peer);
  if (shard.join_evidence.listed && shard.join_evidence.table_received) return;
  const Hosted* const self = shard.hosted.find(row.name);
  if (self == nullptr) {
    session.evidence.has_peer = true;
    session.evidence.has_responder |=
        is_same_socket(at, session.peer) && !is_same_socket(at, shard.options.advertise);
  } else if (is_same_socket(at, self->advertise)) {
    session.evidence.has_self |= merge_action(row.state) == MergeAction::alive;
  } else if (merge_action(row.state) != MergeAction::left) {
    shard.join_evidence.listed_elsewhere = true;
  }
}

void note_row_dropped(SyncState& sync, Session& session) {
  session.header.omitted = std::max(session.header.omitted, 1U);
  note_omitted_rows(sync, session);
}

void note_state_end(SyncState& sync, const Session& session) {
  if (session.merge_refused) return;
  JoinEvidence& evidence = sync.shard.join_evidence;
  evidence.table_received |= session.evidence.has_peer;
  // A starling peer sends its key only to a node with digests. Others recognize it by its row.
  evidence.joined_serf_peer |= session.dial.enter_time && session.evidence.has_peer &&
                               !session.header.digests &&
                               (sync.shard.digests || !session.evidence.starling_responder);
  // A node that dials one of its own addresses receives its own table, which proves nothing.
  evidence.listed |= session.evidence.has_self && session.evidence.has_responder;
  const auto rows = static_cast<std::uint32_t>(session.nodes_merged);
  if (!evidence.table_loading) {
    complete_load(
        sync, session.evidence.has_peer ? rows : 0,
        is_minority(session.evidence.rows_before, rows) && needs_table(sync, session, rows));
  } else if (session.dial.without_digests) {
    note_table_pulled(sync, {.count = rows, .loading = session.header.omitted > 0});
  }
}

bool load_from_requester(SyncState& sync, const Session& session) {
  if (!sync.shard.join_evidence.table_loading || sync.table_load.source != session.peer ||
      session.nodes_merged == 0)
    return false;
  sync.table_load.source = session.evidence.first_at;
  return true;
}

void note_join_by_pull(SyncState& sync, const Endpoint& peer, const DigestSummary& theirs) {
  if (is_minority(sync.table_load.loaded_rows, theirs.count)) begin_load(sync, peer, theirs.count);
}

void note_table_pulled(SyncState& sync, const DigestSummary& theirs) {
  ShardState& shard = sync.shard;
  TableLoad& load = sync.table_load;
  const std::uint32_t rows = shard.view->root().count;
  load.loading_peers = std::exchange(load.rows, rows) < rows ? 0 : load.loading_peers + 1;
  const std::uint32_t others = rows - std::min(rows, shard.hosted.size());
  const bool loaded =
      !theirs.loading && !is_minority(theirs.count, std::max<std::uint64_t>(others, load.cluster));
  if (!loaded && (!found_no_loaded_peer(sync) || awaits_source(sync))) return;
  shard.join_evidence.table_received |= others > 0;
  complete_load(sync, rows, shard.join_evidence.table_loading);
}

bool found_no_loaded_peer(const SyncState& sync) {
  return sync.table_load.loading_peers >= loading_peers_max;
}

void establish(SyncState& sync, Instant now, std::uint64_t request_id) {
  sync.established = true;
  sync.shard.report.done(now, request_id, CommandResult::ok);
}

void forget_loaded_table(SyncState& sync) {
  sync.table_load.loaded_rows = 0;
}

std::uint32_t table_loads(const ShardState& shard) {
  // Pairs with the store in complete_load(), which follows the rows that shard 0 has forwarded.
  return shard.view->table_loads.load(std::memory_order_acquire);
}

void report_join_progress(SyncState& sync, Instant now, std::uint32_t loads_applied) {
  ShardState& shard = sync.shard;
  events::JoinProgress progress = sync.join_reported;
  progress.evidence = shard.join_evidence;
  // Only shard 0 counts loads in its evidence, and it has applied its rows by then.
  if (!shard.report.waits())
    progress.loads_reported =
        std::max({progress.loads_reported, loads_applied, shard.join_evidence.loads});
  if (progress != sync.join_reported && shard.report.offer(now, progress))
    sync.join_reported = progress;
}

}  // namespace starling
