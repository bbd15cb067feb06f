#include "core/sync/join_evidence.h"

#include "core/base/endpoint.h"
#include "core/swim/rules.h"
#include "core/sync/local_state.h"

namespace starling {

namespace {

// No member may be loaded, for example if two gateways join each other. The table then counts as
// loaded after pulls from this many random members in a row, none of which has added a row.
constexpr std::uint32_t loading_peers_max = 32;

void set_table_loading(ShardState& shard, bool loading) {
  shard.join_evidence.table_loading = loading;
  // Pairs with the load in own_digest_summary().
  shard.view->table_loading.store(loading, std::memory_order_relaxed);
}

bool is_same_socket(const Endpoint& one, const Endpoint& other) {
  return one.port == other.port && unmapped(one.address) == unmapped(other.address);
}

}  // namespace

void note_state_header(SyncState& sync, Session& session) {
  ShardState& shard = sync.shard;
  session.evidence = {};
  const PushPullHeader& header = session.header;
  const bool sample = shard.digests && header.digests && header.nodes >= partial_nodes_max;
  if (!sample || shard.join_evidence.table_loading) return;
  // Established members receive samples too, for example when they reconnect to a failed peer.
  const bool first_join = session.dial.enter_time && !sync.table_load.completed;
  if (!first_join && header.nodes / 2 < shard.nodes()) return;
  set_table_loading(shard, true);
  // A running pull is from a peer that may know nothing of the larger cluster.
  if (sync.digest_sync->running) sync.digest_sync->running->source.summary.loading = true;
  sync.table_load = {.source = session.peer};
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
    set_table_loading(shard, false);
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

void note_table_pulled(SyncState& sync, const DigestSummary& theirs) {
  ShardState& shard = sync.shard;
  TableLoad& load = sync.table_load;
  const std::uint32_t rows = shard.view->root().count;
  load.loading_peers = std::exchange(load.rows, rows) < rows ? 0 : load.loading_peers + 1;
  // A peer with a much smaller table has restarted, or has yet to learn of this cluster.
  if ((theirs.loading || theirs.count < rows / 2) && load.loading_peers < loading_peers_max) return;
  shard.join_evidence.table_received |= rows > shard.hosted.size();
  set_table_loading(shard, false);
  load.completed = rows >= partial_nodes_max;
}

}  // namespace starling
