#include "lib/c/pending_events.h"

#include <bit>
#include <cstring>
#include <utility>

#include "io/mapped_memory.h"

namespace starling::capi {
namespace {

constexpr std::size_t kept_buffer_bytes = 4u << 20;
// More than a polled node reassembles per call, so that buffers do not accumulate.
constexpr std::size_t release_step_bytes = 512u << 10;
constexpr starling_event blank_event{.size = sizeof(starling_event),
                                     .name = "",
                                     .sender = "",
                                     .payload = "",
                                     .topic = "",
                                     .id = "",
                                     .cursor = ""};

bool is_of_subscription(starling_event_kind kind) {
  return kind >= STARLING_ORDERED_EVENT && kind <= STARLING_ORDERED_PROGRESS;
}

bool is_exempt(starling_event_kind kind) {
  return kind == STARLING_COMPLETE || kind == STARLING_NAME_LOST || kind == STARLING_READY ||
         kind == STARLING_OVERFLOW || is_of_subscription(kind);
}

}  // namespace

void OwnedEvent::set_signer(std::string_view signer) {
  if (!signer.empty()) pairs.emplace_back("signer", signer);
}

std::size_t OwnedEvent::bytes() const {
  std::size_t sum =
      sizeof *this + name.size() + sender.size() + payload.size() + cursor.size() + buffer.size();
  if (payload_owner) sum += fields.payload_bytes;
  for (const auto& pair : pairs) sum += sizeof pair + pair.first.size() + pair.second.size();
  return sum;
}

OwnedEvent EventView::to_owned(std::vector<std::byte> buffer) const {
  OwnedEvent event{.fields = fields,
                   .name = std::string(name),
                   .sender = std::string(sender),
                   .topic = std::string(topic),
                   .id = std::string(id),
                   .cursor = std::string(cursor),
                   .buffer = std::move(buffer)};
  event.fields.payload = payload.data();
  event.fields.payload_bytes = payload.size();
  if (payload_owner != nullptr) event.payload_owner = *payload_owner;
  if (event.buffer.empty() && !event.payload_owner) event.payload = payload;
  event.set_signer(signer);
  return event;
}

// The payload of a detailed record. The event's payload and texts follow, each with a NUL.
struct alignas(std::max_align_t) PendingEvents::Details {
  starling_event fields;
  starling_pair signer;
};

// The payload, the name and the sender of a plain event follow, each with a NUL. The payload is
// aligned like heap memory.
struct PendingEvents::Record {
  enum class Kind : std::uint8_t { plain, success, detailed, owned, own_turn };
  std::uint64_t number = 0;  // the Lamport time, the request id, or the number of turns
  std::uint16_t name_bytes = 0, sender_bytes = 0, payload_bytes = 0;
  Kind kind = Kind::plain;
  bool coalesce = false;

