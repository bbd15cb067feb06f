// The messages of core/coordinates between the shards of a node.
#pragma once

#include "core/state/shard_queues.h"

namespace starling {

namespace coordinate_messages {

// The round trip time of a probe. `payload` is the ack's payload.
struct Measured {
  Duration round_trip{};
  std::string_view name;
  Bytes payload;
  static constexpr auto views = std::tuple(&Measured::name, &Measured::payload);
  static constexpr bool low_priority = true;
};

// This node's coordinate, encoded as an ack payload.
struct OwnCoordinate {
  Bytes payload;
  static constexpr auto views = std::tuple(&OwnCoordinate::payload);
  static constexpr bool low_priority = true;
};

// Serf has reaped a member, so its cached coordinate can be removed.
struct ForgetCoordinate {
  std::string_view name;
  static constexpr auto views = std::tuple(&ForgetCoordinate::name);
  static constexpr bool low_priority = true;
};

using Any = std::variant<Measured, OwnCoordinate, ForgetCoordinate>;
using Codec = ChannelRecords<Channel::coordinates, Any>;
Codec records_of(const auto& message);

}  // namespace coordinate_messages

}  // namespace starling
