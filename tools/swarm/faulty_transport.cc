#include "tools/swarm/faulty_transport.h"

#include <cerrno>

#include "tools/swarm/population.h"

namespace starling::agent::swarm {

bool NetworkFaults::between(std::uint32_t engine, const Endpoint& other) const {
  const std::uint32_t side = side_.load(std::memory_order_relaxed);
  if (side == 0) return false;
  const std::optional<std::uint32_t> there = engine_at(other);
  return there && (engine < side) != (*there < side);
}

FaultyTransport::FaultyTransport(std::unique_ptr<io::Transport> inner, const NetworkFaults& faults,
                                 const Options& options)
    : inner_(std::move(inner)),
      datagrams_(inner_->datagrams(), faults, options),
      streams_(inner_->streams(), faults, options.engine) {}

void FaultyTransport::Datagrams::send(std::span<const TxPacket> filled) {
  if (!faults->active()) return inner->send(filled);
  const double loss = faults->loss();
  for (TxPacket packet : filled) {
    const bool gone = packet.bytes > 0 && (faults->between(engine, packet.to) || rng.chance(loss));
    if (gone) {
      packet.bytes = 0;  // returns the buffer without sending it
      ++lost;
    }
    inner->send(std::span(&packet, 1));
  }
}

void FaultyTransport::Streams::submit(std::span<const StreamOp> ops) {
  if (!faults->active() && refused.empty()) return inner->submit(ops);
  for (const StreamOp& op : ops) {
    const auto same = [&](const StreamEvent& event) { return event.stream == op.stream; };
    if (std::erase_if(refused, same) > 0) continue;  // closed before the failure was delivered
    if (op.kind == StreamOp::Kind::connect && faults->between(engine, op.to)) {
      refused.push_back({.kind = StreamEvent::Kind::failed,
                         .stream = op.stream,
                         .peer = op.to,
                         .bytes = {},
                         .error_number = ENETUNREACH});
      continue;
    }
    inner->submit(std::span(&op, 1));
  }
}

std::size_t FaultyTransport::Streams::deliver(Sink& sink) {
  // Iterating is safe: operations that the sink creates reach submit() only later.
  const std::size_t count = refused.size();
  for (const StreamEvent& event : refused) sink.on_event(event);
  refused.clear();
  return count + inner->deliver(sink);
}

}  // namespace starling::agent::swarm
