// The ring of recent user events: refuses duplicates, feeds push/pull, and keeps what the node's
// owner has not been told yet, so that it can be told in order.
//
// protocol/serf sections 7 and 9. Gossip delivers an event many times and push/pull replays the
// whole ring, so every node remembers the events of the last `slots` Lamport times. A slot holds
// the events of one time; a newer time that maps to the slot replaces it.
//
// Names and payloads live in one byte buffer, appended in order of arrival; what slots no longer
// hold is squeezed out when the buffer is full. If that does not make enough room, the slots with
// the lowest times are evicted and times up to theirs count as too old from then on: a smaller
// ring, never a duplicate. Owned by one shard, called on its shard.
//
// Members of our kind talk about events by their ids, so an event is found by its id, too, and has
// a story: by which rule it travels, and what has happened to it here. Ids have no key, so whoever
// chooses payloads can make two events with one id; the later one is then found by its words only,
// and travels by push/pull. Half of an id nearly always tells an event from all others that are
// held: the first event with that half is found by it, too, and later ones by their whole id only.
//
// What a push/pull brings has lost what Serf does not know of, such as the stamp of an ordered
// event. It may be taken as uncertain: then it counts as missing wherever members of our kind
// compare their events, and is told only when one of them has sent it, or after make_certain(). A
// stamp that comes later still takes its place, so that all have the same in the end.
//
// Bounds: `limits`, all memory from the arena. `accept` is O(1), amortised over the squeezes.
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
  std::uint32_t slots = 512;               // on the wire, push/pull always has 512
  std::uint32_t events_max = 8192;         // over all slots
  std::uint32_t storage_bytes = 1u << 20;  // names and payloads
};

// What an event has been through at this node. Counts stop at 255.
struct DeliveryRecord {
  Instant came{};
  StopRule rule;
  GossipProgress progress;
  EventSource source = EventSource::gossip;
  std::uint8_t copies = 0;   // times that the event itself came
  std::uint8_t ids = 0;      // times that its id came
  std::uint8_t answers = 0;  // times that we sent it to somebody who asked
  bool asked = false;        // somebody has asked since the last round
  std::uint32_t listed = 0;  // the last list of somebody else's events that named it, by number
};
inline void count_up(std::uint8_t& count, std::uint32_t more = 1) {
  count = static_cast<std::uint8_t>(std::min<std::uint32_t>(255, count + more));
}

class EventBuffer {
 public:
  enum class Verdict : std::uint8_t {
    fresh,           // deliver it and re-broadcast the received bytes
    duplicate,       // seen before
    too_old,         // behind the ring, or of an evicted time
    before_minimum,  // older than the snapshot or the join asked for
    no_space,        // larger than the storage, or its time alone fills it
    not_believed,    // its time cannot be true, see lamport.h
  };
  struct Event {
    std::string_view name;
    Bytes payload;
  };

  // The clock starts at 1, as Serf's does.
  // `key`: where events go; nobody who sends them can tell.
  EventBuffer(Arena& arena, EventBufferLimits limits, HashKey key);
  static std::size_t footprint(EventBufferLimits limits);

  // An event received or sent: witnesses its time, then judges and stores it. A fresh one is
  // untold. `parts`: what it has that Serf does not know of, at most event_parts_bytes_max.
  struct Origin {
    bool coalesce = false;
    Bytes parts;
    bool uncertain = false;
  };
  Verdict accept(LamportTime time, std::string_view name, Bytes payload, const Origin& origin);
  Verdict accept(LamportTime time, std::string_view name, Bytes payload, bool coalesce = false,
                 Bytes parts = {}) {
    return accept(time, name, payload, {.coalesce = coalesce, .parts = parts});
  }
  // Those that are uncertain are not any longer: nobody has sent them.
  void make_certain();

