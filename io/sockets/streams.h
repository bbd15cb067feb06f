// SocketStreams: TCP by non-blocking sockets whose readiness comes from a Poller.
//
// What becomes of a stream is decided in io/stream_rows.h; here are the system calls.
//
// Owned by SocketTransport; the shard's thread calls it; submit() is not called during deliver().
#pragma once

#include <expected>
#include <string>
#include <vector>

#include "io/accept_pause.h"
#include "io/bind.h"
#include "io/mapped_memory.h"
#include "io/sockets/poller.h"
#include "io/stream_rows.h"
#include "io/transport.h"

namespace starling::io {

class SocketStreams {
 public:
  static constexpr std::size_t chunk_bytes = 65'536;

  static std::expected<std::unique_ptr<SocketStreams>, std::string> create(
      const TransportOptions& options, File listener, Poller& poller, TransportCounters& counters);

  // As StreamTransport says; `ready` is what the poller has seen of the listener and the streams.
  void submit(std::span<const StreamOp> ops);
  std::size_t deliver(std::span<const epoll_event> ready, StreamTransport::Sink& sink);

  // True when deliver() has something to say at once.
  bool due() const { return rows_.due(); }
  // When deliver() must be called even if nothing is ready.
  Instant next_due() const { return std::min(rows_.next_due(), accept_pause_.until()); }

 private:
  SocketStreams(const TransportOptions& options, File listener, Poller& poller,
                TransportCounters& counters, MappedMemory chunk);

  void carry_out_tasks();
  void connect(std::size_t row);
  // False when the socket is full.
  bool write(std::size_t row);

  std::size_t on_ready(PollTag tag, std::uint32_t events, Instant now, StreamTransport::Sink& sink);
  void accept_peers(Instant now);
  void finish_connect(std::size_t row);
  std::size_t read(std::size_t row, Instant now, StreamTransport::Sink& sink);
  void discard(std::size_t row);

  PollTag tag(std::size_t row) const;
  void watch(std::size_t row);
  void watch_listener();

  File listener_;
  Zone zone_;
  Poller* poller_;
  TransportCounters* counters_;
  MappedMemory chunk_;
  StreamRows rows_;
  std::vector<File> sockets_;  // of each row
  AcceptPause accept_pause_;
  bool accepting_ = true;  // the poller watches the listener
};

}  // namespace starling::io
