#include "core/coordinates/coordinates.h"

#include <algorithm>

#include "core/coordinates/state.h"
#include "core/state/route.h"

namespace starling {

namespace {

void write_payload(CoordinatePayload& payload, const Coordinate& coordinate) {
  Writer out(payload.buffer);
  encode_ping_payload(coordinate, out);
  CHECK(out.ok());
  payload.bytes = out.size();
}

void measure(CoordinateState& coordinates, Instant now, const ProbeMeasurement& measurement) {
  ShardState& shard = coordinates.shard;
  const Decoded<Coordinate> peer = decode_ping_payload(measurement.payload);
  if (!peer) {
    ++shard.counters.coordinates_rejected;
    shard.report.trace(now, TraceKind::message_dropped,
                       {.name = measurement.name, .error = peer.error()}, shard.counters);
    return;
  }
  if (CoordinateClient::validate(*peer, measurement.round_trip) != CoordinateError::none) {
    ++shard.counters.coordinates_rejected;
    return;
  }
  CoordinateClient& client = coordinates.vivaldi->client;
  CoordinateCache::Entry& entry = coordinates.vivaldi->cache.touch(hash_name(measurement.name));
  const Coordinate before = client.coordinate();
  client.update(entry.filter, *peer, measurement.round_trip);
  entry.coordinate = *peer;
  ++shard.counters.coordinates_updated;
  shard.counters.coordinate_zero_round_trips += measurement.round_trip == Duration::zero();
  const Duration moved = std::max(distance(before, client.coordinate()), Duration::zero());
  shard.counters.coordinate_moved_nanoseconds += static_cast<std::uint64_t>(moved.count());
  shard.counters.coordinate_resets = client.resets();
  write_payload(coordinates.payload, client.coordinate());
  if (shard.alone()) return;
  post_all(shard,
           coordinate_messages::OwnCoordinate{.payload = own_coordinate_payload(coordinates)});
}

}  // namespace

void start_coordinates(CoordinateState& coordinates) {
  if (coordinates.shard.options.serf.coordinates) write_payload(coordinates.payload, Coordinate{});
}

Bytes own_coordinate_payload(const CoordinateState& coordinates) {
  return Bytes(coordinates.payload.buffer).first(coordinates.payload.bytes);
}

void record_measurement(CoordinateState& coordinates, Instant now,
                        const ProbeMeasurement& measurement) {
  ShardState& shard = coordinates.shard;
  if (!shard.options.serf.coordinates || measurement.payload.empty()) return;
  if (shard.id == shard_zero) return measure(coordinates, now, measurement);
  post(shard, shard_zero,
       coordinate_messages::Measured{.round_trip = measurement.round_trip,
                                     .name = measurement.name,
                                     .payload = measurement.payload});
}

void forget_coordinate(CoordinateState& coordinates, std::string_view name) {
  ShardState& shard = coordinates.shard;
  if (!shard.options.serf.coordinates) return;
  if (shard.id == shard_zero) return coordinates.vivaldi->cache.forget(hash_name(name));
  post(shard, shard_zero, coordinate_messages::ForgetCoordinate{.name = name});
}

void handle_coordinate_request(CoordinateState& coordinates, Instant now, std::uint64_t request_id,
                               const commands::Coordinate& command) {
  events::Done answer{.request_id = request_id};
  CoordinatePayload known;
  if (coordinates.vivaldi) {
    if (coordinates.shard.hosted.find(command.name) != nullptr) {
      answer.payload = own_coordinate_payload(coordinates);
    } else if (const auto* entry = coordinates.vivaldi->cache.find(hash_name(command.name))) {
      write_payload(known, entry->coordinate);
      answer.payload = Bytes(known.buffer).first(known.bytes);
    }
  }
  coordinates.shard.report.answer(now, answer);
}

void apply_measurement(CoordinateState& coordinates, Instant now,
                       const coordinate_messages::Measured& message) {
  if (!coordinates.vivaldi) return;
  measure(coordinates, now,
          {.name = message.name, .payload = message.payload, .round_trip = message.round_trip});
}

void store_own_coordinate(CoordinateState& coordinates,
                          const coordinate_messages::OwnCoordinate& message) {
  if (message.payload.size() > coordinates.payload.buffer.size()) return;
  std::ranges::copy(message.payload, coordinates.payload.buffer.begin());
  coordinates.payload.bytes = message.payload.size();
}

namespace {

struct CoordinateMessageVisitor {
  CoordinateState& coordinates;
  Instant now;
  ShardId from;

  void operator()(const coordinate_messages::Measured& incoming) {
    apply_measurement(coordinates, now, incoming);
  }
  void operator()(const coordinate_messages::OwnCoordinate& incoming) {
    store_own_coordinate(coordinates, incoming);
  }
  void operator()(const coordinate_messages::ForgetCoordinate& incoming) {
    forget_coordinate(coordinates, incoming.name);
  }
};

}  // namespace

CoordinateState::CoordinateState(const ComponentSetup& setup) : shard(setup.shard) {
  if (shard.options.serf.coordinates && shard.id == shard_zero) {
    vivaldi.emplace(setup.arena, shard.options, coordinate_hash_key(setup.given));
  }
}

ComponentNeeds coordinates_needs(const EngineOptions& options) {
  Footprint need;
  if (options.serf.coordinates) need.add(CoordinateCache::footprint(options.coordinates_max()));
  return {.arena_bytes = need.total()};
}

Component<CoordinateState> make_coordinates(const ComponentSetup& setup) {
  return own_component(std::make_unique<CoordinateState>(setup));
}

void on_shard_message(CoordinateState& coordinates, Instant now, ShardId from, Bytes record) {
  std::visit(CoordinateMessageVisitor{coordinates, now, from},
             coordinate_messages::Codec::read(record));
}

}  // namespace starling
