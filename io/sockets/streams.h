// SocketStreams: performs the TCP operations of StreamRows (io/stream_rows.h) with non-blocking
// sockets and a Poller.
//
// Owned by SocketTransport and used only by the shard's thread. Do not call submit() during
// deliver().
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
  // Maximum size of one `readable` event.
  static constexpr std::size_t chunk_bytes = 65'536;

  // Takes ownership of `listener`; if it is not open, no streams are accepted. `poller` and
  // `counters` must outlive the result. Returns an error if the read buffer cannot be mapped.
  static std::expected<std::unique_ptr<SocketStreams>, std::string> create(
      const TransportOptions& options, File listener, Poller& poller, TransportCounters& counters);

  // These implement StreamTransport. `ready` holds the epoll events of the listener and the
  // streams.
  void submit(std::span<const StreamOp> ops);
  std::size_t deliver(std::span<const epoll_event> ready, StreamTransport::Sink& sink);

  // Returns true if deliver() may have events now.
  bool due() const { return rows_.due(); }
  // Returns when deliver() must be called even without an epoll event, or Instant::max() for never.
  Instant next_due() const { return std::min(rows_.next_due(), accept_pause_.until()); }

 private:
  SocketStreams(const TransportOptions& options, File listener, Poller& poller,
                TransportCounters& counters, MappedMemory chunk);

  void carry_out_tasks();
  void connect(std::size_t row);
  // Returns false if the socket's send buffer is full.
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
  std::vector<File> sockets_;  // indexed by row
  AcceptPause accept_pause_;
  bool accepting_ = true;  // the listener is registered for EPOLLIN
};

}  // namespace starling::io
