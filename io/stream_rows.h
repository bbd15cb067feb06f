// StreamRows: the sans-I/O state machine for a transport's TCP streams. It is a table with one row
// per stream.
//
// A stream closes in several steps, for three reasons:
//
// - The peer can end its side while this node is still writing.
// - Closing a socket with unread input makes the kernel send a reset, which can destroy bytes that
//   the peer has not read. A closed stream therefore lingers: its socket stays open until the
//   peer's FIN or a deadline.
// - The kernel can still be using a socket after the shard has closed the stream.
//
// A row passes through these phases in order. It may skip any except `gone` and `free`:
//
//   connecting -> open -> detached -> gone -> free
//
// The inputs are the shard's operations and the results of socket calls. The outputs are events for
// the shard and tasks for the transport. This class makes no system calls and reads no clock.
//
// Owned by a stream transport and used only by its shard's thread. Does not allocate after
// construction. Every `row` argument must be less than size().
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "io/stream_ids.h"
#include "io/transport.h"

namespace starling::io {

class StreamRows {
 public:
  // The limits from TransportOptions.
  struct Limits {
    std::size_t streams_max = 0;     // maximum outbound streams; also the maximum accepted streams
    Duration linger_max{};           // maximum wait for the peer's FIN after the local FIN
    std::size_t long_lived_max = 0;  // maximum long-lived streams, in addition to streams_max
  };
  // The state of a row.
  enum class Phase : std::uint8_t {
    free,        // unused
    connecting,  // an outbound connect is in progress
    open,        // both directions are open
    detached,    // closed by the shard: the local FIN is sent, and input is discarded
    gone,        // ended, but the transport has not closed the socket yet
  };
  // One row. The transport can read it through operator[].
  struct Stream {
    Phase phase = Phase::free;
    bool dialled = false;      // outbound, not accepted
    bool long_lived = false;   // counts against long_lived_max instead of streams_max
    bool announced = false;    // the `connected` or `accepted` event was delivered
    bool writing = false;      // a write awaits its `written` event
    bool peer_ended = false;   // the peer's FIN was received
    int error_number = 0;      // errno value for the `failed` event, or 0
    std::uint32_t serial = 0;  // incremented each time the row is freed
    StreamId id{};
    Endpoint peer;
    Bytes unwritten;         // rest of the pending write; owned by the shard
    Bytes chunk;             // input not yet delivered; owned by the transport
    Instant linger_until{};  // deadline in the detached phase
  };
  // A socket operation that the transport must perform for `row`.
  struct Task {
    enum class Kind : std::uint8_t {
      connect,  // connect to `peer`, then call connected() or failed()
      write,    // write `unwritten`, then call wrote() or failed()
      read,     // `chunk` was consumed: read more, then call received(), peer_ended() or failed()
      end_output,    // half-close the socket
      keep_alive,    // enable TCP keepalive
      close_socket,  // close the socket, then call free()
    };
    Kind kind;
    std::size_t row;
  };

  // Allocates 4 * streams_max + long_lived_max rows. That total must be from 1 to 65536.
  explicit StreamRows(const Limits& limits);

  // Applies an operation from the shard; see StreamTransport::submit(). An operation on a stream
  // that has already ended is ignored.
  void submit(const StreamOp& op, Instant now);

  // Registers a connection accepted from `peer` and returns its row. Returns nullopt if the limit
  // is reached or no row is free; the caller must then close the socket.
  std::optional<std::size_t> accepted(const Endpoint& peer);
  // The next five functions report the result of a socket call. They ignore a `gone` row.
  //
  // Reports that the connect succeeded.
  void connected(std::size_t row);
  // Reports that the kernel accepted the first `bytes` bytes of `unwritten`.
  void wrote(std::size_t row, std::size_t bytes);
  // Reports input. `chunk` must stay valid until it is delivered or the row gets a `read` or
  // `close_socket` task. A row holds one chunk at a time.
  void received(std::size_t row, Bytes chunk);
  // Reports the end of input (the peer's FIN).
  void peer_ended(std::size_t row);
  // Reports a socket error as an errno value. Only the first error of a stream is kept.
  void failed(std::size_t row, int error_number);

  // Returns the oldest pending task, or nullopt if there is none. Call it until it returns nullopt
  // after each submit() and deliver().
  std::optional<Task> next_task();
  // Makes a `gone` row reusable. Call it after closing the row's socket.
  void free(std::size_t row);

  // Delivers the pending events of all streams to `sink` and ends the streams whose linger deadline
  // has passed. Returns the number of events delivered.
  std::size_t deliver(Instant now, StreamTransport::Sink& sink);
  // Delivers the pending events of one row and returns their number. A transport calls it when it
  // must reuse the buffer of `chunk` before the next deliver().
  std::size_t report(std::size_t row, Instant now, StreamTransport::Sink& sink);
  // Returns true if deliver() may have events now.
  bool due() const { return !due_.empty() || !refused_.empty(); }
  // Returns true if no event is pending and no stream lingers, so deliver() can be skipped.
  bool idle() const { return !due() && detached_ == 0 && recheck_at_ == Instant::max(); }
  // Returns the earliest deadline, when deliver() must be called, or Instant::max() if none.
  Instant next_due() const;

  // Returns the state of `row`. The reference is valid as long as this object.
  const Stream& operator[](std::size_t row) const { return streams_[row]; }
  // Returns the number of rows, free ones included.
  std::size_t size() const { return streams_.size(); }
  // Returns how many more connections may be accepted now.
  std::size_t space() const { return limits_.streams_max - accepted_; }

 private:
  void dial(const StreamOp& op);
  void write(std::size_t row, Bytes bytes);
  void close(std::size_t row, Instant now);
  void keep(std::size_t row);
  void detach(std::size_t row, Instant now);
  void retire(std::size_t row);
  std::size_t oldest_detached() const;
  std::optional<std::size_t> free_row() const;
  // Returns the counter that `stream` is charged to: long-lived, outbound or accepted.
  std::size_t& count_of(const Stream& stream);
  void make_due(std::size_t row);
  std::size_t end(std::size_t row, StreamEvent::Kind kind, StreamTransport::Sink& sink);
  void expire(Instant now);

  Limits limits_;
  std::vector<Stream> streams_;
  StreamIds ids_;
  std::vector<bool> in_due_;  // whether the row is in due_; not reset when the row is freed
  std::vector<std::size_t> due_, delivering_;
  std::vector<StreamOp> refused_;  // connects rejected at the limit, not yet reported as failed
  std::vector<Task> tasks_;
  std::size_t tasks_taken_ = 0;
  std::size_t dialled_ = 0;
  std::size_t accepted_ = 0;
  std::size_t long_lived_count_ = 0;
  std::size_t detached_ = 0;
  Instant recheck_at_ = Instant::max();  // of the streams whose `closed` the sink has delayed
};

}  // namespace starling::io
