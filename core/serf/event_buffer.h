// EventBuffer: the ring of recent user events. It rejects duplicates, supplies the events for
// push/pull, and holds undelivered events so that the application receives them in order.
//
// protocol/serf sections 7 and 9. Gossip delivers an event many times and push/pull replays the
// whole ring, so every node remembers the events of the last `slots` Lamport times. A slot holds
// the events of one time, and a newer time that maps to the slot replaces them.
//
// Storage: names and payloads are appended to one byte buffer, which is compacted when full. If
// compaction would free too little, the slots with the lowest times are evicted, and times up to
// theirs then count as too old. The ring thus shrinks but never admits a duplicate.
//
// Ids: starling peers refer to events by id, so events are indexed by id as well as by content
// (time, name and payload). Ids are unkeyed hashes, so a sender can craft two events with the same
// id. The later one is then found only by content and spreads by push/pull. A short id, half of the
// full id, is almost always unique within the buffer. On a collision it refers to the first event,
// and later events are found only by their full id.
//
// Provisional events: a push/pull strips the parts that Serf does not define, such as the position
// of a Serf copy in its log. The caller can store such an event as provisional. It then counts as
// missing when starling peers compare events, and is delivered only after a starling peer has sent
// it or after confirm_provisional().
//
// Owned by one shard and called on its thread. Bounds: `limits`, with all memory from the arena.
// accept() is amortized O(1).
#pragma once

#include <algorithm>
#include <optional>
#include <span>

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/time.h"
#include "core/serf/lamport.h"
#include "core/serf/stop_rule.h"
#include "wire/base/types.h"
#include "wire/extension.h"

namespace starling {

struct EventBufferLimits {
  std::uint32_t slots = 512;               // push/pull always has 512 slots on the wire
  std::uint32_t events_max = 8192;         // total over all slots
  std::uint32_t storage_bytes = 1u << 20;  // names and payloads
};

// How one event reached this node and how far its gossip has progressed. Counts saturate at 255.
struct DeliveryRecord {
  Instant received_at{};
  StopRule rule;
  GossipProgress progress;
  EventSource source = EventSource::gossip;
  std::uint8_t copies = 0;  // full copies received
  std::uint8_t ids = 0;     // announcements of its id received
  std::uint8_t served = 0;  // copies sent on request
  bool requested = false;   // a peer has requested it since the last round
};
inline void count_up(std::uint8_t& count, std::uint32_t more = 1) {
  count = static_cast<std::uint8_t>(std::min<std::uint32_t>(255, count + more));
}

class EventBuffer {
 public:
  enum class Verdict : std::uint8_t {
    fresh,           // deliver it and rebroadcast the received bytes
    duplicate,       // seen before
    too_old,         // older than the ring, or its time was evicted
    before_minimum,  // older than the minimum set by the snapshot or a join
    no_space,        // larger than the storage, or events of its time fill the storage
    implausible,     // its time is implausibly far ahead; see lamport.h
  };
  struct Event {
    std::string_view name;
    Bytes payload;
    // These are set in results, and ignored in arguments.
    Bytes parts = {};
    Instant received_at{};
  };

  // The clock starts at 1, as in Serf. `key` makes hash table positions unpredictable to senders.
  EventBuffer(Arena& arena, EventBufferLimits limits, HashKey key);
  static std::size_t footprint(EventBufferLimits limits);

  // accept() witnesses the time of a received or sent event, then checks and stores the event. A
  // fresh event is undelivered until deliver() reports it. `parts` holds the extensions that Serf
  // does not define, at most event_parts_bytes_max.
  struct Origin {
    bool coalesce = false;
    Bytes parts;
    bool provisional = false;
    bool silent = false;  // a sender log delivers the event, so deliver() never reports it
  };
  Verdict accept(LamportTime time, std::string_view name, Bytes payload, const Origin& origin);
  Verdict accept(LamportTime time, std::string_view name, Bytes payload, bool coalesce = false,
                 Bytes parts = {}) {
    return accept(time, name, payload, {.coalesce = coalesce, .parts = parts});
  }
  // Selects the present provisional events for confirm_provisional(). Returns false if there is
  // none.
  bool select_provisional();
  // Returns true while a selected event has not been replaced.
  bool has_selected() const;
  // Turns the selected events into regular ones. Call when no starling peer has their parts.
  void confirm_provisional();

