#include "core/sync/join_evidence.h"

#include "core/base/endpoint.h"
#include "core/swim/rules.h"
#include "core/sync/local_state.h"

namespace starling {

namespace {

// After this time TableLoad::rows is ignored, because the cluster may have shrunk.
constexpr Duration table_size_lifetime = std::chrono::minutes(5);

bool is_same_socket(const Endpoint& one, const Endpoint& other) {
  return one.port == other.port && unmapped(one.address) == unmapped(other.address);
}

}  // namespace

void note_state_header(SyncState& sync, Instant now, Session& session) {
  ShardState& shard = sync.shard;
  session.evidence = {};
  const PushPullHeader& header = session.header;
  const bool sample = shard.digests && header.digests && header.nodes >= partial_nodes_max;
  if (!sample || shard.join_evidence.table_loading) return;
  // Established members receive samples too, for example when they reconnect to a failed peer.
  const bool first_join = session.dial.enter_time && !sync.table_load.completed;
  if (!first_join && header.nodes / 2 < shard.nodes()) return;
  shard.join_evidence.table_loading = true;
  sync.table_load = {.source = session.peer, .started = now};
}

void note_state_row(ShardState& shard, Session& session, const NodeState& row) {
  const Endpoint at{IpAddress(row.address), row.port != 0 ? row.port : shard.options.bind_port()};
  if (session.nodes_merged == 1) session.evidence.first_at = at;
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

void note_state_end(ShardState& shard, const Session& session) {
  if (session.merge_refused) return;
  shard.join_evidence.table_received |= session.evidence.has_peer;
  if (session.dial.without_digests && !session.header.digests &&
      session.header.nodes >= shard.nodes() - shard.nodes() / 100) {
    shard.join_evidence.table_loading = false;
  }
  // A node that dials one of its own addresses receives its own table, which proves nothing.
  shard.join_evidence.listed |= session.evidence.has_self && session.evidence.has_responder;
}

bool load_from_requester(SyncState& sync, const Session& session) {
  if (!sync.shard.join_evidence.table_loading || sync.table_load.source != session.peer ||
      session.nodes_merged == 0)
    return false;
  sync.table_load.source = session.evidence.first_at;
  return true;
}

void note_summary(SyncState& sync, Instant now, const Endpoint& peer, const DigestSummary& theirs) {
  if (peer == sync.table_load.source) sync.table_load.rows = theirs.count;
  if (sync.shard.view->root() == Root{theirs.root, theirs.count}) note_tables_reconciled(sync, now);
}

void note_tables_reconciled(SyncState& sync, Instant now) {
  ShardState& shard = sync.shard;
  TableLoad& load = sync.table_load;
  const std::uint32_t rows = shard.view->root().count;
  // The peer of this exchange may still be loading its own table. One percent allows for churn.
  const bool too_few = rows < load.rows - load.rows / 100;
  if (too_few && now - load.started < table_size_lifetime) return;
  shard.join_evidence.table_received |= rows > shard.hosted.size();
  shard.join_evidence.table_loading = false;
  load.completed = rows >= partial_nodes_max;
}

}  // namespace starling
