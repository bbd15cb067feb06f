// UringStreams: TCP by operations of a ring.
//
// What becomes of a stream is decided in io/stream_rows.h; here are the operations. A row has at
// most one read, one write and one connect under way. A read takes a buffer of the ring's group
// only when bytes arrive, and the next read is prepared only after the shard has taken them: that
// is the back-pressure. A write carries MSG_DONTWAIT, so the kernel touches the shard's bytes only
// inside a submission; when the peer is slow, the row waits for the socket to be writable and
// submits the rest. A row whose stream has gone is kept until its last operation has completed, so
// that a late completion cannot reach the row's next stream.
//
// Owned by UringTransport; the shard's thread calls it; submit() is not called during deliver().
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
  static constexpr std::uint16_t buffer_group = 1;
  static constexpr std::size_t chunk_bytes = 65'536;
  static constexpr std::size_t chunks = 16;

  static std::expected<std::unique_ptr<UringStreams>, std::string> create(
      const TransportOptions& options, Ring& ring, int listener, TransportCounters& counters);

  // As StreamTransport says. The caller submits the ring afterwards, and takes its completions
  // before deliver().
  void submit(std::span<const StreamOp> ops);
  std::size_t deliver(StreamTransport::Sink& sink);

  // Prepares accepts for the rows that are free.
  void arm_accepts();
  void on_completion(RingTag tag, int result, unsigned flags);
  // True once after a completion prepared a write: its bytes belong to the shard and may not wait.
  bool take_urgent() { return std::exchange(urgent_, false); }

  // True when deliver() has something to say at once.
  bool due() const { return rows_.due(); }
  // When deliver() must be called even if nothing completes.
  Instant next_due() const { return std::min(rows_.next_due(), accept_pause_.until()); }

 private:
  // The ring's part of a row.
  struct Link {
    File socket;
    SocketAddress address;  // the kernel reads it when the connect is submitted
    bool connecting = false;
    bool reading = false;
    bool writing = false;            // a write or the wait for room
    bool waiting_for_space = false;  // which of the two
    bool has_chunk = false;
    std::size_t chunk = 0;  // the buffer that holds the row's chunk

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
  void let_go(std::size_t row);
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
  std::vector<Link> links_;           // of each row
  std::size_t chunks_held_ = 0;       // buffers that wait for the shard
  std::vector<std::size_t> starved_;  // rows whose read found no buffer
  std::array<Accept, accepts> accepts_;
  std::size_t accepts_under_way_ = 0;
  AcceptPause accept_pause_;
  bool urgent_ = false;
};

}  // namespace starling::io