  // A stored event, with everything needed to send it. Views are valid until the next accept().
  struct Held {
    EventId id;
    LamportTime time;
    Event event;
    Bytes parts;
    bool coalesce;
    DeliveryRecord* delivery;
  };
  // Returns the event's id: a hash of the time, name and payload.
  static EventId id_of(LamportTime time, const Event& event);
  // Looks up an event by its full or short id.
  std::optional<Held> find(EventId id);
  // Like find(), but returns only the delivery record, or nullptr if the event is not stored.
  DeliveryRecord* delivery_record_of(EventId id);
  // Returns the short id if it refers to this event in this buffer, and otherwise the full id.
  EventId shortest(EventId id);
  // Calls on_event(Held) for the events older than `before`, newest time first, until on_event
  // returns false. Skips provisional events. Visits at most `slots` slots.
  template <class OnEvent>
  void newest_first(LamportTime before, OnEvent&& on_event);
  // Forgets all events, delivered or not, and the minimum time. The clock stays.
  void drop_all();
  // Events before this time are rejected.
  LamportTime oldest_accepted() const;
  // The same for a peer with this clock that has always been a member.
  LamportTime oldest_in_window() const;

  // Returns the number of events that deliver() has not reported yet.
  std::uint32_t undelivered() const { return undelivered_; }
  // Returns true if accepting an event of this time and size might drop undelivered events. The
  // caller should deliver them first.
  bool displaces(LamportTime time, std::size_t bytes) const;
  // Calls on_event(Held) for the undelivered events up to time `last`, ordered by time and then by
  // arrival. Stops when on_event returns false, and that event stays undelivered. Visits at most
  // `slots` slots.
  template <class OnEvent>
  void deliver(LamportTime last, OnEvent&& on_event);

  LamportTime time() const { return clock_.time(); }
  // See LamportClock::is_plausible.
  bool is_plausible(LamportTime time) const { return clock_.is_plausible(time); }
  // Witnesses a peer's clock from a push/pull.
  void witness_clock(LamportTime remote) { clock_.witness_clock(remote); }
  // Adopts the clock of the cluster being joined.
  void join_clock(LamportTime remote) { clock_.join_clock(remote); }
  // Witnesses a time from the snapshot.
  void witness(LamportTime seen) { clock_.witness(seen); }
  LamportTime minimum() const { return minimum_; }
  // Returns the first time in [from, to) for which no event has arrived but one would still be
  // accepted. Visits at most `slots` slots.
  std::optional<LamportTime> first_missing(LamportTime from, LamportTime to) const;
  bool misses(LamportTime from, LamportTime to) const {
    return first_missing(from, to).has_value();
  }
  // Rejects events before `minimum` from now on. Ignores a lower or implausible value.
  void raise_minimum(LamportTime minimum);

  // Visits the slot at a ring position below slots(). Returns false if it is empty. Otherwise calls
  // on_slot(LamportTime, count) and then on_event(Event) for each event in arrival order. Views are
  // valid until the next accept().
  template <class OnSlot, class OnEvent>
  bool visit_slot(std::uint32_t position, OnSlot&& on_slot, OnEvent&& on_event) const;

  // Returns a checksum that is equal for buffers with the same events, ignoring provisional ones.
  std::uint32_t digest() const { return static_cast<std::uint32_t>(sum_ >> 32); }

  std::uint32_t slots() const { return static_cast<std::uint32_t>(slots_.size()); }
  std::uint32_t events() const { return events_; }
  std::uint64_t evicted_slots() const { return evicted_slots_; }
  // Returns the number of compactions. Each costs a pass over the whole storage.
  std::uint64_t compactions() const { return compactions_; }
  // Returns the number of index entries that accept() would probe for this event.
  std::uint32_t events_read(LamportTime time, const Event& event) const;

 private:
  static constexpr std::uint32_t nothing = UINT32_MAX;
  struct RingSlot {
    LamportTime time{};
    std::uint32_t first, last;  // record indexes
    std::uint32_t count = 0;    // zero: empty
    std::uint32_t bytes = 0;
    std::uint32_t linked = 0;  // records in the list; recounted during compaction
  };
  // Records are in arrival order, and so are their bytes in storage_.
  struct Record {
    LamportTime time;
    std::uint64_t hash;          // the event's id; equal on every node
    std::uint32_t content_hash;  // keyed hash for the content index, before masking
    std::uint32_t at, payload_bytes;
    std::uint32_t name_bytes : 26;
    std::uint32_t coalesce : 1;
    std::uint32_t undelivered : 1;
    std::uint32_t provisional : 1;
    std::uint32_t selected : 1;
    std::uint32_t gone : 1;  // replaced by another record
    std::uint32_t next;      // next record in the same slot
    std::uint16_t parts_bytes;
    DeliveryRecord delivery;
  };

