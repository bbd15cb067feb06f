#include "node/order/connection.h"

#include <algorithm>

#include "core/base/backoff.h"

namespace starling::order {

namespace {

using std::chrono::milliseconds;

constexpr double connection_window_min = 8;
// A lone packet's ack waits this long for a response that can carry it.
constexpr Duration connection_ack_delay = milliseconds(5);
constexpr Duration connection_timeout_min = milliseconds(20);
constexpr Duration connection_timeout_max = milliseconds(1'000);
constexpr std::size_t length_bytes = 4;
// An empty buffer above this size is freed, so that one large message does not stay resident.
constexpr std::size_t idle_buffer_bytes_max = 2u << 20;

// Removes the consumed part of a buffer once that is at least half of it.
void compact(Buffer& buffer, std::size_t& consumed) {
  if (consumed == 0 || consumed < buffer.size() / 2) return;
  buffer.erase(buffer.begin(), buffer.begin() + static_cast<std::ptrdiff_t>(consumed));
  consumed = 0;
  if (buffer.empty() && buffer.capacity() > idle_buffer_bytes_max) buffer = Buffer();
}

}  // namespace

void Connection::write(Bytes header, Bytes body) {
  append_encoded(output_, length_bytes, [&](Writer& out) {
    out.u32(static_cast<std::uint32_t>(header.size() + body.size()));
  });
  output_.insert(output_.end(), header.begin(), header.end());
  output_.insert(output_.end(), body.begin(), body.end());
}

std::optional<Bytes> Connection::read() {
  Reader in(Bytes(input_).subspan(input_at_));
  const std::uint32_t length = in.u32();
  broken_ |= length > message_bytes_max;
  const Bytes message = in.take(length);
  if (!in.ok() || broken_) return std::nullopt;
  input_at_ += in.offset();
  return message;
}

void Connection::receive(Instant now, const Frame& frame, bool has_space) {
  heard_at_ = now;
  broken_ |= frame.reset || frame.ack > first_unacked_ + unacked_.size();
  if (broken_) return;
  apply_acks(now, frame);
  if (frame.data.empty()) return;
  if (has_space) return accept_data(now, frame);
  ack_due_ = std::min(ack_due_, now + connection_ack_delay);
}

void Connection::apply_acks(Instant now, const Frame& frame) {
  std::uint64_t number = first_unacked_;
  for (Packet& packet : unacked_) {
    const std::uint64_t bit = number - frame.ack;
    const bool acked = number++ < frame.ack || (bit < window_max && (frame.also_acked >> bit & 1));
    if (!acked && frame.also_acked == 0) break;
    if (!acked || std::exchange(packet.acked, true)) continue;
    newest_acked_ = std::max(newest_acked_, packet.transmission);
    timeouts_ = 0;
    window_ = std::min(window_ + 4 / window_, double{window_max});
    if (packet.resent) continue;  // the ack may be for either transmission
    const Duration sample = std::max(now - packet.sent_at, Duration::zero());
    round_trip_ = round_trip_ == Duration::zero() ? sample : (7 * round_trip_ + sample) / 8;
  }
  for (; !unacked_.empty() && unacked_.front().acked; ++first_unacked_) unacked_.pop_front();
}

void Connection::accept_data(Instant now, const Frame& frame) {
  const bool lone = ack_due_ == Instant::max() && frame.packet == next_received_ && early_.empty();
  ack_due_ = lone ? now + connection_ack_delay : now;
  if (frame.packet < next_received_ || frame.packet - next_received_ >= window_max) return;
  if (frame.packet > next_received_) {
    early_.try_emplace(frame.packet, frame.data.begin(), frame.data.end());
    return;
  }
  compact(input_, input_at_);
  input_.insert(input_.end(), frame.data.begin(), frame.data.end());
  for (++next_received_; !early_.empty() && early_.begin()->first == next_received_;
       ++next_received_) {
    const Buffer data = std::move(early_.extract(early_.begin()).mapped());
    input_.insert(input_.end(), data.begin(), data.end());
  }
}

Duration Connection::timeout() const {
  const Duration first = std::max(connection_timeout_min, 3 * round_trip_);
  return Backoff{first, connection_timeout_max}.delay(timeouts_);
}

Instant Connection::flush(Instant now, const std::function<void(Frame)>& send) {
  Frame frame{.ack = next_received_, .data = {}};
  for (const auto& [number, data] : early_) {
    frame.also_acked |= std::uint64_t{1} << (number - next_received_);
  }
  const auto transmit = [&](Packet& packet, std::uint64_t number) {
    packet.resent = packet.transmission != 0;
    packet.transmission = ++transmissions_;
    packet.sent_at = now;
    frame.packet = number;
    frame.data = packet.data;
    send(frame);
    ack_due_ = Instant::max();
  };

  const bool timed_out = !unacked_.empty() && now >= unacked_.front().sent_at + timeout();
  timeouts_ += timed_out;
  for (std::size_t i = 0; i < unacked_.size(); ++i) {
    Packet& packet = unacked_[i];
    if (packet.acked || (packet.transmission > newest_acked_ && !(timed_out && i == 0))) continue;
    if (packet.transmission > reduced_at_) {
      window_ = std::max(window_ / 2, connection_window_min);
      reduced_at_ = transmissions_;
    }
    transmit(packet, first_unacked_ + i);
  }
  while (unsent_bytes() > 0 && static_cast<double>(unacked_.size() + 1) <= window_) {
    const Bytes data =
        Bytes(output_).subspan(output_at_, std::min(unsent_bytes(), frame_data_bytes_max));
    output_at_ += data.size();
    unacked_.push_back({.data = Buffer(data.begin(), data.end())});
    transmit(unacked_.back(), first_unacked_ + unacked_.size() - 1);
  }
  compact(output_, output_at_);
  if (now >= ack_due_) {
    send(frame);
    ack_due_ = Instant::max();
  }
  return unacked_.empty() ? ack_due_ : std::min(ack_due_, unacked_.front().sent_at + timeout());
}

}  // namespace starling::order
