// Connection: one end of a reliable, ordered stream of messages over direct messages.
//
// - Handshake: the server keeps no state until the client has proved its address. It then chooses a
//   nonce that all later frames carry, so no frame of an earlier connection is accepted.
// - Flow control: a reader that stops closes its receive window, and the writer's unsent_bytes()
//   grow. The windows of one owner share a Budget.
// - Loss detection, congestion control and pacing are those of core/transport.
//
// The owner passes frames by their `connection`, and discards a connection that is silent or
// broken. Sans-I/O and single-threaded.
#pragma once

#include <functional>
#include <map>

#include "core/api/direct_sender.h"
#include "core/transport/flight.h"
#include "node/channel/frame.h"

namespace starling::channel {

// Each connection's window is an equal share of `bytes`. A larger message first reserves its size,
// and the reservations are also limited to `bytes`. While they are scarce, a connection breaks if
// its reserved message stalls.
struct Budget {
  static constexpr std::size_t window_bytes_min = 4u << 10;

  std::size_t bytes = 0;  // at least twice message_bytes_max
  std::size_t window_bytes_max = 0;
  std::size_t message_bytes_max = 0;           // a larger message breaks its connection
  Duration delay_ceiling = Path::ceiling_max;  // see EngineOptions::delay_ceiling()
  // How long the ack of a single short frame may wait for data to travel with (RFC 1122, 4.2.3.2).
  // Both ends should have the same value.
  Duration ack_delay{};
  std::size_t connections = 0, reserved = 0;

  std::size_t window_bytes() const {
    return std::clamp(bytes / connections, window_bytes_min, window_bytes_max);
  }
};

using SendFrame = std::function<void(const ReplyTo& to, const Frame& frame)>;

// Returns true if a frame without a connection may open one.
bool may_accept(const ReplyTo& from, const Frame& frame);
// Responds to a frame without a connection, with this node's cookie or with a reset.
void refuse(const ReplyTo& from, const Frame& frame, const SendFrame& send);

class Connection {
 public:
  // A connection without progress for this long has a warning.
  static constexpr Duration stall_time = std::chrono::seconds(4);

  struct Options {
    ReplyTo peer = {};  // a client may leave it empty, and address its openings by other means
    std::uint64_t id = 0;
    std::uint64_t nonce = 0;  // random and not 0 at the server; 0 at the client
    Service service = {};
  };
  // `budget` must outlive the connection.
  Connection(Instant now, Budget& budget, const Options& options);
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Queues one message, which consists of both parts. The caller bounds unsent_bytes().
  // Calls of append() must supply `further_bytes` of it before the next message.
  void write(Bytes header, Bytes body, std::size_t further_bytes = 0);
  void append(Bytes part) { output_.push(part); }
  // Returns the next complete message. It is valid until the next receive() or flush().
  std::optional<Bytes> read();
  // Call directly after read() to keep its message without a copy. Returns a buffer that ends with
  // the message and a NUL.
  std::vector<std::byte> take_message() { return input_.take_popped(); }
  // Returns false if the frame belongs to another connection with this id; see refuse().
  bool receive(Instant now, const ReplyTo& from, const Frame& frame);
  // Sends the frames that are due. Call after the functions above, and at the returned time.
  Instant flush(Instant now, const SendFrame& send);

  std::uint64_t id() const { return id_; }
  const ReplyTo& peer() const { return peer_; }
  // Returns the frame that tells the other end of a close.
  Frame reset() const { return {is_server_, id_, nonce_, false, true}; }
  bool is_open() const { return open_; }
  // True if the other end has closed the connection or violated the protocol.
  bool broken() const { return broken_; }
  Instant heard_at() const { return heard_at_; }
  // Positions in the outgoing stream.
  std::uint64_t written() const { return acked_ + output_.size(); }
  std::uint64_t acked() const { return acked_; }
  std::size_t unsent_bytes() const { return written() - sent_; }

  // True if the next incoming message waits for read(), or for space in the budget.
  bool has_waiting_input() const;

  // A stall or a narrow path. Each is returned once.
  struct Warning {
    Endpoint peer;
    std::string_view stall_cause;  // empty for a narrow path
  };
  std::optional<Warning> take_warning() { return std::exchange(warning_, std::nullopt); }

 private:
  class Queue {
   public:
    Bytes bytes() const { return Bytes(buffer_).subspan(start_); }
    void push(Bytes more);
    void pop(std::size_t count) { start_ += count; }
    void compact();
    void expect(std::size_t count);
    std::vector<std::byte> take_popped();

   private:
    std::vector<std::byte> buffer_;
    std::size_t start_ = 0;
  };

  // A queue in blocks, so that neither its growth nor an ack copies the waiting bytes.
  class Output {
   public:
    std::size_t size() const { return size_; }
    void push(Bytes more);
    void pop(std::size_t count);
    // Returns scratch.size() bytes from `offset` on. Copies them only if they span two blocks.
    Bytes view(std::size_t offset, MutableBytes scratch) const;

   private:
    static constexpr std::size_t block_bytes = 32u << 10;
    std::vector<std::vector<std::byte>> blocks_;  // the unused ones are empty, and come last
    std::size_t start_ = 0, size_ = 0;
  };

  void apply_ack(Instant now, const Frame& frame);
  bool accept_data(const Frame& frame);
  std::size_t next_message_bytes() const;
  void reserve(Instant now);
  void update_window();
  void transmit(Instant now, const SendFrame& send, Frame frame);
  Instant send_data(Instant now, const SendFrame& send);
  Instant send_probe(Instant now, const SendFrame& send);
  Instant check_stall(Instant now);

  Budget& budget_;
  ReplyTo peer_;
  const std::uint64_t id_;
  std::uint64_t nonce_;
  const Service service_;
  const bool is_server_;
  bool open_ = false, broken_ = false;
  Instant heard_at_;
  // Openings, and probes of a closed window.
  Instant retried_at_ = Instant::min();
  std::uint32_t retries_ = 0;
  Instant reported_stall_ = Instant::max();  // its start
  std::optional<Warning> warning_;

  Output output_;  // from acked_ on
  std::uint64_t acked_ = 0, sent_ = 0, send_limit_ = 0;
  Path path_;
  std::vector<SentPacket> packets_;
  SentPool pool_;
  Flight flight_{pool_};

  Queue input_;  // up to received_
  std::uint64_t received_ = 0, receive_limit_ = 0;
  std::size_t reserved_ = 0;
  // The time and received_ at the last progress of the reserved message.
  Instant advanced_at_{};
  std::uint64_t advanced_to_ = 0;
  std::map<std::uint64_t, std::vector<std::byte>> early_;  // data that follows a hole
  std::size_t early_bytes_ = 0;
  Arrivals arrivals_;
  std::uint32_t unacked_frames_ = 0;
  bool ack_due_ = false;
  Instant ack_at_ = Instant::min();  // when a due ack needs a frame of its own
  std::vector<std::pair<Arrivals, std::uint64_t>> earlier_acks_;  // with received_; see receive()
};

}  // namespace starling::channel
