#include "node/channel/connection.h"

#include <algorithm>

#include "core/base/backoff.h"

namespace starling::channel {

namespace {

constexpr Backoff connection_retries{std::chrono::milliseconds(20), std::chrono::milliseconds(320)};
constexpr Duration round_trip_estimate = std::chrono::milliseconds(20);
constexpr std::size_t length_bytes = 4;
// An empty buffer above this size is freed, so that a burst does not stay resident.
constexpr std::size_t idle_buffer_bytes_max = 64u << 10;
// The peer's window counts up to this end's own, or up to this size.
constexpr std::size_t unacked_bytes_min = 64u << 10;
constexpr std::size_t early_overhead_bytes = 96;  // of an entry in the map
// Frames per flush, so that they fit in the engine's command ring.
constexpr std::size_t flushed_frames_max = 256;

}  // namespace

bool may_accept(const ReplyTo& from, const Frame& frame) {
  return from.proven && frame.opening && !frame.from_server && !frame.reset && frame.nonce == 0;
}

// No response is larger than the frame.
void refuse(const ReplyTo& from, const Frame& frame, const SendFrame& send) {
  if (frame.reset || (frame.from_server && (frame.nonce == 0 || !from.proven))) return;
  const bool needs_cookie = frame.opening && !from.proven;
  send(from, {!frame.from_server, frame.connection, frame.nonce, needs_cookie, !needs_cookie});
}

// Leaves space for the NUL of take_popped().
void Connection::Queue::push(Bytes more) {
  if (buffer_.size() + more.size() >= buffer_.capacity())
    buffer_.reserve(buffer_.size() + std::max(buffer_.size(), more.size()) + 1);
  buffer_.insert(buffer_.end(), more.begin(), more.end());
}

// Makes space for a large message and for the frames that arrive with its end.
void Connection::Queue::expect(std::size_t count) {
  constexpr std::size_t burst_bytes = 2 * flushed_frames_max * Frame::data_bytes_max;
  if (count > burst_bytes / 2) buffer_.reserve(start_ + count + burst_bytes);
}

std::vector<std::byte> Connection::Queue::take_popped() {
  Queue rest;
  rest.push(bytes());
  buffer_.resize(start_);
  buffer_.push_back({});
  return std::exchange(*this, std::move(rest)).buffer_;
}

void Connection::Queue::compact() {
  if (start_ == 0 || start_ < buffer_.size() / 2) return;
  buffer_.erase(buffer_.begin(), buffer_.begin() + static_cast<std::ptrdiff_t>(start_));
  start_ = 0;
  if (buffer_.capacity() <= idle_buffer_bytes_max + 8 * buffer_.size()) return;
  const std::vector<std::byte> content = std::exchange(buffer_, {});
  if (!content.empty()) push(content);
}

void Connection::Output::push(Bytes more) {
  while (!more.empty()) {
    const std::size_t index = (start_ + size_) / block_bytes;
    if (index == blocks_.size()) blocks_.emplace_back().reserve(index > 0 ? block_bytes : 0);
    std::vector<std::byte>& block = blocks_[index];
    const Bytes part = more.first(std::min(more.size(), block_bytes - block.size()));
    block.insert(block.end(), part.begin(), part.end());
    size_ += part.size();
    more = more.subspan(part.size());
  }
}

void Connection::Output::pop(std::size_t count) {
  size_ -= count;
  start_ += count;
  const std::size_t done = (size_ == 0 ? start_ + block_bytes - 1 : start_) / block_bytes;
  start_ = size_ == 0 ? 0 : start_ % block_bytes;
  for (std::size_t i = 0; i < done; ++i) blocks_[i].clear();
  std::ranges::rotate(blocks_, blocks_.begin() + static_cast<std::ptrdiff_t>(done));
  const std::size_t kept = (start_ + 2 * size_ + idle_buffer_bytes_max) / block_bytes;
  if (blocks_.size() > kept) blocks_.resize(kept);
}

Bytes Connection::Output::view(std::size_t offset, MutableBytes scratch) const {
  const std::size_t index = (start_ + offset) / block_bytes;
  const Bytes first = Bytes(blocks_[index]).subspan((start_ + offset) % block_bytes);
  if (first.size() >= scratch.size()) return first.first(scratch.size());
  const auto rest = std::ranges::copy(first, scratch.begin()).out;
  std::copy_n(blocks_[index + 1].begin(), scratch.end() - rest, rest);
  return scratch;
}

Connection::Connection(Instant now, Budget& budget, const Options& options)
    : budget_(budget),
      peer_(options.peer),
      id_(options.id),
      nonce_(options.nonce),
      service_(options.service),
      is_server_(options.nonce != 0),
      heard_at_(now),
      path_(budget.delay_ceiling) {
  ++budget_.connections;
}

Connection::~Connection() {
  --budget_.connections;
  budget_.reserved -= reserved_;
}

[[gnu::flatten]] void Connection::write(Bytes header, Bytes body, std::size_t further_bytes) {
  std::array<std::byte, length_bytes> length;
  Writer(length).u32(static_cast<std::uint32_t>(header.size() + body.size() + further_bytes));
  for (const Bytes part : {Bytes(length), header, body}) output_.push(part);
}

[[gnu::flatten]] std::optional<Bytes> Connection::read() {
  Reader in(input_.bytes());
  const std::uint32_t length = in.u32();
  broken_ |= length > budget_.message_bytes_max;
  const Bytes message = in.take(length);
  if (!in.ok() || broken_) return std::nullopt;
  input_.pop(in.offset());
  budget_.reserved -= std::exchange(reserved_, 0);
  return message;
}

// ---- receiving ----------------------------------------------------------------------------------

bool Connection::receive(Instant now, const ReplyTo& from, const Frame& frame) {
  if (!from.proven) return false;
  if (frame.opening && !open_) {
    if (is_server_ || !peer_.proven || frame.nonce != 0) retried_at_ = Instant::min();
    if (is_server_) return true;
    peer_ = from;
    nonce_ = frame.nonce;
  }
  if (frame.nonce != nonce_) return false;
  broken_ |= frame.reset || frame.received > sent_;
  if (broken_ || nonce_ == 0) return true;
  open_ = true;
  heard_at_ = now;
  apply_ack(now, frame);
  const bool may_wait = !ack_due_ && early_.empty() && frame.position == received_ &&
                        !frame.data.empty() && frame.data.size() < Frame::data_bytes_max;
  if (frame.transmission == 0 || !accept_data(frame)) return true;
  arrivals_.add(frame.transmission);
  ack_due_ = true;
  ack_at_ = may_wait ? now + budget_.ack_delay : now;
  // More frames can arrive between two flushes than one ack covers.
  if (++unacked_frames_ % (TransportAck::span / 4) == 0 && unacked_frames_ <= Path::window_max)
    earlier_acks_.emplace_back(arrivals_, received_);
  return true;
}

void Connection::apply_ack(Instant now, const Frame& frame) {
  if (frame.limit > send_limit_) {
    send_limit_ = frame.limit;
    retries_ = 0;
  }
  if (frame.received > acked_) output_.pop(frame.received - std::exchange(acked_, frame.received));
  peer_.progress |= flight_.on_ack(now, path_, frame.ack, frame.received);
  if (path_.take_changes().narrowed) warning_ = {peer_.at, {}};
}

// Returns false if the data was dropped.
bool Connection::accept_data(const Frame& frame) {
  if (frame.data.empty() || frame.position < received_) return true;
  broken_ |= frame.position > receive_limit_ || frame.data.size() > receive_limit_ - frame.position;
  if (broken_) return false;
  if (frame.position > received_) {
    if (early_bytes_ > 2 * (receive_limit_ - received_)) return false;
    if (!early_.try_emplace(frame.position, frame.data.begin(), frame.data.end()).second)
      return true;
    early_bytes_ += frame.data.size() + early_overhead_bytes;
  } else {
    input_.push(frame.data);
    received_ += frame.data.size();
  }
  while (!early_.empty() && early_.begin()->first <= received_) {
    const auto next = early_.extract(early_.begin());
    early_bytes_ -= next.mapped().size() + early_overhead_bytes;
    if (next.key() < received_) continue;  // a correct peer sends no overlapping data
    input_.push(next.mapped());
    received_ += next.mapped().size();
  }
  peer_.progress = true;
  return true;
}

std::size_t Connection::next_message_bytes() const {
  return length_bytes + Reader(input_.bytes()).u32();
}

bool Connection::has_waiting_input() const {
  return open_ && (input_.bytes().size() >= next_message_bytes() || received_ == receive_limit_);
}

// A length alone reserves nothing. Half a window of the message must have arrived.
void Connection::reserve(Instant now) {
  const std::size_t bytes = next_message_bytes(), arrived = input_.bytes().size();
  if (reserved_ == 0 || arrived >= bytes || received_ >= advanced_to_ + Budget::window_bytes_min) {
    advanced_at_ = now;
    advanced_to_ = received_;
  }
  broken_ |= now > advanced_at_ + stall_time &&
             budget_.reserved + budget_.message_bytes_max > budget_.bytes;
  const std::size_t window = budget_.window_bytes();
  if (reserved_ == 0 && bytes > std::max(window, arrived) && arrived >= window / 2 &&
      bytes <= length_bytes + budget_.message_bytes_max &&
      budget_.reserved + bytes <= budget_.bytes)
    budget_.reserved += reserved_ = bytes;
}

// The limit moves in large steps, unless the writer is waiting (RFC 813).
void Connection::update_window() {
  const std::size_t window = budget_.window_bytes();
  const std::uint64_t limit = received_ - input_.bytes().size() + reserved_ + window;
  if (limit <= receive_limit_) return;
  if (limit >= receive_limit_ + window / 4 || received_ == receive_limit_) {
    ack_due_ = true;
    ack_at_ = Instant::min();
  }
  if (ack_due_) receive_limit_ = limit;
}

// ---- sending ------------------------------------------------------------------------------------

void Connection::transmit(Instant now, const SendFrame& send, Frame frame) {
  frame.from_server = is_server_;
  frame.connection = id_;
  frame.nonce = nonce_;
  frame.limit = receive_limit_;
  Arrivals::Buffer buffer;
  if (ack_due_ && frame.ack.largest == 0) {
    // A list of missing transmissions does not fit beside data.
    const TransportAck ack = arrivals_.ack(buffer);
    ack_due_ = !ack.missing.empty() && !frame.data.empty();
    if (!ack_due_) frame.ack = ack;
    frame.received = received_;
  }
  peer_.narrow = path_.is_narrow(now);
  send(peer_, frame);
  peer_.progress = false;
}

// Sends lost data, then new data. Returns when to continue.
Instant Connection::send_data(Instant now, const SendFrame& send) {
  const std::uint64_t end = std::min<std::uint64_t>(
      {written(), send_limit_, acked_ + std::max(budget_.window_bytes(), unacked_bytes_min)});
  for (std::size_t count = 0; count < flushed_frames_max; ++count) {
    while (flight_.next_lost() != nullptr && flight_.next_lost()->number < acked_)
      flight_.drop_lost();
    if (pool_.full()) {
      packets_.resize(2 * packets_.size() + Path::window_initial);
      pool_.entries = packets_;
    }
    const SentPacket* const lost = flight_.next_lost();
    if (lost == nullptr && sent_ >= end) return Instant::max();
    if (const Instant due = flight_.send_time(path_); due > now) return due;
    const std::uint64_t position = lost != nullptr ? lost->number : sent_;
    const std::size_t bytes =
        lost != nullptr ? lost->bytes : std::min<std::size_t>(end - sent_, Frame::data_bytes_max);
    sent_ = std::max(sent_, position + bytes);
    std::array<std::byte, Frame::data_bytes_max> scratch;
    retried_at_ = now;
    transmit(now, send,
             {.transmission = flight_.on_sent(now, path_, position, bytes, true).transmission,
              .position = position,
              .data = output_.view(position - acked_, std::span(scratch).first(bytes))});
  }
  return now + std::chrono::microseconds(100);
}

// Continues the handshake, or probes for a lost ack or window update. A server sends one opening
// for each that it receives. Returns when the next is due.
Instant Connection::send_probe(Instant now, const SendFrame& send) {
  const bool retries =
      !open_ || (flight_.empty() && (acked_ < written() || (!is_server_ && !flight_.has_ack())));
  const auto due = [&] {
    if (is_server_ && !open_ && retried_at_ != Instant::min()) return Instant::max();
    if (!retries) {
      const Instant at = flight_.probe_time(path_, round_trip_estimate);
      return at != Instant::max() && sent_ - acked_ < Frame::data_bytes_max ? at + budget_.ack_delay
                                                                            : at;
    }
    return retried_at_ + path_.round_trip({}) +
           connection_retries.delay(std::max(retries_, 1U) - 1);
  };
  if (now < due()) return due();
  retried_at_ = now;
  retries_ += retries;
  transmit(now, send,
           open_ ? Frame{.transmission = flight_.on_probe(now).transmission}
                 : Frame{.opening = true, .service = service_});
  return due();
}

// A closed window is backpressure, which the reader's owner reports. A client that does not
// complete the handshake has chosen another server.
Instant Connection::check_stall(Instant now) {
  const Instant since = open_ || is_server_ ? flight_.waiting_since() : heard_at_;
  if (since == Instant::max() || since == reported_stall_) return Instant::max();
  if (now < since + stall_time) return since + stall_time;
  reported_stall_ = since;
  warning_ = {peer_.at, stall_cause(path_, heard_at_ > since + stall_time / 2)};
  return Instant::max();
}

Instant Connection::flush(Instant now, const SendFrame& send) {
  input_.compact();
  // Growing would copy the message. Only a client relies on the length, because it chose its peer.
  if (!is_server_) input_.expect(std::min(next_message_bytes(), budget_.message_bytes_max));
  reserve(now);
  if (nonce_ != 0) update_window();
  for (const auto& [arrivals, received] : earlier_acks_) {
    Arrivals::Buffer buffer;
    transmit(now, send, {.ack = arrivals.ack(buffer), .received = received});
  }
  earlier_acks_.clear();
  unacked_frames_ = 0;
  Instant due = flight_.detect_losses(now, path_);
  due = std::min(due, send_data(now, send));
  due = std::min(due, send_probe(now, send));
  if (ack_due_ && open_ && now >= ack_at_) transmit(now, send, {});
  if (ack_due_ && open_) due = std::min(due, ack_at_);
  return std::min(due, check_stall(now));
}

}  // namespace starling::channel
