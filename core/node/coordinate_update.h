// Network coordinates in a shard: what acks carry, what probes measure, what the owner asks.
//
// protocol/serf section 14. A node has one coordinate, whatever shards and hosted members it has:
// they stand at the same place. It is moved on shard 0 only. The other shards mail it what
// their probes measure, and it mails them the coordinate that results, which all give with their
// acks.
#pragma once

#include "core/api/commands.h"
#include "core/node/shard_state.h"

namespace starling {

// What one probe of `name` found out. `payload` is the ack's: nothing from peers without
// coordinates.
struct ProbeMeasurement {
  std::string_view name;
  Bytes payload;
  Duration round_trip{};
};

// Called once at start, on every shard.
void start_coordinates(ShardState& shard);
// The payload of our acks; empty where coordinates are off.
Bytes own_coordinate_payload(const ShardState& shard);

// A probe was acknowledged by its target itself, in time.
void take_measurement(ShardState& shard, Instant now, const ProbeMeasurement& measurement);
// Serf forgets this member: so do we.
void forget_coordinate(ShardState& shard, std::string_view name);

void answer_coordinate(ShardState& shard, Instant now, std::uint64_t request_id,
                       const commands::Coordinate& command);

// On shard 0: what another shard has measured.
void apply_measurement(ShardState& shard, Instant now, const shard_messages::Measured& mail);
// On the others: where we are now.
void take_own_coordinate(ShardState& shard, const shard_messages::OwnCoordinate& mail);

}  // namespace starling
