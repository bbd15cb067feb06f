// Runs: the identity of one life of a node, across restarts and reverts.
//
// A restarted node has a new run. It may resume the logs that its earlier run has read
// (EventOptions::places), and then behaves like a member that was paused and has evicted their
// packets.
//
// A node whose memory was restored from a snapshot, or cloned, still has its old run, and would
// number new packets like those that its peers already have. It learns of that from a peer that is
// ahead of its log, or that has another packet with the same number (LogConflict). It then begins a
// new run, whose log starts with samples of the old one, and the packets that no peer had acked.
#pragma once

#include "core/events/state.h"

namespace starling {

// Adds this shard's share of EventOptions::places to the empty table.
void resume_logs(LogState& state, Instant start);
// Makes the resumed logs younger if the cluster time shows that a wrong clock has lengthened the
// downtime. A peer would otherwise skip their events as older than its join. Also sets
// LogState::downtime_deficit. Returns false if the slice ends first; no log may be served until a
// later call returns true.
bool correct_downtime(LogState& state, Instant now);

// Checks a peer's claim to have the packets of `log` before `end`. Returns true if `log` is this
// node's current one.
bool check_own_log(LogState& state, const LogId& log, std::uint64_t end, const Endpoint& from);
// Compares a received packet with those of its log. Returns true if the log has two versions.
bool has_conflict(LogState& state, SenderLog& log, const LogData& data);
// Returns true if the next packet to deliver is resent, and this member may have delivered it from
// the reverted log. It took the place of a forgotten packet there, so it becomes a gap.
bool was_delivered_before(LogState& state, SenderLog& log, const StoredPacket& stored);
// Takes the first packet of a log that replaces a reverted one. Returns an upper bound on the
// events that this member has missed because it had forgotten packets under their numbers.
std::uint64_t shadowed_events(LogState& state, const SenderLog& log, const StoredPacket& samples);
// Counts the delivered events of a conflicting log that are younger than later packets. They have
// taken the numbers of forgotten events, so a gap must count them too.
std::uint64_t overwritten_events(const LogState& state, const SenderLog& log);
void apply_log_conflict(LogState& state, const Endpoint& from, const LogConflict& conflict);

// Begins a new run if a peer has shown a revert. Returns when to call it again. Call between
// batches of appends.
Instant replace_reverted_run(LogState& state, Instant now);
// Discards the logs of the node's former cell, including its own; see commands::SetLabel. Call
// between batches of appends.
void end_cell_logs(LogState& state, Instant now);

}  // namespace starling
