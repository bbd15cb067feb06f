#include "sim/scenarios/fleet/meter.h"

namespace starling::sim {

TrafficMeter::TrafficMeter(World& world, std::function<std::size_t(NodeId)> zone_of_node)
    : zone_of_(std::move(zone_of_node)), sent_(world.options().nodes) {
  world.set_packet_hook([this](NodeId from, const Endpoint& to, Bytes bytes) {
    constexpr std::size_t headers = 28;
    add(from, node_at(to, sent_.size()).value_or(from), bytes.size() + headers);
  });
  world.streams().set_write_hook([this](NodeId from, NodeId to, std::size_t bytes) {
    constexpr std::size_t headers = 52, segment = 1448;
    add(from, to, bytes + (bytes + segment - 1) / segment * headers);
  });
}

void TrafficMeter::add(NodeId from, NodeId to, std::size_t bytes) {
  Sent& counts = sent_[index_of(from)];
  counts.bytes += bytes;
  if (zone_of_(from) != zone_of_(to)) counts.cross_zone_bytes += bytes;
}

}  // namespace starling::sim