  // An event that is held, as it can be sent. Views are valid until the next accept().
  struct Held {
    EventId id;
    LamportTime time;
    Event event;
    Bytes parts;
    bool coalesce;
    bool repeated;  // the owner was told of it before it had its stamp
    DeliveryRecord* delivery;
  };
  // Equal events with different stamps are different events. Nothing else of `parts` counts.
  static EventId id_of(LamportTime time, const Event& event, Bytes parts = {});
  // Whether an event of this time has these words, whatever its stamp.
  bool has_words(LamportTime time, const Event& event) {
    return find(time, id_of(time, event), event, {}) != nullptr;
  }
  // By a whole id or a short one.
  std::optional<Held> find(EventId id);
  // The same for who wants nothing else; nullptr: not held.
  DeliveryRecord* delivery_record_of(EventId id);
  // The short id if that means this event here, and else the whole one.
  EventId shortest(EventId id);
  // Calls on_event(Held) for the events before the time `before`, newest time first, until it says
  // false. At most `slots` steps beside the events.
  template <class OnEvent>
  void newest_first(LamportTime before, OnEvent&& on_event);
  // Events before this time are refused.
  LamportTime oldest_accepted() const;

  // Events that tell() has not passed on.
  std::uint32_t untold() const { return untold_; }
  // Whether accept() might drop untold events for one of this time and size: tell them first.
  bool displaces(LamportTime time, std::size_t bytes) const;
  // Calls on_event(Held) for the untold events up to the time `last`: by time, those of one time in
  // order of arrival. Stops when on_event says false; that event stays untold. At most `slots`
  // steps beside the events.
  template <class OnEvent>
  void tell(LamportTime last, OnEvent&& on_event);

  LamportTime time() const { return clock_.time(); }
  // See LamportClock::believes.
  bool believes(LamportTime time) const { return clock_.believes(time); }
  // A sender's clock from push/pull.
  void witness_clock(LamportTime remote) { clock_.witness_clock(remote); }
  // The clock of a cluster that we join.
  void join_clock(LamportTime remote) { clock_.join_clock(remote); }
  // A time from the snapshot.
  void witness(LamportTime seen) { clock_.witness(seen); }
  LamportTime minimum() const { return minimum_; }
  // The first time from `from` on and before `to` of which no event came, though one still could.
  // At most `slots` steps.
  std::optional<LamportTime> first_missing(LamportTime from, LamportTime to) const;
  bool misses(LamportTime from, LamportTime to) const {
    return first_missing(from, to).has_value();
  }
  // Events before this are dropped; never lowers it. One that the clock does not believe says
  // nothing.
  void raise_minimum(LamportTime minimum);

  // Calls on_slot(LamportTime, count) for a slot that holds events and on_empty_slot() otherwise,
  // then on_event(Event) for each of its events in order of arrival; slots in order of position.
  // Views are valid until the next accept().
  template <class OnSlot, class OnEmptySlot, class OnEvent>
  void for_each_slot(OnSlot&& on_slot, OnEmptySlot&& on_empty_slot, OnEvent&& on_event) const;

  // The same for two buffers with the same events.
  std::uint32_t digest() const { return static_cast<std::uint32_t>(sum_ >> 32); }

  std::uint32_t slots() const { return static_cast<std::uint32_t>(slots_.size()); }
  std::uint32_t events() const { return events_; }
  std::uint64_t evicted_slots() const { return evicted_slots_; }
  // How often the storage was squeezed: each costs a pass over all of it.
  std::uint64_t squeezes() const { return squeezes_; }
  // How many events accept() compares with this one.
  std::uint32_t events_read(LamportTime time, const Event& event, Bytes stamp = {}) const;

 private:
  static constexpr std::uint32_t nothing = UINT32_MAX;
  struct RingSlot {
    LamportTime time{};
    std::uint32_t first, last;  // records
    std::uint32_t count = 0;    // zero: empty
    std::uint32_t bytes = 0;
    std::uint32_t linked = 0;  // while squeezing: how many of them are in the list again
  };
  // Records are in order of arrival; their bytes lie in the same order in storage_.
  struct Record {
    LamportTime time;
    std::uint64_t hash;         // the same on every node
    std::uint32_t place;        // in the index of words, before it is masked
    std::uint32_t stamp_place;  // in that of events with stamps
    std::uint32_t at, payload_bytes;
    std::uint32_t name_bytes : 26;
    std::uint32_t coalesce : 1;
    std::uint32_t untold : 1;
    std::uint32_t uncertain : 1;
    std::uint32_t gone : 1;  // another has taken its place
    std::uint32_t stamped : 1;
    std::uint32_t repeated : 1;  // its words were told before, without the stamp
    std::uint32_t next;          // of the same slot
    std::uint16_t parts_bytes;
    DeliveryRecord delivery;
  };

