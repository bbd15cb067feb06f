// Streaming codec for the user state of a Serf push/pull, in bounded memory.
//
// See protocol/serf section 7. The state lists every member, so it is never held in memory as a
// whole. The reader accepts chunks of any size and passes each item to a sink; the writer emits one
// item at a time. Each is owned by one stream session and used by one thread. Nothing allocates.
#pragma once

#include "wire/serf_messages.h"
#include "wire/value_scanner.h"

namespace starling {

// size of Serf's event buffer: one slot per Lamport time
inline constexpr std::size_t event_slots = 512;

struct SerfClocks {
  LamportTime member{}, event{}, query{};
};

// Items are delivered in wire order. Go sorts the keys (EventLTime, Events, LTime, LeftMembers,
// QueryLTime, StatusLTimes), but any order is accepted. A duplicate key is delivered twice. Views
// are valid only during the call.
template <class Sink>
concept SerfStateSink = requires(Sink sink, LamportTime time, std::string_view name,
                                 const UserEvent& event) {
  sink.on_member_clock(time);
  sink.on_event_clock(time);
  sink.on_query_clock(time);
  sink.on_left_member(name);
  sink.on_status(name, time);
  sink.on_event(event);  // one event of one slot, with the slot's time
};

class SerfStateReader {
 public:
  // Bytes of the carry buffer that are reserved for a Lamport time.
  static constexpr std::size_t time_buffer_bytes = 16;

  // `carry` buffers an item that spans chunks. It must be larger than time_buffer_bytes and outlive
  // the reader. No item may exceed carry.size() - time_buffer_bytes, even if it arrives in one
  // chunk, so the result never depends on chunk boundaries. An oversized name is an error. An
  // oversized event slot (all events of one Lamport time) is skipped and counted, because losing
  // old events must not fail a join.
  explicit SerfStateReader(MutableBytes carry);

  enum class Progress : std::uint8_t { more, done };
  // Reads the bytes after type byte 2. Consumes the whole chunk and ignores bytes after the end of
  // the state. An error is final and carries the offset of the invalid item.
  template <SerfStateSink Sink>
  Decoded<Progress> feed(Bytes chunk, Sink& sink) {
    static constexpr Calls calls{
        [](void* to, LamportTime time) { static_cast<Sink*>(to)->on_member_clock(time); },
        [](void* to, LamportTime time) { static_cast<Sink*>(to)->on_event_clock(time); },
        [](void* to, LamportTime time) { static_cast<Sink*>(to)->on_query_clock(time); },
        [](void* to, std::string_view name) { static_cast<Sink*>(to)->on_left_member(name); },
        [](void* to, std::string_view name, LamportTime time) {
          static_cast<Sink*>(to)->on_status(name, time);
        },
        [](void* to, const UserEvent& event) { static_cast<Sink*>(to)->on_event(event); },
    };
    return feed_to(chunk, calls, &sink);
  }

  std::uint64_t slots_dropped() const { return slots_dropped_; }

 private:
  enum class Stage : std::uint8_t {
    map_header,
    key,
    member_clock,
    event_clock,
    query_clock,
    left_header,
    left_item,
    status_header,
    status_name,
    status_time,
    events_header,
    event_slot,
    skip_value,
    done,
  };
  enum class Item : std::uint8_t { incomplete, ready, oversized };

  // Type-erased sink, so that the state machine is compiled only once.
  struct Calls {
    void (*member_clock)(void*, LamportTime);
    void (*event_clock)(void*, LamportTime);
    void (*query_clock)(void*, LamportTime);
    void (*left_member)(void*, std::string_view);
    void (*status)(void*, std::string_view, LamportTime);
    void (*event)(void*, const UserEvent&);
  };

  Decoded<Progress> feed_to(Bytes chunk, const Calls& calls, void* sink);
  // Advances the state machine by one step. Returns false if the chunk is exhausted or on error.
  bool step(Bytes& chunk, const Calls& calls, void* sink);
  // Consumes the next value from `chunk`. `buffer` limits the value's size and holds it if it spans
  // chunks.
  Item collect(Bytes& chunk, MutableBytes buffer, Bytes& item);
  MutableBytes item_buffer() const { return carry_.first(carry_.size() - time_buffer_bytes); }
  MutableBytes time_buffer() const { return carry_.last(time_buffer_bytes); }
  // Reads the count of an array or map header (nil is 0). Returns false if more bytes are needed.
  bool collect_header(Bytes& chunk, bool map, std::uint64_t& count);
  bool collect_time(Bytes& chunk, LamportTime& time);
  bool collect_text(Bytes& chunk, std::string_view& text);

  bool read_key(Bytes& chunk);
  bool read_clock(Bytes& chunk, const Calls& calls, void* sink);
  bool read_list_header(Bytes& chunk, bool map, Stage items);
  bool read_status(Bytes& chunk, const Calls& calls, void* sink);
  bool read_slot(Bytes& chunk, const Calls& calls, void* sink);
  bool deliver_slot(Bytes slot, const Calls& calls, void* sink);
  bool skip_unknown_value(Bytes& chunk);
  void end_item(Stage next);
  void end_pair();
  void take(Bytes& chunk, std::size_t count);
  bool fail(WireFault fault);

  MutableBytes carry_;
  ValueScanner scanner_;
  std::size_t held_ = 0;  // buffered bytes of a split value
  // length of a member name kept in carry_ until its status time arrives
  std::size_t kept_name_bytes_ = 0;
  std::uint64_t value_bytes_ = 0;
  std::array<std::byte, 5> header_{};
  std::size_t header_bytes_ = 0;
  std::uint64_t offset_ = 0;
  std::uint64_t item_offset_ = 0;
  std::uint64_t pairs_left_ = 0;
  std::uint64_t items_left_ = 0;
  std::uint64_t slots_dropped_ = 0;
  const char* field_ = "";
  Stage stage_ = Stage::map_header;
  bool failed_ = false;
  WireError error_;
};

// Writes the state incrementally. Call begin(), then write every event slot in order, the left
// members and the statuses, each with exactly the announced count. The Writer must either be large
// enough for the whole state or be drained between calls.
class SerfStateWriter {
 public:
  explicit SerfStateWriter(Writer& out) : out_(out) {}
  // Writes the type byte, the map header, EventLTime and the array header for `slots` event slots.
  void begin(const SerfClocks& clocks, std::size_t slots);
  void empty_slot();
  void slot(LamportTime time, std::size_t events);  // followed by `events` calls of slot_event
  // `parts` (wire/extension.h) go into the key "^", which Serf ignores and does not store.
  void slot_event(std::string_view name, Bytes payload, Bytes parts = {});
  void left_members(const SerfClocks& clocks, std::size_t count);  // LTime, then the list header
  void left_member(std::string_view name);
  void statuses(const SerfClocks& clocks, std::size_t count);  // QueryLTime, then the map header
  void status(std::string_view name, LamportTime time);

 private:
  void end_slot();

  Writer& out_;
  LamportTime slot_time_{};
  std::size_t slot_events_left_ = 0;
};

}  // namespace starling
