// Updates the node's network coordinate from probe round trips (Vivaldi: Dabek et al. 2004).
//
// See protocol/serf section 14. A node has one coordinate, shared by all its shards and hosted
// members. Only shard 0 updates it. The other shards send their measurements to shard 0, which
// sends the resulting coordinate back. Every shard includes that coordinate in its acks.
#pragma once

#include "core/api/commands.h"
#include "core/node/shard_state.h"

namespace starling {

// The result of one probe of member `name`. `payload` is the ack's payload, which is empty if the
// peer has coordinates disabled.
struct ProbeMeasurement {
  std::string_view name;
  Bytes payload;
  Duration round_trip{};
};

// Called once at start, on every shard.
void start_coordinates(ShardState& shard);
// Returns the payload for this node's acks, or an empty span if coordinates are disabled.
Bytes own_coordinate_payload(const ShardState& shard);

// Records a probe that its target acknowledged directly and before the timeout.
void record_measurement(ShardState& shard, Instant now, const ProbeMeasurement& measurement);
// Removes a member's cached coordinate. Called when Serf reaps the member.
void forget_coordinate(ShardState& shard, std::string_view name);

void handle_coordinate_request(ShardState& shard, Instant now, std::uint64_t request_id,
                               const commands::Coordinate& command);

// Applies another shard's measurement. Runs on shard 0.
void apply_measurement(ShardState& shard, Instant now, const shard_messages::Measured& message);
// Stores the coordinate that shard 0 has sent. Runs on the other shards.
void store_own_coordinate(ShardState& shard, const shard_messages::OwnCoordinate& message);

}  // namespace starling
