// The layout of the sequence numbers in this node's pings.
//
// The top 8 bits identify the shard that waits for the ack. The next two bits mark the pings of
// quorum probes and heartbeats, which define the remaining bits themselves. All other pings use a
// counter (ShardState::next_sequence).
#pragma once

#include <cstdint>

namespace starling {

inline constexpr std::uint32_t quorum_sequence_bit = 1u << 23;
inline constexpr std::uint32_t heartbeat_sequence_bit = 1u << 22;

}  // namespace starling
