// Admission policy for inbound streams. It prevents a peer that opens idle streams from exhausting
// the sessions or blocking the transport's accept backlog.
//
// A legitimate request completes within milliseconds or, if it is large, keeps sending. Sessions
// are scarce while at most an eighth of them are free. The rules:
// - Each source address may use a share of the sessions (CapacityOptions::source_streams). While
//   sessions are scarce, that share is divided by the number of sources.
// - A stream beyond its source's share is closed soon after it goes idle. Each new stream from that
//   source evicts the one that has been idle longest.
// - While sessions are scarce, a stream within the share gets an eighth of the usual timeout.
// - A burst may briefly exceed the share, so a cluster that starts behind one address is not
//   treated as a flood.
//
// This file only decides; stream_sessions.cc acts. Each function scans the sessions at most a
// constant number of times.
#pragma once

#include "core/sync/state.h"

namespace starling {

// Returns the session to evict before accepting a stream from `source`, or nullptr if there is
// none.
Session* eviction_victim(SyncState& sync, Instant now, const IpAddress& source);
// Returns the session to evict before dialing a ping, or nullptr if one is free or none is waiting
// for its request. A verdict needs that ping, so idle streams must not be able to prevent it.
Session* ping_eviction_victim(SyncState& sync);
// Returns when to recheck a stream that is waiting for the rest of its request.
Instant next_admission_check(const SyncState& sync, Instant now, const Session& session);
// Returns true if such a waiting stream must be closed before its deadline.
bool overdue(const SyncState& sync, Instant now, const Session& session);
// Returns the inbound session to evict for its buffers: the longest idle, or else the slowest.
// Returns nullptr if none has buffered an incomplete request.
Session* buffer_eviction_victim(SyncState& sync, Instant now);

// The messages that are being written, which decide whether another may be encoded.
class OutputLoad {
 public:
  static constexpr std::size_t states_max = 4;
  explicit OutputLoad(SyncState& sync);
  // The last state that fits is reserved for a source that has none, so a peer that never reads its
  // responses cannot block others.
  bool admits(const Session& session) const;

 private:
  std::array<IpAddress, states_max> sources_;
  std::size_t states_ = 0, largest_state_bytes_ = 0, bytes_ = 0, bytes_max_, free_bytes_;
};

// Records received bytes. They count as activity only once they add up to 1 KiB, so that a very
// slow sender still counts as idle.
void record_stream_activity(Session& session, Instant now, Bytes bytes);

}  // namespace starling