  RingSlot& slot_of(LamportTime time);
  const RingSlot& slot_of(LamportTime time) const;
  bool live(const Record& record) const;
  Event view(const Record& record) const;
  Held held(Record& record);
  Record* find(LamportTime time, const Event& event);
  std::uint32_t* id_entry(EventId id);
  Record* indexed_as(EventId id);
  Record* record_of(EventId id);
  std::uint32_t* content_entry(std::uint32_t content_hash, LamportTime time, const Event& event);
  bool make_space(LamportTime time, std::size_t bytes);
  bool nearly_full(std::size_t bytes) const;
  bool fits(std::size_t bytes) const;
  RingSlot* lowest_before(LamportTime time);
  void compact();
  Record& append(LamportTime time, std::uint64_t hash, const Event& event, Bytes parts);
  void drop_slot(RingSlot& slot);
  void remove(std::uint32_t number);
  void link(std::uint32_t number);

  std::uint32_t hash_content(LamportTime time, const Event& event) const;

  HashKey key_;
  std::span<RingSlot> slots_;
  std::span<Record> records_;
  // Both indexes use open addressing and store the record number + 1.
  std::span<std::uint32_t> contents_;
  // Maps each short id to its first event. A later event with the same short id is entered under
  // its full id.
  std::span<std::uint32_t> ids_;
  std::span<std::byte> storage_;
  std::uint32_t index_mask_ = 0;
  std::uint32_t records_used_ = 0, storage_used_ = 0;  // including dead records
  std::uint32_t events_ = 0, bytes_live_ = 0;
  LamportClock clock_;
  LamportTime minimum_{};
  LamportTime kept_from_{};  // times before this one were evicted
  std::uint32_t undelivered_ = 0;
  // No undelivered event has an earlier time. Meaningless if all events are delivered.
  LamportTime undelivered_from_{};
  std::uint64_t evicted_slots_ = 0, compactions_ = 0;
  std::uint64_t sum_ = 0;  // sum of the ids of all stored events that are not provisional
};

template <class OnSlot, class OnEvent>
bool EventBuffer::visit_slot(std::uint32_t position, OnSlot&& on_slot, OnEvent&& on_event) const {
  const RingSlot& slot = slots_[position];
  if (slot.count == 0) return false;
  on_slot(slot.time, slot.count);
  for (std::uint32_t at = slot.first; at != nothing; at = records_[at].next)
    on_event(view(records_[at]));
  return true;
}

template <class OnEvent>
void EventBuffer::newest_first(LamportTime before, OnEvent&& on_event) {
  std::uint64_t time = std::min(to_number(before), to_number(clock_.time()));
  for (std::size_t steps = slots_.size(); steps > 0 && time > 0; --steps) {
    const RingSlot& slot = slot_of(LamportTime{--time});
    if (slot.count == 0 || to_number(slot.time) != time) continue;
    for (std::uint32_t at = slot.first; at != nothing; at = records_[at].next) {
      if (records_[at].provisional == 0 && !on_event(held(records_[at]))) return;
    }
  }
}

template <class OnEvent>
void EventBuffer::deliver(LamportTime last, OnEvent&& on_event) {
  // time of the first provisional event, which stays undelivered
  std::optional<LamportTime> provisional;
  // All undelivered events are within one lap of the ring; see displaces().
  for (std::size_t steps = slots_.size();
       steps > 0 && undelivered_ > 0 && undelivered_from_ <= last; --steps) {
    RingSlot& slot = slot_of(undelivered_from_);
    const bool holds = slot.count > 0 && slot.time == undelivered_from_;
    for (std::uint32_t at = holds ? slot.first : nothing; at != nothing; at = records_[at].next) {
      Record& record = records_[at];
      if (record.undelivered == 0) continue;
      if (record.provisional != 0) {
        if (!provisional) provisional = record.time;
        continue;
      }
      if (!on_event(held(record))) {
        undelivered_from_ = provisional.value_or(undelivered_from_);
        return;
      }
      record.undelivered = 0;
      --undelivered_;
    }
    if (to_number(undelivered_from_) == UINT64_MAX) break;
    undelivered_from_ = LamportTime{to_number(undelivered_from_) + 1};
  }
  undelivered_from_ = provisional.value_or(undelivered_from_);
}

}  // namespace starling
