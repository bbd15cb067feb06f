#include "core/serf/event_buffer.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "wire/base/check.h"

namespace starling {

namespace {

constexpr std::uint32_t name_bytes_mask = (1u << 26) - 1;

std::size_t index_entries(EventBufferLimits limits) {
  return std::bit_ceil(std::size_t{limits.events_max}) * 2;
}

// Hashes an event's content. The time is spread over all bits first, because XXH3 mixes a name of
// up to three bytes with its seed so weakly that "e1" at time 1 would collide with "e2" at time 2.
std::uint64_t hash_event(LamportTime time, std::string_view name, Bytes payload) {
  const std::uint64_t spread = to_number(time) * 0x9e37'79b9'7f4a'7c15;
  return hash_bytes(payload, hash_bytes(as_bytes(name), spread ^ spread >> 32));
}

}  // namespace

std::size_t EventBuffer::footprint(EventBufferLimits limits) {
  Footprint footprint;
  footprint.make_zeroed<RingSlot>(limits.slots);
  footprint.make<Record>(limits.events_max);
  for (int index = 0; index < 2; ++index) footprint.make<std::uint32_t>(index_entries(limits));
  footprint.make<std::byte>(limits.storage_bytes);
  return footprint.total();
}

EventBuffer::EventBuffer(Arena& arena, EventBufferLimits limits, HashKey key)
    : key_(key), clock_(LamportTime{1}) {
  CHECK(limits.slots > 0 && limits.events_max > 0 && limits.events_max < (1u << 30));
  slots_ = arena.make_zeroed<RingSlot>(limits.slots);
  records_ = arena.make_zeroed<Record>(limits.events_max);
  for (auto* const index : {&contents_, &ids_}) {
    *index = arena.make<std::uint32_t>(index_entries(limits));
  }
  index_mask_ = static_cast<std::uint32_t>(ids_.size()) - 1;
  storage_ = arena.make<std::byte>(limits.storage_bytes);
}

EventBuffer::Verdict EventBuffer::accept(LamportTime time, std::string_view name, Bytes payload,
                                         const Origin& origin) {
  if (!clock_.is_plausible(time)) return Verdict::implausible;
  clock_.witness(time);
  if (time < minimum_) return Verdict::before_minimum;
  if (time < oldest_accepted()) return Verdict::too_old;

  const Event event{name, payload};
  const std::uint64_t hash = to_number(id_of(time, event));
  Record* known = find(time, event);
  const bool replaced = known != nullptr && ((known->provisional != 0 && !origin.provisional) ||
                                             (known->undelivered != 0 && origin.silent));
  if (known != nullptr && !replaced) {
    count_up(known->delivery.copies);
    count_up(known->delivery.progress.duplicates);
    return Verdict::duplicate;
  }
  const Bytes parts = origin.parts.size() > event_parts_bytes_max ? Bytes{} : origin.parts;
  if (!make_space(time, name.size() + payload.size() + parts.size())) return Verdict::no_space;
  if (replaced) {
    known = find(time, event);  // compaction may have moved it
    if (known != nullptr) remove(static_cast<std::uint32_t>(known - records_.data()));
  }
  Record& record = append(time, hash, event, parts);
  record.coalesce = origin.coalesce;
  record.undelivered = !origin.silent;
  record.provisional = origin.provisional;
  if (!origin.provisional) sum_ += hash;
  if (origin.silent) return Verdict::fresh;
  undelivered_from_ = undelivered_ == 0 ? time : std::min(undelivered_from_, time);
  ++undelivered_;
  return Verdict::fresh;
}

bool EventBuffer::select_provisional() {
  for (Record& record : records_.first(records_used_)) record.selected = record.provisional;
  return has_selected();
}

bool EventBuffer::has_selected() const {
  return std::ranges::any_of(records_.first(records_used_), [this](const Record& record) {
    return record.selected != 0 && live(record);
  });
}

void EventBuffer::confirm_provisional() {
  for (Record& record : records_.first(records_used_)) {
    if (record.selected == 0 || !live(record)) continue;
    record.provisional = record.selected = 0;
    sum_ += record.hash;
  }
}

EventId EventBuffer::id_of(LamportTime time, const Event& event) {
  return EventId{hash_event(time, event.name, event.payload)};
}

LamportTime EventBuffer::oldest_in_window() const {
  const std::uint64_t now = to_number(clock_.time());
  return LamportTime{now > slots_.size() ? now - slots_.size() : 0};
}

LamportTime EventBuffer::oldest_accepted() const {
  return std::max({oldest_in_window(), minimum_, kept_from_});
}

EventBuffer::Held EventBuffer::held(Record& record) {
  const Event event = view(record);
  return {.id = EventId{record.hash},
          .time = record.time,
          .event = event,
          .parts = event.parts,
          .coalesce = record.coalesce != 0,
          .delivery = &record.delivery};
}

std::optional<EventBuffer::Held> EventBuffer::find(EventId id) {
  Record* const record = record_of(id);
  if (record == nullptr) return std::nullopt;
  return held(*record);
}

DeliveryRecord* EventBuffer::delivery_record_of(EventId id) {
  Record* const record = record_of(id);
  return record != nullptr ? &record->delivery : nullptr;
}

EventId EventBuffer::shortest(EventId id) {
  const Record* const first = indexed_as(short_id(id));
  return first != nullptr && first->hash == to_number(id) ? short_id(id) : id;
}

EventBuffer::Record* EventBuffer::record_of(EventId id) {
  Record* record = indexed_as(short_id(id));
  if (!is_short(id) && (record == nullptr || record->hash != to_number(id)))
    record = indexed_as(id);
  return record != nullptr && record->provisional == 0 ? record : nullptr;
}

EventBuffer::Record* EventBuffer::indexed_as(EventId id) {
  const std::uint32_t number = *id_entry(id);
  return number != 0 && live(records_[number - 1]) ? &records_[number - 1] : nullptr;
}

// Returns the index entry for this full or short id, or the empty entry where it would be inserted.
std::uint32_t* EventBuffer::id_entry(EventId id) {
  const std::uint64_t mask = is_short(id) ? UINT32_MAX : UINT64_MAX;
  std::size_t at = key_.of(NameHash{to_number(id)}) & index_mask_;
  while (ids_[at] != 0 && (records_[ids_[at] - 1].hash & mask) != to_number(id)) {
    at = (at + 1) & index_mask_;
  }
  return &ids_[at];
}

bool EventBuffer::displaces(LamportTime time, std::size_t bytes) const {
  if (undelivered_ == 0) return false;
  const bool next_lap =
      undelivered_from_ < time && to_number(time) - to_number(undelivered_from_) >= slots_.size();
  return next_lap || !fits(bytes);
}

std::optional<LamportTime> EventBuffer::first_missing(LamportTime from, LamportTime to) const {
  const std::uint64_t end = std::min(to_number(to), to_number(clock_.time()));
  std::uint64_t time = std::max(to_number(from), to_number(oldest_accepted()));
  for (; time < end; ++time) {
    const RingSlot& slot = slot_of(LamportTime{time});
    if (slot.count == 0 || to_number(slot.time) < time) return LamportTime{time};
  }
  return std::nullopt;
}

void EventBuffer::raise_minimum(LamportTime minimum) {
  if (minimum_ < minimum && clock_.is_plausible(minimum)) minimum_ = minimum;
}

EventBuffer::RingSlot& EventBuffer::slot_of(LamportTime time) {
  return slots_[to_number(time) % slots_.size()];
}
const EventBuffer::RingSlot& EventBuffer::slot_of(LamportTime time) const {
  return slots_[to_number(time) % slots_.size()];
}

// Returns true if the record is still stored. Comparing the times is enough, because a slot never
// goes back to a time that it has replaced.
bool EventBuffer::live(const Record& record) const {
  const RingSlot& slot = slot_of(record.time);
  return record.gone == 0 && slot.count > 0 && slot.time == record.time;
}

EventBuffer::Event EventBuffer::view(const Record& record) const {
  const Bytes bytes = Bytes(storage_).subspan(record.at, record.name_bytes + record.payload_bytes);
  return {as_text(bytes.first(record.name_bytes)), bytes.subspan(record.name_bytes),
          Bytes(storage_).subspan(record.at + bytes.size(), record.parts_bytes),
          record.delivery.received_at};
}

// Includes the time, because the same name and payload may be sent many times.
std::uint32_t EventBuffer::hash_content(LamportTime time, const Event& event) const {
  return static_cast<std::uint32_t>(key_.of(NameHash{to_number(time)}) + key_.of(event.name) +
                                    key_.of(as_text(event.payload)));
}

// Returns the index entry for this content, or the empty entry where it would be inserted.
std::uint32_t* EventBuffer::content_entry(std::uint32_t content_hash, LamportTime time,
                                          const Event& event) {
  std::size_t at = content_hash & index_mask_;
  for (; contents_[at] != 0; at = (at + 1) & index_mask_) {
    const Record& record = records_[contents_[at] - 1];
    if (record.content_hash != content_hash || record.time != time) continue;
    const Event known = view(record);
    if (known.name == event.name && equal(known.payload, event.payload)) break;
  }
  return &contents_[at];
}

EventBuffer::Record* EventBuffer::find(LamportTime time, const Event& event) {
  const std::uint32_t same = *content_entry(hash_content(time, event), time, event);
  return same != 0 && live(records_[same - 1]) ? &records_[same - 1] : nullptr;
}

std::uint32_t EventBuffer::events_read(LamportTime time, const Event& event) const {
  const std::uint32_t hash = hash_content(time, event);
  std::uint32_t read = 0;
  while (contents_[(hash + read) & index_mask_] != 0) ++read;
  return read;
}

bool EventBuffer::fits(std::size_t bytes) const {
  return records_used_ < records_.size() && bytes <= storage_.size() - storage_used_;
}

// Returns true above 7/8 full, where a compaction would have to be repeated too soon.
bool EventBuffer::nearly_full(std::size_t bytes) const {
  return bytes_live_ + bytes > storage_.size() - storage_.size() / 8 ||
         events_ >= records_.size() - records_.size() / 8;
}

bool EventBuffer::make_space(LamportTime time, std::size_t bytes) {
  if (fits(bytes)) return true;
  if (bytes > storage_.size()) return false;
  while (nearly_full(bytes)) {
    RingSlot* lowest = lowest_before(time);
    if (lowest == nullptr) break;
    kept_from_ = LamportTime{to_number(lowest->time) + 1};
    drop_slot(*lowest);
    ++evicted_slots_;
  }
  // Reject the event if compaction would free less than 1/8 of both the records and the storage.
  // Otherwise every further event would trigger a compaction.
  if (records_used_ - events_ < records_.size() / 8 &&
      storage_used_ - bytes_live_ < storage_.size() / 8) {
    return false;
  }
  compact();
  return fits(bytes);
}

EventBuffer::RingSlot* EventBuffer::lowest_before(LamportTime time) {
  RingSlot* lowest = nullptr;
  for (RingSlot& slot : slots_) {
    if (slot.count == 0 || slot.time >= time) continue;
    if (lowest == nullptr || slot.time < lowest->time) lowest = &slot;
  }
  return lowest;
}

void EventBuffer::drop_all() {
  for (RingSlot& slot : slots_) {
    if (slot.count > 0) drop_slot(slot);
  }
  compact();  // a later event of the same time would revive a record
  minimum_ = kept_from_ = {};
}

void EventBuffer::drop_slot(RingSlot& slot) {
  for (std::uint32_t at = slot.first; at != nothing; at = records_[at].next) {
    undelivered_ -= records_[at].undelivered;
    if (records_[at].provisional == 0) sum_ -= records_[at].hash;
  }
  events_ -= slot.count;
  bytes_live_ -= slot.bytes;
  slot = {};
}

// The record's bytes stay in storage until the next compaction.
void EventBuffer::remove(std::uint32_t number) {
  Record& record = records_[number];
  RingSlot& slot = slot_of(record.time);
  std::uint32_t before = nothing;
  for (std::uint32_t at = slot.first; at != number; at = records_[at].next) before = at;
  (before == nothing ? slot.first : records_[before].next) = record.next;
  if (slot.last == number) slot.last = before;
  const std::uint32_t bytes = record.name_bytes + record.payload_bytes + record.parts_bytes;
  --slot.count;
  --slot.linked;
  slot.bytes -= bytes;
  --events_;
  bytes_live_ -= bytes;
  undelivered_ -= record.undelivered;
  if (record.provisional == 0) sum_ -= record.hash;
  record.gone = 1;
  if (slot.count == 0) slot = {};
}

void EventBuffer::compact() {
  ++compactions_;
  for (const auto index : {contents_, ids_}) std::ranges::fill(index, 0u);
  for (RingSlot& slot : slots_) slot.linked = 0;
  std::uint32_t kept = 0, used = 0;
  for (std::uint32_t number = 0; number < records_used_; ++number) {
    Record record = records_[number];
    if (!live(record)) continue;
    const std::uint32_t bytes = record.name_bytes + record.payload_bytes + record.parts_bytes;
    if (bytes > 0) std::memmove(&storage_[used], &storage_[record.at], bytes);
    record.at = used;
    used += bytes;
    records_[kept] = record;
    link(kept++);
  }
  records_used_ = kept;
  storage_used_ = used;
}

// Appends a record to its slot's list and adds it to each index.
void EventBuffer::link(std::uint32_t number) {
  Record& record = records_[number];
  RingSlot& slot = slot_of(record.time);
  record.next = nothing;
  (slot.linked == 0 ? slot.first : records_[slot.last].next) = number;
  slot.last = number;
  ++slot.linked;

  const EventId whole{record.hash};
  const EventId id = indexed_as(short_id(whole)) == nullptr ? short_id(whole) : whole;
  for (std::uint32_t* const entry :
       {content_entry(record.content_hash, record.time, view(record)), id_entry(id)}) {
    if (*entry == 0 || !live(records_[*entry - 1])) *entry = number + 1;
  }
}

EventBuffer::Record& EventBuffer::append(LamportTime time, std::uint64_t hash, const Event& event,
                                         Bytes parts) {
  RingSlot& slot = slot_of(time);
  if (slot.count > 0 && slot.time != time) drop_slot(slot);
  const auto name_bytes = static_cast<std::uint32_t>(event.name.size());
  const auto payload_bytes = static_cast<std::uint32_t>(event.payload.size());
  std::uint32_t at = storage_used_;
  const auto put = [&](Bytes bytes) {
    if (!bytes.empty()) std::memcpy(&storage_[at], bytes.data(), bytes.size());
    at += static_cast<std::uint32_t>(bytes.size());
  };
  put(as_bytes(event.name));
  put(event.payload);
  put(parts);
  const std::uint32_t content_hash = hash_content(time, event);
  records_[records_used_] = {.time = time,
                             .hash = hash,
                             .content_hash = content_hash,
                             .at = storage_used_,
                             .payload_bytes = payload_bytes,
                             .name_bytes = name_bytes & name_bytes_mask,
                             .coalesce = 0,
                             .undelivered = 0,
                             .provisional = 0,
                             .selected = 0,
                             .gone = 0,
                             .next = nothing,
                             .parts_bytes = static_cast<std::uint16_t>(parts.size()),
                             .delivery = {.copies = 1}};
  const std::uint32_t bytes = at - storage_used_;
  storage_used_ = at;

  slot.time = time;
  ++slot.count;
  slot.bytes += bytes;
  ++events_;
  bytes_live_ += bytes;
  link(records_used_++);
  return records_[records_used_ - 1];
}

}  // namespace starling
