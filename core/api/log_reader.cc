#include "core/api/log_reader.h"

#include <algorithm>

#include "core/base/hash.h"

namespace starling {

namespace {

// A released buffer above this size is freed, so that one large event does not stay resident.
constexpr std::size_t partial_kept_bytes_max = 16u << 10;
// Any event gets its whole buffer once this fraction has arrived, so growing copies 256 KiB at
// most.
constexpr std::size_t proven_fraction = 64;
constexpr std::size_t payload_alignment = alignof(std::max_align_t);
// Entries per generation of the set of recent events. Half are used, which is four times what
// Serf's buffer holds.
constexpr std::size_t recent_entries = 4'096;
constexpr std::uint64_t recent_empty = 0, recent_removed = 1;

// The first packet of a gap is unknown. From this place, the event numbers reveal the gap again.
LogPlace start_of(const log_records::Skipped& skipped) {
  LogPlace place = skipped.place;
  place.position.packet -= skipped.events > 0 && place.position.packet > 0;
  place.position.event -= std::min(skipped.events, place.position.event);
  return place;
}

LogPlace end_of(const log_records::Packet& packet) {
  const LogPlace& start = packet.place;
  return {
      .log = start.log,
      .epoch = start.epoch,
      .position = {start.position.packet + 1, start.position.event + start.taken + packet.starts},
      .appended_at = start.appended_at,
      .nonce = packet.nonce,
      .origin = start.origin};
}

}  // namespace

LogReader::LogReader(Arena& arena, std::vector<RingReader> rings)
    : rings_(std::move(rings)), recent_(arena.make<std::uint64_t>(2 * recent_entries)) {}

std::size_t LogReader::footprint() {
  return 2 * recent_entries * sizeof(std::uint64_t);
}

const Event* LogReader::next() {
  while (true) {
    if (finished_ != nullptr) release(*std::exchange(finished_, nullptr));
    const Event* event = nullptr;
    if (!rest_.empty() || starts_ > 0) {
      event = take_event();
    } else if (partials_used_ > partials_max || partial_bytes_ > partial_bytes_max) {
      event = evict_partial();
    } else if (reassembly_waits() || !take_record()) {
      return nullptr;
    } else {
      const Bytes record = rings_[ring_].front();
      event_.at = LogRecords::header_of(record);
      const LogRecords::Message message = LogRecords::read(record);
      if (const auto* const packet = std::get_if<log_records::Packet>(&message)) {
        event = begin_packet(*packet);
      } else if (const auto* const skipped = std::get_if<log_records::Skipped>(&message)) {
        event = skip(*skipped);
      }
    }
    if (event != nullptr) return event;
  }
}

// Releases the current record, and selects the next ring that has one.
bool LogReader::take_record() {
  if (std::exchange(holding_, false)) rings_[ring_].drain(1, [](Bytes) {});
  for (std::size_t i = 0; i < rings_.size() && !holding_; ++i) {
    if (++ring_ == rings_.size()) ring_ = 0;
    holding_ = !rings_[ring_].front().empty();
  }
  records_read_ += holding_;
  return holding_;
}

const Event* LogReader::skip(const log_records::Skipped& skipped) {
  if (tracks_ && skipped.place.log == skipped.log) note_move(start_of(skipped), skipped.place);
  finished_ = find_partial(skipped.log);
  const bool cut_off = finished_ != nullptr && finished_->counted;
  events::Gap missing{skipped.events + cut_off, skipped.log.sender, skipped.name};
  if (missing.sender == events::Gap::any_sender) {
    missing.name = "*";
  } else if (!skipped.forked) {
    missing.origin = {skipped.log.run, skipped.place.position.event - missing.count, skipped.at};
  }
  event_.what = missing;
  return missing.count == 0 ? nullptr : &event_;
}

// Handles the bytes that continue an earlier event. Without a partial event they are ignored: the
// event's start was covered by a gap, or preceded this node's join.
const Event* LogReader::begin_packet(const log_records::Packet& packet) {
  // Another core wrote the packet, and each event's position depends on the previous one's size.
  for (std::size_t at = 0; at < packet.bytes.size(); at += cache_line_bytes) {
    __builtin_prefetch(packet.bytes.data() + at);
  }
  packet_ = packet;
  if (tracks_) note_move(packet.place, end_of(packet));
  rest_ = packet.bytes.subspan(packet.first_start);
  starts_ = packet.starts;
  allowance_ -= std::min<std::uint64_t>(allowance_, packet.first_start);
  Partial* const partial = partials_used_ > 0 ? find_partial(packet_.log) : nullptr;
  if (partial == nullptr) return nullptr;
  extend(*partial, packet.bytes.first(packet.first_start));
  const Decoded<std::size_t> length = log_event_length(partial->record());
  const bool incomplete =
      length ? partial->record().size() < *length : length.error().fault == WireFault::truncated;
  if (incomplete && rest_.empty()) return nullptr;
  finished_ = partial;
  const Decoded<LogEvent> event = decode_log_event(partial->record());
  return event ? user(*event) : gap(packet_.log.sender, partial->counted);
}

[[gnu::flatten]] const Event* LogReader::take_event() {
  const Decoded<std::size_t> length = log_event_length(rest_);
  if (length && *length <= rest_.size()) {
    const Decoded<LogEvent> event = decode_log_event(rest_.first(*length));
    rest_ = rest_.subspan(*length);
    const bool counted = starts_ > 0 && !(event && event->auxiliary);
    starts_ -= counted;
    return event ? user(*event) : gap(packet_.log.sender, counted);
  }
  const LogPlace place = next_place();
  const std::size_t starts = std::exchange(starts_, 0);
  const Bytes start = std::exchange(rest_, {});
  if (starts > 1 || start.empty() || (!length && length.error().fault != WireFault::truncated)) {
    return gap(packet_.log.sender, starts);  // the packet is malformed
  }
  auto partial = std::ranges::find(partials_, false, &Partial::used);
  if (partial == partials_.end()) partial = partials_.emplace(partial);
  partial->used = true;
  partial->start = place;
  partial->counted = starts == 1;
  partial->log = packet_.log;
  ++partials_used_;
  extend(*partial, start);
  return nullptr;
}

const Event* LogReader::user(const LogEvent& event) {
  const bool repeated = event.serf_copy && !admit(Path::log, event.time, event.name, event.payload);
  if (repeated && event.stamp.empty()) return nullptr;
  // Assigning the fields one by one avoids a temporary, whose copy would stall on its stores.
  auto* result = std::get_if<events::User>(&event_.what);
  if (result == nullptr) result = &event_.what.emplace<events::User>();
  result->time = event.time;
  result->coalesce = event.coalesce;
  result->repeated = repeated;
  result->name = event.name;
  result->payload = event.payload;
  result->stamp = event.stamp;
  result->benchmark = event.benchmark;
  result->auxiliary = event.auxiliary;
  result->log_only = !event.serf_copy;
  result->past = packet_.past;
  result->appended_at = packet_.place.appended_at;
  result->fleet = packet_.log.is_fleet();
  result->sender = packet_.log.sender;
  result->sender_name = event.sender;
  result->place = packet_.log.sender + (std::uint64_t{packet_.log.run} << 32) +
                  (packet_.place.position.packet << 16) + rest_.size();
  return &event_;
}

// Returns the place at `rest_`.
LogPlace LogReader::next_place() const {
  LogPlace place = packet_.place;
  place.offset = static_cast<std::uint16_t>(packet_.bytes.size() - rest_.size());
  place.taken = static_cast<std::uint16_t>(place.taken + packet_.starts - starts_);
  return place;
}

void LogReader::note_move(const LogPlace& from, const LogPlace& to) {
  Move& move = moved_.try_emplace({to.log.sender, to.log.run}, from).first->second;
  if (move.from.old && move.from.position == move.to.position) move.from = from;
  move.to = to;
}

std::vector<LogPlace> LogReader::first_places() const {
  std::vector<LogPlace> places;
  places.reserve(moved_.size());
  for (const auto& [log, move] : moved_) places.push_back(move.from);
  return places;
}

std::vector<LogPlace> LogReader::take_places() {
  const bool in_packet = tracks_ && !rest_.empty();
  if (in_packet) note_move(packet_.place, next_place());
  for (const Partial& partial : partials_) {
    const auto moved = moved_.find({partial.log.sender, partial.log.run});
    if (partial.used && &partial != finished_ && moved != moved_.end())
      moved->second.to = partial.start;
  }
  std::vector<LogPlace> places;
  for (const auto& [log, move] : std::exchange(moved_, {})) places.push_back(move.to);
  if (in_packet) note_move(next_place(), end_of(packet_));
  return places;
}

const Event* LogReader::gap(std::uint64_t sender, std::uint64_t count) {
  if (count == 0) return nullptr;
  event_.what = events::Gap{.count = count, .sender = sender};
  return &event_;
}

const Event* LogReader::evict_partial() {
  finished_ = &*std::ranges::min_element(partials_, {}, [](const Partial& partial) {
    return partial.used ? partial.updated : UINT64_MAX;
  });
  return gap(finished_->log.sender, finished_->counted);
}

LogReader::Partial* LogReader::find_partial(const LogId& log) {
  const auto found = std::ranges::find_if(
      partials_, [&](const Partial& partial) { return partial.used && partial.log == log; });
  return found == partials_.end() ? nullptr : &*found;
}

// The buffer grows with the bytes received, not with the size that the sender claims. Growing
// copies it, so a few large events, which cannot exceed the limit together, get their size early.
void LogReader::extend(Partial& partial, Bytes bytes) {
  const std::size_t size = partial.bytes.size() + bytes.size();
  if (size > partial.bytes.capacity()) {
    const std::size_t length = log_event_length(partial.record()).value_or(size);
    const bool large = length > std::max(size, partial_kept_bytes_max);
    const std::size_t unproven = large ? length / proven_fraction : length;
    const bool whole = large && partial.bytes.size() >= LogEventPrefix().size() &&
                       (size > unproven || partials_used_ <= partial_bytes_max / event_bytes_upper);
    partial.bytes.reserve(whole ? length + payload_alignment
                                : std::clamp(unproven, size, 8 * size));
    if (whole) {
      // Decoding reads only the prefix, which has arrived.
      const Decoded<LogEvent> event = decode_log_event({partial.bytes.data(), length});
      const std::size_t offset = event ? length - event->payload.size() : 0;
      partial.padding = round_up(offset, payload_alignment) - offset;
      partial.bytes.insert(partial.bytes.begin(), partial.padding, std::byte{});
    }
  }
  partial.bytes.insert(partial.bytes.end(), bytes.begin(), bytes.end());
  partial.updated = records_read_;
  partial_bytes_ += bytes.size();
}

std::vector<std::byte> LogReader::take_buffer(Bytes payload) {
  if (finished_ == nullptr) return {};
  std::vector<std::byte>& bytes = finished_->bytes;
  if (payload.data() + payload.size() != bytes.data() + bytes.size() ||
      (bytes.size() - payload.size()) % payload_alignment != 0 || bytes.size() == bytes.capacity())
    return {};
  partial_bytes_ -= bytes.size() - std::exchange(finished_->padding, 0);
  bytes.push_back({});
  return std::exchange(bytes, {});
}

void LogReader::release(Partial& partial) {
  partial_bytes_ -= partial.bytes.size() - std::exchange(partial.padding, 0);
  --partials_used_;
  partial.used = false;
  partial.bytes.clear();
  if (partial.bytes.capacity() > partial_kept_bytes_max) partial.bytes = std::vector<std::byte>();
}

bool LogReader::admit_gossiped(const events::User& event) {
  if (rings_.empty()) return true;
  return admit(Path::gossip, event.time, event.name, event.payload);
}

// Only an arrival by the other path is a duplicate. Two senders may send equal events at one time.
bool LogReader::admit(Path path, LamportTime time, std::string_view name, Bytes payload) {
  const std::uint64_t spread = to_number(time) * 0x9e37'79b9'7f4a'7c15;
  const std::uint64_t hash = hash_bytes(payload, hash_bytes(as_bytes(name), spread ^ spread >> 32));
  const std::uint64_t own = (hash | 3) - (path == Path::log ? 1 : 0), other = own ^ 1;
  const auto entry_for = [&](std::size_t generation, std::uint64_t value) -> std::uint64_t& {
    const std::span<std::uint64_t> set =
        recent_.subspan(generation * recent_entries, recent_entries);
    std::size_t at = (hash >> 2) % recent_entries;
    while (set[at] != recent_empty && set[at] != value) at = (at + 1) % recent_entries;
    return set[at];
  };
  for (const std::size_t generation : {0u, 1u}) {
    std::uint64_t& entry = entry_for(generation, other);
    if (entry != other) continue;
    entry = recent_removed;
    return false;
  }
  if (++recent_count_ > recent_entries / 2) {
    recent_generation_ ^= 1;
    recent_count_ = 1;
    std::ranges::fill(recent_.subspan(recent_generation_ * recent_entries, recent_entries),
                      recent_empty);
  }
  entry_for(recent_generation_, own) = own;
  return true;
}

}  // namespace starling
