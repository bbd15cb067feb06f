// Anti-entropy (Demers et al. 1987) with starling peers: compares digests and sends only the rows
// that differ.
//
// Every push/pull interval, this node pings a random member. A starling peer includes its digest
// summary in the ack. If the roots are equal, nothing more is needed. Otherwise this node pulls
// the table (member_pull.h), and invites the peer to do likewise if they still differ. A peer that
// sends no summary is treated as a Serf peer and gets a full push/pull at memberlist's interval. In
// a small cluster starling peers get one too, because digests omit left and failed members. Shard 0
// runs the comparison.
//
// The acks of regular probes carry the summary too. A difference there can start a comparison
// early; core/sync/sync_trigger.h decides.
#pragma once

#include "core/sync/state.h"
#include "wire/sync.h"

namespace starling {

// Up to this many members, a full push/pull is cheap and continues at memberlist's interval.
inline constexpr std::uint32_t small_cluster_max = 1'024;

// Periodic timer handler. Re-arms its own timer.
void sync_tick(SyncState& sync, Instant now);
// Requests a member's digest summary and reconciles if it differs.
void compare_with(SyncState& sync, Instant now, std::string_view name, const Endpoint& peer);
// Like compare_with(), but reconciles only the member tables, and only if no pull is running.
void compare_tables_with(SyncState& sync, Instant now, std::string_view name, const Endpoint& peer);
// Starts a join. A node with a large table first checks whether the peer is a starling peer, to
// avoid sending the whole table to a peer that reconciles by digest.
void dial_join(SyncState& sync, Instant now, const Endpoint& peer, const DialOptions& options);
// Timer handler for digest summary requests that have timed out.
void sync_request_due(SyncState& sync, Instant now);
// Called when all shards have ended a pull.
void on_pull_ended(SyncState& sync, Instant now, const DigestSyncState::Running& pull);
// Handles a PullInvitation with a valid cookie.
void on_pull_invitation(SyncState& sync, Instant now, const Endpoint& peer);

// Passes a peer's clocks to the join without streams that requested them. Returns false if there is
// none. The response is matched by its cookie, not by its source address.
bool apply_join_clocks(SyncState& sync, Instant now, SyncCookie cookie, const ClockSync& clocks);
// Continues after a push/pull with a starling peer, which transfers only part of a large table.
// Requests the peer's digest summary and fetches the rest with a pull.
void continue_with_digests(SyncState& sync, Instant now, const Endpoint& peer);
// Does that with a random peer while the table loads, because the node is not ready without it.
void continue_loading(SyncState& sync, Instant now);
// Whether a pull is running, or a request for a summary or a whole table awaits its response.
bool awaits_source(SyncState& sync);

}  // namespace starling
