// MemoryStreams: the stream half of a MemoryTransport. A stream is a pair of bounded in-memory
// pipes.
//
// A connect adds the connection to the target's backlog. The target's next deliver() accepts it if
// the target's stream table has a free row. Only the writer's thread copies bytes into a pipe,
// because the writer's shard owns those bytes. A reader that frees space in the pipe therefore
// notifies the writer, which copies more.
//
// Owned by MemoryTransport. The switchboard's mutex guards all shared state. io/transport.h
// documents the overrides.
#pragma once

#include <array>
#include <deque>
#include <memory>
#include <vector>

#include "io/memory/switchboard.h"
#include "io/stream_ids.h"
#include "io/transport.h"
#include "io/transport_options.h"

namespace starling::io {

class MemoryStreams final : public StreamTransport {
 public:
  static constexpr std::size_t chunk_bytes = 65'536;          // maximum size of a `readable` event
  static constexpr std::size_t pipe_bytes = 4 * chunk_bytes;  // buffer size per direction
  static constexpr std::size_t backlog_max = 1'024;  // further connects fail with ETIMEDOUT

  // `switchboard`, `transport` and `counters` must outlive this object.
  MemoryStreams(const TransportOptions& options, Switchboard& switchboard,
                MemoryTransport& transport, TransportCounters& counters);

  void submit(std::span<const StreamOp> ops) override;
  std::size_t deliver(Sink& sink) override;

  // The next three functions require the switchboard's mutex.
  //
  // Returns true if deliver() may have events now.
  bool due() const { return attention_; }
  // Returns the earliest linger deadline, or Instant::max() if there is none.
  Instant next_due() const;
  // Ends all streams as a process exit would. A peer sees a reset if its bytes were still unread or
  // its connection was still in the backlog.
  void abandon_all();

 private:
  // One direction of a connection.
  struct Pipe {
    // A circular buffer of pipe_bytes. It is allocated on the first write and not zeroed, because
    // most connections carry about a hundred bytes in one direction.
    std::unique_ptr<std::byte[]> bytes;
    std::size_t put = 0, taken = 0;
    bool ended = false;
    bool reset = false;
    std::size_t size() const { return put - taken; }
    std::size_t space() const { return pipe_bytes - size(); }
  };
  // Both directions and both ends of a stream. The pipe `to[i]` flows to `side[i]`. Side 0 opened
  // the connection, and side 1 accepts it.
  struct Connection {
    std::array<Pipe, 2> to;
    std::array<MemoryStreams*, 2> side{};  // nullptr if that side closed or has not accepted yet
    Endpoint from;
  };
  enum class Phase : std::uint8_t { free, open, half_closed };
  struct Stream {
    Phase phase = Phase::free;
    bool dialled = false;
    bool long_lived = false;
    bool announced = false;
    bool writing = false;
    bool finishing = false;
    int error_number = 0;
    StreamId id{};
    Endpoint peer;
    std::shared_ptr<Connection> connection;
    std::size_t side = 0;
    Bytes unwritten;
    Instant linger_until{};

    Pipe& incoming() { return connection->to[side]; }
    Pipe& outgoing() { return connection->to[1 - side]; }
  };
  // The events of one row, collected with the mutex held and delivered without it.
  struct RowEvents {
    std::array<StreamEvent, 4> events{};
    std::size_t count = 0;
  };

  void connect(const StreamOp& op);
  void close(std::size_t row);
  void half_close(std::size_t row);
  void keep(std::size_t row);
  // Returns the counter that `stream` is charged to: long-lived, outbound or accepted.
  std::size_t& count_of(const Stream& stream);
  void continue_write(Stream& stream);
  void accept_waiting();
  RowEvents collect_events(std::size_t row, Instant now);
  std::size_t take_chunk(Pipe& pipe);
  void free(std::size_t row);
  std::size_t take_row();
  // Makes due() true at the other end of `stream` and wakes that end's transport.
  void notify_peer(const Stream& stream);

  Switchboard* switchboard_;
  MemoryTransport* transport_;
  TransportCounters* counters_;
  std::size_t streams_max_;
  std::size_t long_lived_max_;
  Duration linger_max_;
  std::vector<Stream> streams_;
  StreamIds ids_;
  std::deque<std::shared_ptr<Connection>> backlog_;
  std::vector<std::byte> chunk_;
  std::vector<StreamEvent> refused_;
  std::size_t dialled_ = 0;
  std::size_t accepted_ = 0;
  std::size_t long_lived_count_ = 0;
  bool attention_ = false;
};

}  // namespace starling::io
