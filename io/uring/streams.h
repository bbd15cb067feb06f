// UringStreams: performs the TCP operations of StreamRows (io/stream_rows.h) with io_uring.
//
// - A row has at most one read, one write and one connect in flight.
// - A read takes a provided buffer only when bytes arrive. The next read is prepared only after the
//   shard has consumed them, which provides backpressure.
// - A write uses MSG_DONTWAIT, so the kernel reads the shard's bytes only during a submission. If
//   the peer is slow, the row waits until the socket is writable and then submits the rest.
// - The row of an ended stream is kept until its last operation completes, so that a late
//   completion cannot affect the row's next stream.
//
// Owned by UringTransport and used only by the shard's thread. Do not call submit() during
// deliver().
#pragma once

#include <array>
#include <expected>
#include <string>
#include <vector>

#include "io/accept_pause.h"
#include "io/bind.h"
#include "io/stream_rows.h"
#include "io/transport.h"
#include "io/uring/buffer_ring.h"

namespace starling::io {

class UringStreams {
 public:
  static constexpr std::uint16_t buffer_group = 1;    // id of the read buffer group
  static constexpr std::size_t chunk_bytes = 65'536;  // size of one read buffer
  static constexpr std::size_t chunks = 16;           // read buffers shared by all streams

  // Allocates the read buffers. `listener` is the listening socket, or -1 to accept no streams. It
  // is not owned, nor are `ring` and `counters`. Returns an error if the buffers cannot be mapped
  // or registered.
  static std::expected<std::unique_ptr<UringStreams>, std::string> create(
      const TransportOptions& options, Ring& ring, int listener, TransportCounters& counters);

  // These implement StreamTransport. The caller submits the ring after submit(), and processes the
  // ring's completions before deliver().
  void submit(std::span<const StreamOp> ops);
  std::size_t deliver(StreamTransport::Sink& sink);

  // Prepares up to four accepts, as far as the stream limit allows. Does nothing while accepts are
  // paused for lack of resources (accept_pause.h).
  void arm_accepts();
  // Handles a completion of the kind `accept`, `connect`, `read`, `write` or `writable`.
  void on_completion(RingTag tag, int result, unsigned flags);
  // Returns true if a completion has prepared a write since the last call. The caller must then
  // submit the ring before it calls the shard, because the shard may free the bytes of that write.
  bool take_urgent() { return std::exchange(urgent_, false); }

  // Returns true if deliver() may have events now.
  bool due() const { return rows_.due(); }
  // Returns when deliver() must be called even without a completion, or Instant::max() for never.
  Instant next_due() const { return std::min(rows_.next_due(), accept_pause_.until()); }

 private:
  // The io_uring state of a row.
  struct Link {
    File socket;
    SocketAddress address;  // the kernel reads it when the connect is submitted
    bool connecting = false;
    bool reading = false;
    bool writing = false;            // a write or a poll for POLLOUT is in flight
    bool waiting_for_space = false;  // the operation in flight is the poll
    bool has_chunk = false;
    std::size_t chunk = 0;  // index of the buffer that holds the row's chunk

    bool idle() const { return !connecting && !reading && !writing; }
  };
  struct Accept {
    bool under_way = false;
    SocketAddress address;
  };
  static constexpr std::size_t accepts = 4;

  UringStreams(const TransportOptions& options, Ring& ring, int listener, BufferRing buffers,
               TransportCounters& counters);

  void carry_out_tasks();
  void connect(std::size_t row);
  void prepare_read(std::size_t row);
  void prepare_write(std::size_t row);
  void close_socket(std::size_t row);
  void free_if_idle(std::size_t row);
  void cancel(RingTag target);
  void give_chunk_back(std::size_t row);
  void feed_starved();

  void on_accept(std::size_t which, int result);
  void on_connect(std::size_t row, int result);
  void on_read(std::size_t row, int result, unsigned flags);
  void on_write(std::size_t row, int result);
  void on_writable(std::size_t row);
  RingTag tag(RingTag::Kind kind, std::size_t row) const;

  Ring* ring_;
  int listener_;
  Zone zone_;
  BufferRing buffers_;
  TransportCounters* counters_;
  StreamRows rows_;
  std::vector<Link> links_;           // indexed by row
  std::size_t chunks_held_ = 0;       // buffers whose input is not yet delivered
  std::vector<std::size_t> starved_;  // rows whose read found no buffer
  std::array<Accept, accepts> accepts_;
  std::size_t accepts_under_way_ = 0;
  AcceptPause accept_pause_;
  bool urgent_ = false;
};

}  // namespace starling::io
