// Updates the node's network coordinate from probe round trips (Vivaldi: Dabek et al. 2004).
//
// See protocol/serf section 14. A node has one coordinate, shared by all its shards and hosted
// members. Only shard 0 updates it. The other shards send their measurements to shard 0, which
// sends the resulting coordinate back. Every shard includes that coordinate in its acks.
//
// This is the only header that other directories use; see state/component.h.
#pragma once

#include "core/api/commands.h"
#include "core/state/component.h"

namespace starling {

struct CoordinateState;

ComponentNeeds coordinates_needs(const EngineOptions& options);
Component<CoordinateState> make_coordinates(const ComponentSetup& setup);
void on_shard_message(CoordinateState& coordinates, Instant now, ShardId from, Bytes record);

// The result of one probe of member `name`. `payload` is the ack's payload, which is empty if the
// peer has coordinates disabled.
struct ProbeMeasurement {
  std::string_view name;
  Bytes payload;
  Duration round_trip{};
};

// Called once at start, on every shard.
void start_coordinates(CoordinateState& coordinates);
// Returns the payload for this node's acks, or an empty span if coordinates are disabled.
Bytes own_coordinate_payload(const CoordinateState& coordinates);

// Records a probe that its target acknowledged directly and before the timeout.
void record_measurement(CoordinateState& coordinates, Instant now,
                        const ProbeMeasurement& measurement);
// Removes a member's cached coordinate. Called when Serf reaps the member.
void forget_coordinate(CoordinateState& coordinates, std::string_view name);

void handle_coordinate_request(CoordinateState& coordinates, Instant now, std::uint64_t request_id,
                               const commands::Coordinate& command);

}  // namespace starling
