// StreamRows: the lives of a port's streams, without their sockets.
//
// The problem: a stream ends in pieces. A peer may end its side while we still write. `close` right
// after the last byte must not close the socket: unread input would make the kernel answer with a
// reset, which may destroy bytes that the peer has not read yet. And the system may still be busy
// with a socket whose id the shard has forgotten. So each stream has a row, and its life is
//
//   connecting -> open -> half_closed -> detached -> gone -> free
//
// of which it may leave out any but the last two. Nothing here calls the system or reads a clock.
// What the shard wants and what happened to a socket go in; events for the shard and tasks for the
// port come out.
//
// Owned by a port's streams, used by its shard's thread. No allocation after construction.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "io/stream_ids.h"
#include "io/transport.h"

namespace starling::io {

class StreamRows {
 public:
  struct Limits {
    std::size_t streams_max = 0;  // dialled at a time, and the same number again of accepted ones
    Duration linger_max{};        // how long a stream waits for its peer's end after our own
    std::size_t lasting_max = 0;  // besides those, streams that are to last
  };
  enum class Phase : std::uint8_t {
    free,
    connecting,
    open,
    half_closed,  // our end is sent; the shard still hears what comes
    detached,     // closed by the shard; what still comes is dropped
    gone,         // over, but the port has still to let the socket go
  };
  struct Stream {
    Phase phase = Phase::free;
    bool dialled = false;
    bool lasts = false;
    bool announced = false;    // connected or accepted was reported
    bool writing = false;      // a write is not yet reported as written
    bool finishing = false;    // our end follows what is being written
    bool peer_ended = false;   // no bytes will come any more
    int error_number = 0;      // to be reported as failed
    std::uint32_t serial = 0;  // changes with every stream of the row
    StreamId id{};
    Endpoint peer;
    Bytes unwritten;  // the shard's
    Bytes chunk;      // the port's: read and not yet reported
    Instant linger_until{};
  };
  // What is left to the port: system calls on a row's socket.
  struct Task {
    enum class Kind : std::uint8_t {
      connect,  // to `peer`; connected() or failed() says how it went
      write,    // `unwritten`; wrote() or failed()
      read,     // `chunk` was taken, there is room for more: received(), peer_ended() or failed()
      end_output,  // half-close
      keep_alive,  // have the system look after the peer
      let_go,      // close the socket, then free() the row
    };
    Kind kind;
    std::size_t row;
  };

  explicit StreamRows(const Limits& limits);

  // An operation of the shard. One on a stream that has ended meanwhile means nothing.
  void submit(const StreamOp& op, Instant now);

  // What happened to a socket; on a row that is `gone` it changes nothing.
  // nullopt: no row is free, the peer must be let go.
  std::optional<std::size_t> accepted(const Endpoint& peer);
  void connected(std::size_t row);
  void wrote(std::size_t row, std::size_t bytes);
  void received(std::size_t row, Bytes chunk);
  void peer_ended(std::size_t row);
  void failed(std::size_t row, int error_number);

  // The next thing to do, in order. To be asked after each submit() and deliver().
  std::optional<Task> next_task();
  // The port has let the socket of a `gone` row go.
  void free(std::size_t row);

  // Reports what is new of all streams; how many events.
  std::size_t deliver(Instant now, StreamTransport::Sink& sink);
  // The same of one stream, for a port whose `chunk` cannot wait.
  std::size_t report(std::size_t row, Instant now, StreamTransport::Sink& sink);
  // True when deliver() has something to say at once.
  bool due() const { return !due_.empty() || !refused_.empty(); }
  // True when it has nothing to do before something else happens.
  bool idle() const { return !due() && lingering_ == 0; }
  // When it must be called even if nothing happens. Instant::max(): never.
  Instant next_due() const;

  const Stream& operator[](std::size_t row) const { return streams_[row]; }
  std::size_t size() const { return streams_.size(); }
  // How many more peers may be accepted now.
  std::size_t space() const { return limits_.streams_max - accepted_; }

 private:
  void dial(const StreamOp& op);
  void write(std::size_t row, Bytes bytes);
  void close(std::size_t row, Instant now);
  void half_close(std::size_t row, Instant now);
  void keep(std::size_t row);
  void detach(std::size_t row);
  void retire(std::size_t row);
  std::size_t oldest_detached() const;
  std::optional<std::size_t> free_row() const;
  // How many there are of its kind.
  std::size_t& count_of(const Stream& stream);
  void make_due(std::size_t row);
  std::size_t end(std::size_t row, StreamEvent::Kind kind, StreamTransport::Sink& sink);
  std::size_t expire(Instant now, StreamTransport::Sink& sink);

  Limits limits_;
  std::vector<Stream> streams_;
  StreamIds ids_;
  std::vector<bool> in_due_;  // of the row, not of its stream
  std::vector<std::size_t> due_, delivering_;
  std::vector<StreamOp> refused_;  // dials for which there was no row
  std::vector<Task> tasks_;
  std::size_t tasks_taken_ = 0;
  std::size_t dialled_ = 0;
  std::size_t accepted_ = 0;
  std::size_t lasting_ = 0;
  std::size_t detached_ = 0;
  std::size_t lingering_ = 0;  // detached and half-closed: those with a deadline
};

}  // namespace starling::io
