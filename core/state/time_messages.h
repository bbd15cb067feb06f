// Sends a TimeMessage, and checks the nonce that its response echoes. Any shard may ask, and shard
// 0 receives the response (core/cluster_time/time_keeper.h). Call on the shard's thread, in a poll.
#pragma once

#include "core/state/shard_state.h"

namespace starling {

struct TimePeer {
  Endpoint at;
  bool fleet = false;  // it is reached with EngineOptions::fleet_label
};

// The TimeNonce::ballot of a request that belongs to no vote.
inline constexpr std::uint8_t no_ballot = UINT8_MAX;
// The same of a request for TimeVoters, so that no voter's nonce proves a list.
inline constexpr std::uint8_t voters_ballot = no_ballot - 1;

TimeNonce time_nonce(const ShardState& shard, Instant now, std::uint8_t ballot = no_ballot);
// Returns the time at which this node made `nonce`, or nullopt if it did not.
std::optional<Instant> issued_at(const ShardState& shard, const TimeNonce& nonce);

// Sets the cluster time and the fields that describe the node, and sends the message. Those that
// only the TimeKeeper knows may be left at their defaults if the message is no ballot.
void send_time(ShardState& shard, Instant now, const TimePeer& to, TimeMessage message);

}  // namespace starling
