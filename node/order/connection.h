// Connection: one end of a reliable, ordered stream of messages over direct messages.
//
// The stream is cut into numbered packets. Each frame acks the other direction, selectively. A
// packet is resent when a later one has been acked, as in RACK (RFC 8985), or after a timeout. The
// window grows additively to 64 packets and halves on loss. The owner addresses the frames, and
// discards a connection that is silent or broken. Sans-I/O and single-threaded.
#pragma once

#include <deque>
#include <functional>
#include <map>

#include "node/order/messages.h"

namespace starling::order {

class Connection {
 public:
  static constexpr std::size_t message_bytes_max = 10u << 20;
  static constexpr std::uint64_t window_max = 64;  // the width of Frame::also_acked

  explicit Connection(Instant now) : heard_at_(now) {}

  // Queues one message, which consists of both parts.
  void write(Bytes header, Bytes body);
  // Returns the next complete message. It is valid until the next receive().
  std::optional<Bytes> read();
  // Handles a frame of the other end. Without `has_space`, its data is dropped and will be resent.
  void receive(Instant now, const Frame& frame, bool has_space = true);
  // Passes the frames that are due to `send`, with the stream's fields set. Returns when to call it
  // again.
  Instant flush(Instant now, const std::function<void(Frame)>& send);

  std::size_t unsent_bytes() const { return output_.size() - output_at_; }
  std::size_t unread_bytes() const { return input_.size() - input_at_; }
  bool any_acked() const { return first_unacked_ > 0; }
  Instant heard_at() const { return heard_at_; }
  // True if the other end has violated the protocol.
  bool broken() const { return broken_; }

 private:
  struct Packet {
    Buffer data;
    Instant sent_at{};
    std::uint64_t transmission = 0;  // counts all sends
    bool resent = false, acked = false;
  };
  void apply_acks(Instant now, const Frame& frame);
  void accept_data(Instant now, const Frame& frame);
  Duration timeout() const;

  Buffer output_, input_;
  std::size_t output_at_ = 0, input_at_ = 0;
  Instant heard_at_;
  bool broken_ = false;

  std::deque<Packet> unacked_;
  std::uint64_t first_unacked_ = 0;
  std::uint64_t transmissions_ = 0, newest_acked_ = 0;
  std::uint64_t reduced_at_ = 0;  // the transmission at which the window was last reduced
  double window_ = 32;
  Duration round_trip_{};
  unsigned timeouts_ = 0;  // since the last ack

  std::uint64_t next_received_ = 0;
  std::map<std::uint64_t, Buffer> early_;  // packets that follow a hole
  Instant ack_due_ = Instant::max();
};

}  // namespace starling::order
