// MemoryTransport: one node's transport in a MemoryNetwork. It behaves like a socket transport but
// uses no sockets. Open one with MemoryNetwork::open(). io/transport.h documents the overrides.
#pragma once

#include <condition_variable>

#include "io/memory/datagrams.h"
#include "io/memory/streams.h"

namespace starling::io {

class MemoryTransport final : public Transport {
 public:
  // Creates a transport that is not bound until enter() is called. Returns an error if its buffers
  // cannot be mapped. Any thread may call this function.
  static std::expected<std::unique_ptr<MemoryTransport>, std::string> create(
      const TransportOptions& options, std::shared_ptr<Switchboard> switchboard);
  // Releases the address and aborts all streams. Takes the switchboard's mutex.
  ~MemoryTransport() override;

  DatagramTransport& datagrams() override { return *datagrams_; }
  StreamTransport& streams() override { return streams_; }
  void wait(Duration at_most) override;
  void wake() override;
  Endpoint bound() const override { return bound_; }
  std::string_view name() const override { return "memory"; }
  const TransportCounters& counters() const override { return counters_; }

  // Binds the transport to `bound`, which must be free and in unmapped() form. Call it once, with
  // the switchboard's mutex held.
  void enter(const Endpoint& bound);
  // The network's other transports call the next three functions from their own threads, with the
  // switchboard's mutex held.
  //
  // Returns the stream half as its concrete type.
  MemoryStreams& memory_streams() { return streams_; }
  // Queues a copy of a datagram from `from` and calls notify().
  void arrive(const Endpoint& from, Bytes bytes);
  // Makes a blocked wait() check for work.
  void notify() { changed_.notify_one(); }

 private:
  MemoryTransport(const TransportOptions& options, std::shared_ptr<Switchboard> switchboard);

  std::shared_ptr<Switchboard> switchboard_;
  Endpoint bound_;
  TransportCounters counters_;
  std::unique_ptr<MemoryDatagrams> datagrams_;
  MemoryStreams streams_;
  std::condition_variable changed_;
  bool woken_ = false;
};

}  // namespace starling::io
