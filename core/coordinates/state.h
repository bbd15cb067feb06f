// The private state of core/coordinates on one shard.
#pragma once

#include "core/coordinates/coordinate_cache.h"
#include "core/coordinates/coordinates.h"
#include "core/coordinates/messages.h"

namespace starling {

// The network coordinate of this node and the cached coordinates of peers.
struct Vivaldi {
  Vivaldi(Arena& arena, const EngineOptions& options, HashKey hash_key)
      : client(options.seed ^ 0x636f'6f72'6469'6e61),
        cache(arena, options.coordinates_max(), hash_key) {}

  CoordinateClient client;
  CoordinateCache cache;
};

// This node's coordinate, encoded as an ack payload.
struct CoordinatePayload {
  std::array<std::byte, 160> buffer;
  std::size_t bytes = 0;  // 0 if coordinates are disabled
};

struct CoordinateState {
  explicit CoordinateState(const ComponentSetup& setup);

  ShardState& shard;

  std::optional<Vivaldi> vivaldi;  // shard 0 only; empty if coordinates are disabled
  CoordinatePayload payload;
};

// Applies another shard's measurement. Runs on shard 0.
void apply_measurement(CoordinateState& coordinates, Instant now,
                       const coordinate_messages::Measured& message);
// Stores the coordinate that shard 0 has sent. Runs on the other shards.
void store_own_coordinate(CoordinateState& coordinates,
                          const coordinate_messages::OwnCoordinate& message);

}  // namespace starling
