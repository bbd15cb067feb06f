#include "core/transport/flight.h"

#include "core/base/backoff.h"
#include "wire/base/check.h"

namespace starling {
namespace {

// An ack is requested after this time, after an eighth of the window, or after this many packets.
// Eight acks then cover each packet.
constexpr Duration ack_request_interval = std::chrono::milliseconds(2);
constexpr std::uint32_t ack_request_packets_max = TransportAck::span / 8;
// A probe follows a last packet that has requested no ack.
constexpr Duration tail_probe_delay = std::chrono::milliseconds(5);
constexpr Duration flight_probe_interval_max = std::chrono::seconds(1);
constexpr std::uint32_t probes_without_backoff = 2;

}  // namespace

std::uint32_t Flight::allocate(Instant now) {
  CHECK(!pool_->full());
  if (empty()) {
    progress_at_ = now;
    probes_ = 0;
  }
  ++pool_->size;
  return pool_->free == 0 ? ++pool_->touched : std::exchange(pool_->free, at(pool_->free).next);
}

void Flight::free(std::uint32_t entry) {
  at(entry).next = std::exchange(pool_->free, entry);
  --pool_->size;
}

void Flight::append(List& list, std::uint32_t entry) {
  at(entry).next = 0;
  (list.last == 0 ? list.first : at(list.last).next) = entry;
  list.last = entry;
}

// Keeps `lost_` sorted, because the receiver delivers nothing beyond its first hole. `hint` is an
// entry of that list, or 0.
std::uint32_t Flight::insert_lost(std::uint32_t entry, std::uint32_t hint) {
  const auto precedes = [&](std::uint32_t other) {
    return other != 0 && at(other).number <= at(entry).number;
  };
  if (precedes(lost_.last)) hint = lost_.last;
  std::uint32_t* link = precedes(hint) ? &at(hint).next : &lost_.first;
  while (precedes(*link)) link = &at(*link).next;
  at(entry).next = std::exchange(*link, entry);
  if (at(entry).next == 0) lost_.last = entry;
  return entry;
}

// Removes the entry after `previous`, or the first one.
std::uint32_t Flight::unlink(List& list, std::uint32_t previous) {
  std::uint32_t& link = previous == 0 ? list.first : at(previous).next;
  if (link == list.last) list.last = previous;
  return std::exchange(link, at(link).next);
}

void Flight::clear(Path& path) {
  path.release(in_flight_, in_flight_);
  in_flight_ = 0;
  while (sent_.first != 0) free(unlink(sent_, 0));
  while (lost_.first != 0) drop_lost();
}

std::uint64_t Flight::lowest() const {
  std::uint64_t number = UINT64_MAX;
  for (std::uint32_t entry : {sent_.first, lost_.first}) {
    for (; entry != 0; entry = at(entry).next) number = std::min(number, at(entry).number);
  }
  return number;
}

void Flight::add_lost(Instant now, std::uint64_t number) {
  const std::uint32_t entry = allocate(now);
  at(entry) = {.number = number};
  insert_lost(entry, 0);
}

Flight::Stamp Flight::on_sent(Instant now, Path& path, std::uint64_t number, std::size_t bytes,
                              bool ends_burst) {
  const bool resent = lost_.first != 0 && at(lost_.first).number == number;
  const std::uint32_t entry = resent ? unlink(lost_, 0) : allocate(now);
  at(entry) = {number, ++last_sent_, now, static_cast<std::uint32_t>(bytes)};
  append(sent_, entry);
  path.on_sent(now, in_flight_++);
  const bool wants_ack =
      ends_burst || (resent && lost_.first == 0) || now >= asked_at_ + ack_request_interval ||
      last_sent_ - last_asked_ >= std::clamp(path.window() / 8, 2U, ack_request_packets_max) ||
      send_time(path) == Instant::max();
  if (wants_ack) {
    last_asked_ = last_sent_;
    asked_at_ = now;
  }
  return {last_sent_, wants_ack};
}

Flight::Stamp Flight::on_probe(Instant now) {
  ++probes_;
  asked_at_ = now;
  return {last_asked_ = ++last_sent_, true};
}

Instant Flight::probe_time(const Path& path, Duration estimate) const {
  if (in_flight_ == 0) return Instant::max();
  // A narrow path drops the request for an ack with its packet.
  const SentPacket& last = at(sent_.last);
  if (last_asked_ < last.transmission + (path.may_be_narrow() ? 1 : 0))
    return last.sent_at + tail_probe_delay;
  const Duration timeout = path.timeout(estimate);
  return std::max(asked_at_, progress_at_) +
         Backoff{timeout, flight_probe_interval_max}.delay(
             probes_ - std::min(probes_, probes_without_backoff));
}

bool Flight::on_ack(Instant now, Path& path, const TransportAck& ack, std::uint64_t complete) {
  if (ack.largest == 0 || ack.largest > last_sent_) return false;
  const std::uint64_t known = largest_acked_;
  largest_acked_ = std::max(known, ack.largest);
  bool reordered = last_lost_ != 0 && ack.has(last_lost_);
  std::optional<Instant> largest_sent_at;
  if (ack.largest == last_asked_) largest_sent_at = asked_at_;
  std::uint32_t acked = 0, previous = 0;
  Path::Packet newest;
  for (std::uint32_t entry = sent_.first; entry != 0 && at(entry).transmission <= ack.largest;) {
    const SentPacket packet = at(entry);
    const bool arrived = ack.has(packet.transmission);
    if (arrived || packet.number < complete) {
      ++acked;
      reordered |= arrived && packet.transmission < known;
      newest = {packet.sent_at, std::max<std::size_t>(newest.bytes, arrived ? packet.bytes : 0)};
      if (packet.transmission == ack.largest) largest_sent_at = packet.sent_at;
      free(unlink(sent_, previous));
    } else {
      previous = entry;
    }
    entry = packet.next;
  }
  if (reordered) path.on_reordering(now);
  if (largest_sent_at && ack.largest > known) path.on_round_trip(now, now - *largest_sent_at);
  // The peer responds, so a backoff would only delay the discovery of a narrow path.
  if (ack.largest > known && !path.is_narrow(now)) probes_ = 0;
  if (acked == 0) return false;
  path.release(acked, in_flight_);
  in_flight_ -= acked;
  path.on_acked(now, acked, newest);
  probes_ = 0;
  progress_at_ = now;
  return true;
}

Instant Flight::detect_losses(Instant now, Path& path) {
  std::uint32_t inserted = 0;
  while (sent_.first != 0 && at(sent_.first).transmission < largest_acked_) {
    const SentPacket& packet = at(sent_.first);
    const Instant due = packet.sent_at + path.loss_delay(now, largest_acked_ - packet.transmission);
    if (now < due) return due;
    last_lost_ = packet.transmission;
    path.release(1, in_flight_--);
    path.on_lost(now, {packet.sent_at, packet.bytes});
    inserted = insert_lost(unlink(sent_, 0), inserted);
  }
  return Instant::max();
}

bool Arrivals::add(std::uint64_t transmission) {
  constexpr std::uint64_t span = TransportAck::span;
  if (transmission + span <= largest_) return false;
  const bool in_order = transmission == largest_ + 1;
  if (transmission >= largest_ + span) {
    missing_.set();
    largest_ = transmission;
  }
  while (largest_ < transmission) missing_[++largest_ % span] = true;
  missing_[transmission % span] = false;
  return in_order;
}

TransportAck Arrivals::ack(Buffer& buffer) const {
  buffer = {};
  std::size_t bytes = 0;
  for (std::size_t bit = 0, left = missing_.count(); left > 0; ++bit) {
    if (!missing_[(largest_ - bit) % TransportAck::span]) continue;
    buffer[bit / 8] |= std::byte{1} << bit % 8;
    bytes = bit / 8 + 1;
    --left;
  }
  return {largest_, Bytes(buffer).first(bytes)};
}

}  // namespace starling
