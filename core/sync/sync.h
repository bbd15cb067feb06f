// Sync: joins and anti-entropy. This is the only header that other directories use; see
// state/component.h.
//
// A push/pull sends the local state (local_state.h) over a stream (stream_sessions.h), and merges
// the peer's state (merge.h). Starling peers compare digests instead, and send only the rows that
// differ (digest_sync.h); clock_sync.h covers the Lamport clocks. Each
// method falls back to the other. Shard 0 handles all streams and starts all pulls.
#pragma once

#include "core/api/budget.h"
#include "core/api/commands.h"
#include "core/api/streams.h"
#include "core/state/component.h"
#include "wire/digest_summary.h"
#include "wire/extension.h"
#include "wire/messages.h"
#include "wire/serf_messages.h"

namespace starling {

struct MembershipState;
struct EventGossipState;
struct SyncState;

ComponentNeeds sync_needs(const EngineOptions& options);
Component<SyncState> make_sync(const ComponentSetup& setup, MembershipState& membership,
                               EventGossipState& event_gossip);
void on_shard_message(SyncState& sync, Instant now, ShardId from, Bytes record);
void on_timer(SyncState& sync, Instant now, TimerId id);

// ---- reconnect.cc -------------------------------------------------------------------------------

// Makes shard 0 join the node at `at`.
void dial_again(SyncState& sync, Instant now, const Endpoint& at);
// Arms the timer that reconnects to failed members. Call once.
void start_reconnects(SyncState& sync, Instant now);
// Executes commands::Join. Shard 0 only.
void join_peer(SyncState& sync, Instant now, std::uint64_t request_id,
               const commands::Join& command);
// Executes commands::PingMember. Shard 0 only.
void ping_member(SyncState& sync, Instant now, std::uint64_t request_id,
                 const commands::PingMember& command);

// ---- peer_choice.cc -----------------------------------------------------------------------------

// Requests missed events from a random peer. Call when the timer of core/event_gossip asks for it.
void repair_events(SyncState& sync, Instant now);
// Asks starling peers about the provisional events, and then delivers them; see event_survey.h.
void survey_events(SyncState& sync, Instant now);
// Arms the timer of the periodic push/pull. Call once.
void start_push_pulls(SyncState& sync, Instant now);

// ---- stream_sessions.cc -------------------------------------------------------------------------

// Handles an event of any stream other than a liveness connection. Shard 0 only.
void apply_stream_event(SyncState& sync, Instant now, const StreamEvent& event);
// See Shard::owes_response().
bool serves_request(SyncState& sync, StreamId stream);
// Decodes buffered input and encodes messages, until `budget` is spent but for at least one step.
// Returns true if work may remain. Any shard.
bool continue_streams(SyncState& sync, Instant now, const Budget& budget);
// Returns false while the stream buffers are nearly full and continue_streams() has work.
bool accepts_stream_input(const SyncState& sync);
// A fallback ping for dial_ping(). The ShardListener receives an ack before the
// deadline.
struct StreamPing {
  SequenceNumber sequence;
  Instant deadline;
  Bytes message;                 // the encoded ping
  std::uint64_t request_id = 0;  // the command that receives the outcome, if any
};
// Returns false if the ping was not started, for example because no session is free.
bool dial_ping(SyncState& sync, Instant now, const Endpoint& target, const StreamPing& ping);
// A user message for dial_message(): the concatenation of three parts.
struct StreamMessage {
  Bytes header, payload;   // copied during the call
  Bytes borrowed_payload;  // must stay valid until the command completes
  std::uint64_t request_id = 0;
};
// Sends the message, and completes its command with the outcome.
void dial_message(SyncState& sync, Instant now, const Endpoint& peer, const StreamMessage& message);
// Returns the id for a stream that the caller dials itself.
StreamId next_dial_id(SyncState& sync);
// Returns the number of sessions in use.
std::uint32_t open_streams(const SyncState& sync);
// Returns the number of open sessions that dial_ping() has started, except those of commands.
std::uint32_t open_stream_pings(SyncState& sync);
// See Shard::take_idle_memory.
MutableBytes take_idle_stream_memory(SyncState& sync);
MutableBytes take_idle_stream_pool(SyncState& sync);
// Returns the part of sync_needs() that the sessions use, in bytes.
std::size_t sessions_footprint(const EngineOptions& options);

// ---- clock_sync.cc ------------------------------------------------------------------------------

// Handles a peer's request for this node's clocks, or its response.
void apply_clock_sync(SyncState& sync, Instant now, const Endpoint& from, SyncCookie cookie,
                      const ClockSync& message);

// ---- join_evidence.cc ---------------------------------------------------------------------------

// Executes commands::Establish.
void establish(SyncState& sync, Instant now, std::uint64_t request_id);
// Makes the next join load its peer's table, as the first one does.
void forget_loaded_table(SyncState& sync);
// Returns JoinEvidence::loads of shard 0. The rows of those loads are in this shard's table or
// queues.
std::uint32_t table_loads(const ShardState& shard);
// Reports events::JoinProgress if it has changed. `loads_applied` is 0, or a result of
// table_loads() after which the shard has emptied its queues.
void report_join_progress(SyncState& sync, Instant now, std::uint32_t loads_applied = 0);

// ---- member_pull.cc -----------------------------------------------------------------------------

// Handles a message of wire/sync.h, including its type byte, on the shard that route_of() selects.
void apply_sync(SyncState& sync, Instant now, Bytes message, const Endpoint& from);

// ---- digest_sync.cc -----------------------------------------------------------------------------

// Handles the digest summary in the ack of this node's probe of `target`. Any shard. Summaries in
// pings start nothing, because their source can be spoofed.
void on_probe_summary(SyncState& sync, Instant now, Slot target, const DigestSummary& theirs);
// Returns true if the ack matches a pending digest summary request.
bool apply_sync_ack(SyncState& sync, Instant now, const Ack& ack);
// Writes the digest summary of all shards to `buffer` and returns it. Returns nothing if digests
// are disabled. If `to` is given, the summary includes the cookie that this
// address needs for the requests of wire/sync.h.
Bytes own_digest_summary(ShardState& shard, DigestSummaryBuffer& buffer,
                         const Endpoint* to = nullptr);

}  // namespace starling