  static Record& at(char* place) { return *std::launder(reinterpret_cast<Record*>(place)); }
  std::size_t bytes() const {
    return round_up(sizeof *this + payload_bytes + name_bytes + sender_bytes + 3,
                    alignof(std::max_align_t));
  }
};

void PendingEvents::separate_replies() {
  replies_ = std::make_unique<PendingEvents>(SIZE_MAX);
  replies_->on_ordered_read = [this](const starling_event& event) {
    if (on_ordered_read) on_ordered_read(event);
  };
}

inline char* PendingEvents::reserve(std::size_t bytes) {
  if (filling_.used + bytes > filling_.capacity) [[unlikely]] {
    const std::size_t capacity = std::bit_ceil(filling_.used + bytes);
    auto larger = std::make_unique_for_overwrite<char[]>(capacity);
    std::copy_n(filling_.data.get(), filling_.used, larger.get());
    filling_ = {std::move(larger), filling_.used, capacity};
  }
  return filling_.data.get() + filling_.used;
}

// Returns the space for the record's strings.
inline char* PendingEvents::append(const Record& record) {
  char* const at = reserve(record.bytes());
  filling_.used += record.bytes();
  new (at) Record(record);
  return at + sizeof record;
}

OwnedEvent& PendingEvents::append_owned(OwnedEvent event) {
  const Record record{.kind = Record::Kind::owned};
  reserve(record.bytes());  // a full heap must not separate the event from its record
  owned_.push_back({std::move(event)});
  append(record);
  OwnedEvent& stored = owned_.back().event;
  progress_.accepted += is_resumed(stored.fields.kind);
  completions_ += stored.fields.kind == STARLING_COMPLETE;
  return stored;
}

// Consecutive turns share a record, because they outlast the events that overtake.
void PendingEvents::append_own_turn() {
  const Record record{.kind = Record::Kind::own_turn};
  if (filling_.used == 0 || filling_.used != turns_end_) {
    append(record);
    bytes_ += record.bytes();
    turns_end_ = filling_.used;
  }
  ++Record::at(filling_.data.get() + turns_end_ - record.bytes()).number;
  ++progress_.accepted;
}

// Own events have a separate STARLING_OVERFLOW, so that later ones cannot overtake it. Its sender
// returns it to their queue after a restart.
void PendingEvents::drop(bool own) {
  PendingEvents& queue = own ? *own_ : *this;
  if (queue.overflow_ == nullptr) {
    queue.overflow_ = &queue.append_owned(
        {.fields = {.kind = STARLING_OVERFLOW}, .sender = own ? own_name_ : ""});
    if (own) append_own_turn();
  }
  ++queue.overflow_->fields.count;
  ++dropped_;
}

void PendingEvents::push(OwnedEvent event) {
  const starling_event_kind kind = event.fields.kind;
  if (replies_ && event.fields.request_id != 0) return replies_->push(std::move(event));
  if (replies_ && kind == STARLING_READY) replies_->push(event);
  if (is_exempt(kind)) return void(append_owned(std::move(event)));
  const bool full = is_full();
  const bool own = own_ && is_resumed(kind) && event.fields.order == STARLING_ORDER_NONE &&
                   event.sender == own_name_;
  if (full && kind != STARLING_KEYS_CHANGED && kind != STARLING_MESSAGE) return drop(own);
  if (own) {
    own_->push(std::move(event));
    return append_own_turn();
  }
  bytes_ += event.bytes();
  if (full && kind == STARLING_KEYS_CHANGED && keyring_ != nullptr) {
    bytes_ -= std::exchange(*keyring_, std::move(event)).bytes();
    return;
  }
  OwnedEvent& stored = append_owned(std::move(event));
  if (!full) overflow_ = nullptr;
  if (kind == STARLING_KEYS_CHANGED) keyring_ = &stored;
}

void PendingEvents::push_view(const EventView& event) {
  if (replies_ && event.fields.request_id != 0) return replies_->push_view(event);
  const std::array texts{event.name, event.sender, event.topic,
                         event.id,   event.cursor, event.signer};
  std::size_t bytes = sizeof(Details) + event.payload.size() + 1;
  for (const std::string_view text : texts) bytes += text.size() + 1;
  if (bytes > PlainEvent::bytes_max) return push(event.to_owned());
  const starling_event_kind kind = event.fields.kind;
  const bool own = own_ && is_resumed(kind) && event.fields.order == STARLING_ORDER_NONE &&
                   event.sender == own_name_;
  if (!is_exempt(kind) && is_full()) return drop(own);
  if (own) {
    own_->push_view(event);
    return append_own_turn();
  }
  const Record record{.payload_bytes = static_cast<std::uint16_t>(bytes),
                      .kind = Record::Kind::detailed};
  char* at = append(record);
  auto* const details = new (at) Details{event.fields, {"signer", nullptr, event.signer.size()}};
  details->fields.payload_bytes = event.payload.size();
  at = std::copy_n(event.payload.data(), event.payload.size(), at + sizeof(Details));
  for (const std::string_view text : texts) {
    *at++ = '\0';
    at = std::ranges::replace_copy(text, at, '\0', nul_substitute).out;
  }
  *at = '\0';
  progress_.accepted += is_resumed(kind);
  completions_ += kind == STARLING_COMPLETE;
  if (is_exempt(kind)) return;
  bytes_ += record.bytes();
  overflow_ = nullptr;
}

starling_event PendingEvents::unpack(char* at) {
  auto& [event, signer] = *std::launder(reinterpret_cast<Details*>(at));
  event.size = sizeof event;
  event.payload = at + sizeof(Details);
  const char* next = event.payload + event.payload_bytes + 1;
  for (const char** text :
       {&event.name, &event.sender, &event.topic, &event.id, &event.cursor, &signer.value})
    *text = std::exchange(next, next + std::strlen(next) + 1);
  event.pairs = &signer;
  event.pair_count = *signer.value == '\0' ? 0 : 1;
  return event;
}

void PendingEvents::push_plain(const PlainEvent& event) {
  const bool own = own_ && event.sender == own_name_;
  if (is_full()) return drop(own);
  if (own) {
    own_->push_plain(event);
    return append_own_turn();
  }
  const Record record{.number = event.lamport_time,
                      .name_bytes = static_cast<std::uint16_t>(event.name.size()),
                      .sender_bytes = static_cast<std::uint16_t>(event.sender.size()),
                      .payload_bytes = static_cast<std::uint16_t>(event.payload.size()),
                      .coalesce = event.coalesce};
  char* at = std::copy_n(event.payload.data(), event.payload.size(), append(record));
  *at++ = '\0';
  at = std::ranges::replace_copy(event.name, at, '\0', nul_substitute).out;
  *at++ = '\0';
  *std::copy_n(event.sender.data(), event.sender.size(), at) = '\0';
  bytes_ += record.bytes();
  ++progress_.accepted;
  overflow_ = nullptr;
}

void PendingEvents::push_success(starling_request id) {
  if (replies_) return replies_->push_success(id);
  append({.number = static_cast<std::uint64_t>(id), .kind = Record::Kind::success});
  ++completions_;
}

// The time to free a buffer grows with its resident pages.
void PendingEvents::release(std::vector<std::byte> buffer) {
  if (releasing_.size() < releasing_.capacity() && buffer.size() > 2 * release_step_bytes)
    releasing_.push_back(std::move(buffer));
}

inline void PendingEvents::release_read() {
  for (; owned_read_ > 0; --owned_read_, owned_.pop_front())
    release(std::move(owned_.front().event.buffer));
  if (releasing_.empty()) return;
  std::vector<std::byte>& buffer = releasing_.back();
  if (buffer.size() <= release_step_bytes) return releasing_.pop_back();
  io::MappedMemory::release_pages(std::span(buffer).last(release_step_bytes));
  buffer.resize(buffer.size() - release_step_bytes);
}

std::size_t PendingEvents::pop(std::span<starling_event> out) {
  run_end_ = 0;
  while (true) {
    begin_read();
    const std::size_t count = take(out);  // 0 if the buffer had only turns of events that were read
    if (count > 0 || empty() || out.empty()) return count;
  }
}

std::size_t PendingEvents::pop_own_first(std::span<starling_event> out) {
  if (!own_ || own_->empty() || out.empty()) return pop(out);
  const auto [accepted, passed] = own_->progress_;
  if (run_end_ == 0) run_end_ = accepted;
  if (passed == run_end_ || passed + 1 == accepted) return pop(out);
  begin_read();
  ++own_ahead_;
  return own_->take(out.first(1));
}

void PendingEvents::begin_read() {
  if (own_) own_->begin_read();
  enforced_ = false;
  release_read();
  if (read_ == reading_.used) {
    // A large buffer is freed once the backlog that it was for has ended.
    if (reading_.capacity > kept_buffer_bytes && filling_.used < reading_.capacity / 16)
      reading_ = {};
    read_ = reading_.used = turns_end_ = 0;
    std::swap(reading_, filling_);
  }
}

std::size_t PendingEvents::take(std::span<starling_event> out) {
  std::size_t count = 0;
  while (count < out.size() && read_ < reading_.used) {
    char* const at = reading_.data.get() + read_;
    const Record record = Record::at(at);
    if (record.kind == Record::Kind::own_turn) {
      const auto turns = static_cast<std::size_t>(record.number);
      const std::size_t skipped = std::min(own_ahead_, turns);
      const std::size_t taken =
          own_->take(out.subspan(count, std::min(turns - skipped, out.size() - count)));
      own_ahead_ -= skipped;
      count += taken;
      progress_.passed += skipped + taken;
      Record::at(at).number -= skipped + taken;
      if (skipped + taken < turns) break;
      read_ += record.bytes();
      bytes_ -= record.bytes();
      continue;
    }
    read_ += record.bytes();
    starling_event& event = out[count++];
    std::memcpy(&event, &blank_event, sizeof event);
    if (record.kind == Record::Kind::plain) {
      event.kind = STARLING_USER_EVENT;
      event.payload = at + sizeof record;
      event.payload_bytes = record.payload_bytes;
      event.name = event.payload + record.payload_bytes + 1;
      event.sender = event.name + record.name_bytes + 1;
      event.lamport_time = record.number;
      if (record.coalesce) event.flags = STARLING_EVENT_COALESCE;
      bytes_ -= record.bytes();
    } else if (record.kind == Record::Kind::success) {
      event.kind = STARLING_COMPLETE;
      event.request_id = static_cast<starling_request>(record.number);
    } else if (record.kind == Record::Kind::detailed) {
      event = unpack(at + sizeof record);
      if (!is_exempt(event.kind)) bytes_ -= record.bytes();
    } else {
      event = take_owned();
    }
    if (is_of_subscription(event.kind) && on_ordered_read) on_ordered_read(event);
    progress_.passed += is_resumed(event.kind);
    completions_ -= event.kind == STARLING_COMPLETE;
  }
  return count;
}

starling_event PendingEvents::take_owned() {
  auto& [owned, pairs] = owned_[owned_read_++];
  if (overflow_ == &owned) overflow_ = nullptr;
  if (keyring_ == &owned) keyring_ = nullptr;
  if (!is_exempt(owned.fields.kind)) bytes_ -= owned.bytes();

  for (std::string* text : {&owned.name, &owned.sender, &owned.topic}) replace_nuls(*text);
  for (auto& [key, value] : owned.pairs) {
    replace_nuls(key);
    pairs.push_back({key.c_str(), value.c_str(), value.size()});
  }
  starling_event event = owned.fields;
  event.size = sizeof event;
  event.name = owned.name.c_str();
  event.sender = owned.sender.c_str();
  if (owned.buffer.empty() && !owned.payload_owner) {
    event.payload = owned.payload.c_str();
    event.payload_bytes = owned.payload.size();
  }
  event.pairs = pairs.data();
  event.pair_count = pairs.size();
  event.topic = owned.topic.c_str();
  event.id = owned.id.c_str();
  event.cursor = owned.cursor.c_str();
  return event;
}

}  // namespace starling::capi