  RingSlot& slot_of(LamportTime time);
  const RingSlot& slot_of(LamportTime time) const;
  bool live(const Record& record) const;
  Event view(const Record& record) const;
  Held held(Record& record);
  Record* find(LamportTime time, EventId id, const Event& event, Bytes stamp);
  std::uint32_t* place_of_id(EventId id);
  Record* noted_as(EventId id);
  Record* record_of(EventId id);
  std::uint32_t* place_of_words(std::uint32_t place, LamportTime time, const Event& event);
  bool make_space(LamportTime time, std::size_t bytes);
  bool crowded(std::size_t bytes) const;
  bool fits(std::size_t bytes) const;
  RingSlot* lowest_before(LamportTime time);
  void squeeze();
  Record& append(LamportTime time, std::uint64_t hash, const Event& event, Bytes stamp,
                 Bytes parts);
  void drop_slot(RingSlot& slot);
  void remove(std::uint32_t number);
  void link(std::uint32_t number);

  std::uint32_t place_of(LamportTime time, const Event& event) const;
  std::uint32_t place_of_stamp(std::uint32_t place_of_words, Bytes stamp) const;

  HashKey key_;
  std::span<RingSlot> slots_;
  std::span<Record> records_;
  // Open addressing, record number + 1. Thousands may have the same words and time, and differ in
  // their stamps: those lie apart, and of each words there is one more entry.
  std::span<std::uint32_t> stamps_;
  std::span<std::uint32_t> words_;
  std::span<std::uint32_t> ids_;  // one for each short id, and for each id that shares its own
  std::span<std::byte> storage_;
  std::uint32_t index_mask_ = 0;
  std::uint32_t records_used_ = 0, storage_used_ = 0;  // dead ones included
  std::uint32_t events_ = 0, bytes_live_ = 0;
  LamportClock clock_;
  LamportTime minimum_{};
  LamportTime kept_from_{};  // times before this one were evicted
  std::uint32_t untold_ = 0;
  LamportTime untold_from_{};  // no untold event is older; of no meaning without one
  std::uint64_t evicted_slots_ = 0, squeezes_ = 0;
  std::uint64_t sum_ = 0;  // of the hashes of all events that are held
};

template <class OnSlot, class OnEmptySlot, class OnEvent>
void EventBuffer::for_each_slot(OnSlot&& on_slot, OnEmptySlot&& on_empty_slot,
                                OnEvent&& on_event) const {
  for (const RingSlot& slot : slots_) {
    if (slot.count == 0) {
      on_empty_slot();
      continue;
    }
    on_slot(slot.time, slot.count);
    for (std::uint32_t at = slot.first; at != nothing; at = records_[at].next) {
      on_event(view(records_[at]));
    }
  }
}

template <class OnEvent>
void EventBuffer::newest_first(LamportTime before, OnEvent&& on_event) {
  std::uint64_t time = std::min(to_number(before), to_number(clock_.time()));
  for (std::size_t steps = slots_.size(); steps > 0 && time > 0; --steps) {
    const RingSlot& slot = slot_of(LamportTime{--time});
    if (slot.count == 0 || to_number(slot.time) != time) continue;
    for (std::uint32_t at = slot.first; at != nothing; at = records_[at].next) {
      if (records_[at].uncertain == 0 && !on_event(held(records_[at]))) return;
    }
  }
}

template <class OnEvent>
void EventBuffer::tell(LamportTime last, OnEvent&& on_event) {
  std::optional<LamportTime> uncertain;  // the first of them, which stays untold
  // All untold events lie within one round of the ring, see displaces().
  for (std::size_t steps = slots_.size(); steps > 0 && untold_ > 0 && untold_from_ <= last;
       --steps) {
    RingSlot& slot = slot_of(untold_from_);
    const bool holds = slot.count > 0 && slot.time == untold_from_;
    for (std::uint32_t at = holds ? slot.first : nothing; at != nothing; at = records_[at].next) {
      Record& record = records_[at];
      if (record.untold == 0) continue;
      if (record.uncertain != 0) {
        if (!uncertain) uncertain = record.time;
        continue;
      }
      if (!on_event(held(record))) {
        untold_from_ = uncertain.value_or(untold_from_);
        return;
      }
      record.untold = 0;
      --untold_;
    }
    if (to_number(untold_from_) == UINT64_MAX) break;
    untold_from_ = LamportTime{to_number(untold_from_) + 1};
  }
  untold_from_ = uncertain.value_or(untold_from_);
}

}  // namespace starling
