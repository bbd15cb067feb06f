// Batches: the unit in which a sequencer journals, authenticates and broadcasts events.
//
//   batch   previous epoch u64, previous counter u64, epoch u64, timestamp u64, count u32, flags
//   u8,
//           then `count` entries
//   entry   flags u8, run u64, number varint, sender text, topic text, name text,
//           [client id text], [sender's timestamp u64], payload text
//
// The notation is that of wire/stamp.h. Values and pure functions. Decoding returns views into the
// input and does not allocate.
#pragma once

#include <compare>

#include "wire/stamp.h"

namespace starling {

// A place in a sequencer's log: after the event with this counter. The counter counts the journal's
// events from 1. Each leader takes a new, higher epoch. 0-0 precedes the first event.
struct Position {
  std::uint64_t epoch = 0;
  std::uint64_t counter = 0;
  friend auto operator<=>(const Position&, const Position&) = default;

  static constexpr const char* label = "position";
  static void fields(auto& self, auto&& field) {
    field("epoch", self.epoch, field::Varint{});
    field("counter", self.counter, field::Varint{});
  }
};

inline constexpr std::size_t client_id_bytes_max = 128;
// The largest name and payload of a sequenced event, together. A journal may allow less.
inline constexpr std::size_t sequenced_bytes_max = 8u << 20;

// One sequenced event.
struct BatchEntry {
  std::uint64_t run = 0;     // as in Stamp
  std::uint64_t number = 0;  // increases with each submission of that run
  std::string_view sender;
  std::string_view topic;
  std::string_view name;
  std::string_view client_id;  // the client's idempotency key; may be empty
  // Stamp::timestamp of the event's tentative or FIFO copy, or 0 if it cannot have one.
  std::uint64_t copy_timestamp = 0;
  Bytes payload;
};
// Returns an upper bound on the encoded size.
std::size_t entry_bytes_max(const BatchEntry& entry);
void put_entry(const BatchEntry& entry, Writer& out);
BatchEntry read_entry(Reader& in);

struct Batch {
  Position previous;  // the end of the preceding batch
  std::uint64_t epoch = 0;
  std::uint64_t timestamp = 0;  // the sequencer's clock, in microseconds since 1970
  std::uint32_t count = 0;      // 0 in a heartbeat, and possibly in the first batch of an epoch
  bool has_copies = false;      // some entry has a copy_timestamp
  Bytes entries;                // read_entry() succeeds `count` times

  Position end() const { return {epoch, previous.counter + count}; }
  // Returns true if `position` is the start of this batch or the position of one of its events.
  bool contains(Position position) const {
    return position == previous ||
           (position.epoch == epoch && position.counter > previous.counter && position <= end());
  }
};
inline constexpr std::size_t batch_header_bytes = 37;
// Writes all fields but the entries.
void put_batch_header(const Batch& batch, Writer& out);
// Decodes a batch and validates all of its entries.
Decoded<Batch> decode_batch(Bytes bytes);

}  // namespace starling
