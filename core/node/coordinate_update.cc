#include "core/node/coordinate_update.h"

#include <algorithm>

#include "core/node/route.h"

namespace starling {

namespace {

void write_payload(CoordinatePayload& payload, const Coordinate& coordinate) {
  Writer out(payload.buffer);
  encode_ping_payload(coordinate, out);
  CHECK(out.ok());
  payload.bytes = out.size();
}

void measure(ShardState& shard, Instant now, const ProbeMeasurement& measurement) {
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
  CoordinateClient& client = shard.coordinates->client;
  CoordinateCache::Entry& entry = shard.coordinates->cache.touch(hash_name(measurement.name));
  const Coordinate before = client.coordinate();
  client.update(entry.filter, *peer, measurement.round_trip);
  entry.coordinate = *peer;
  ++shard.counters.coordinates_updated;
  shard.counters.coordinate_zero_round_trips += measurement.round_trip == Duration::zero();
  const Duration moved = std::max(distance(before, client.coordinate()), Duration::zero());
  shard.counters.coordinate_moved_nanoseconds += static_cast<std::uint64_t>(moved.count());
  shard.counters.coordinate_resets = client.resets();
  write_payload(shard.coordinate_payload, client.coordinate());
  if (shard.alone()) return;
  post_all(shard, shard_messages::OwnCoordinate{.payload = own_coordinate_payload(shard)});
}

}  // namespace

void start_coordinates(ShardState& shard) {
  if (shard.options.serf.coordinates) write_payload(shard.coordinate_payload, Coordinate{});
}

Bytes own_coordinate_payload(const ShardState& shard) {
  return Bytes(shard.coordinate_payload.buffer).first(shard.coordinate_payload.bytes);
}

void record_measurement(ShardState& shard, Instant now, const ProbeMeasurement& measurement) {
  if (!shard.options.serf.coordinates || measurement.payload.empty()) return;
  if (shard.id == shard_zero) return measure(shard, now, measurement);
  post(shard, shard_zero,
       shard_messages::Measured{.round_trip = measurement.round_trip,
                                .name = measurement.name,
                                .payload = measurement.payload});
}

void forget_coordinate(ShardState& shard, std::string_view name) {
  if (!shard.options.serf.coordinates) return;
  if (shard.id == shard_zero) return shard.coordinates->cache.forget(hash_name(name));
  post(shard, shard_zero, shard_messages::ForgetCoordinate{.name = name});
}

void handle_coordinate_request(ShardState& shard, Instant now, std::uint64_t request_id,
                               const commands::Coordinate& command) {
  events::Done answer{.request_id = request_id};
  CoordinatePayload known;
  if (shard.coordinates) {
    if (shard.hosted.find(command.name) != nullptr) {
      answer.payload = own_coordinate_payload(shard);
    } else if (const auto* entry = shard.coordinates->cache.find(hash_name(command.name))) {
      write_payload(known, entry->coordinate);
      answer.payload = Bytes(known.buffer).first(known.bytes);
    }
  }
  shard.report.answer(now, answer);
}

void apply_measurement(ShardState& shard, Instant now, const shard_messages::Measured& message) {
  if (!shard.coordinates) return;
  measure(shard, now,
          {.name = message.name, .payload = message.payload, .round_trip = message.round_trip});
}

void store_own_coordinate(ShardState& shard, const shard_messages::OwnCoordinate& message) {
  if (message.payload.size() > shard.coordinate_payload.buffer.size()) return;
  std::ranges::copy(message.payload, shard.coordinate_payload.buffer.begin());
  shard.coordinate_payload.bytes = message.payload.size();
}

}  // namespace starling
