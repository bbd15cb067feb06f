#include "sim/scenarios/matrix/traffic.h"

#include <algorithm>

namespace starling::sim::matrix {

Traffic::Traffic(std::size_t nodes)
    : cipher_(Keyring{}),
      workspace_(EnvelopeDecoder::workspace_bytes({})),
      decoder_({}, workspace_),
      parts_(EnvelopeLimits{}.parts_max) {
  all_.counts.resize(2 * nodes);
  probes_.counts.resize(2 * nodes);
}

void Traffic::add(Instant now, NodeId node, Direction direction, Bytes datagram) {
  sent_ += direction == Direction::sent;
  const std::size_t counter = 2 * index_of(node) + static_cast<std::size_t>(direction);
  all_.add(now, counter);
  if (is_probe(datagram)) probes_.add(now, counter);
}

void Traffic::Window::add(Instant now, std::size_t counter) {
  while (!datagrams.empty() && datagrams.front().first + std::chrono::seconds(1) <= now) {
    --counts[datagrams.front().second];
    datagrams.pop_front();
  }
  datagrams.emplace_back(now, counter);
  peak = std::max(peak, ++counts[counter]);
}

bool Traffic::is_probe(Bytes datagram) {
  decoder_.reset();
  const std::size_t parts = decoder_.decode_envelope(datagram, {}, cipher_, parts_).parts;
  return std::ranges::any_of(std::span(parts_).first(parts), [](Bytes part) {
    const auto type = static_cast<MessageType>(part[0]);
    return type == MessageType::ping || type == MessageType::indirect_ping ||
           type == MessageType::ack || type == MessageType::nack;
  });
}

}  // namespace starling::sim::matrix
