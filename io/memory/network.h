// MemoryNetwork: an in-process network whose transports behave like socket transports.
//
// Used by examples, tests and `starling swarm`. Datagrams pass through bounded queues and streams
// through bounded pipes. The network adds no delay, and loses a datagram only if the receiver's
// queue is full. Each transport is used by its own shard's thread and may outlive this object.
#pragma once

#include <expected>
#include <memory>
#include <string>

#include "io/transport.h"
#include "io/transport_options.h"

namespace starling::io {

struct Switchboard;

class MemoryNetwork {
 public:
  // Creates an empty network, isolated from all others.
  MemoryNetwork();

  // Opens a transport at `options.bind`; the caller owns it. Port 0 selects a free port from 32768
  // to 65535. Returns an error if the address is in use or memory cannot be mapped. Thread-safe.
  std::expected<std::unique_ptr<Transport>, std::string> open(const TransportOptions& options);

 private:
  std::shared_ptr<Switchboard> switchboard_;
  // The next port to try when port 0 is requested. It advances cyclically, so that a released port
  // is not reused immediately.
  std::uint16_t next_port_;
};

}  // namespace starling::io
