#include "io/memory/transport.h"

#include <algorithm>

#include "io/clock.h"

namespace starling::io {

MemoryTransport* Switchboard::find(const Endpoint& endpoint) const {
  const auto found = transport.find({unmapped(endpoint.address), endpoint.port});
  return found == transport.end() ? nullptr : found->second;
}

MemoryTransport::MemoryTransport(const TransportOptions& options,
                                 std::shared_ptr<Switchboard> switchboard)
    : switchboard_(std::move(switchboard)), streams_(options, *switchboard_, *this, counters_) {}

std::expected<std::unique_ptr<MemoryTransport>, std::string> MemoryTransport::create(
    const TransportOptions& options, std::shared_ptr<Switchboard> switchboard) {
  Switchboard& board = *switchboard;
  std::unique_ptr<MemoryTransport> transport(new MemoryTransport(options, std::move(switchboard)));
  auto datagrams = MemoryDatagrams::create(options, board, *transport, transport->counters_);
  if (!datagrams) return std::unexpected(std::move(datagrams.error()));
  transport->datagrams_ = std::move(*datagrams);
  return transport;
}

void MemoryTransport::enter(const Endpoint& bound) {
  bound_ = bound;
  switchboard_->transport[bound] = this;
}

MemoryTransport::~MemoryTransport() {
  const std::lock_guard lock(switchboard_->mutex);
  const auto found = switchboard_->transport.find(bound_);
  // If binding failed, this transport is not in the switchboard.
  if (found != switchboard_->transport.end() && found->second == this)
    switchboard_->transport.erase(found);
  streams_.abandon_all();
}

void MemoryTransport::arrive(const Endpoint& from, Bytes bytes) {
  datagrams_->put(from, bytes);
  notify();
}

void MemoryTransport::wait(Duration at_most) {
  std::unique_lock lock(switchboard_->mutex);
  const auto ready = [&] { return woken_ || datagrams_->waiting() || streams_.due(); };
  if (const Instant due = streams_.next_due(); due != Instant::max()) {
    at_most = std::clamp(due - MonotonicClock::now(), Duration::zero(),
                         std::max(at_most, Duration::zero()));
  }
  // Cap the timeout so that the deadline does not overflow.
  at_most = std::min<Duration>(at_most, std::chrono::hours(1));
  if (at_most > Duration::zero()) changed_.wait_for(lock, at_most, ready);
  woken_ = false;
}

void MemoryTransport::wake() {
  const std::lock_guard lock(switchboard_->mutex);
  woken_ = true;
  notify();
}

}  // namespace starling::io
