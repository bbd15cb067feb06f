// Stamps: the metadata with which the layers above the engine mark events in a sender log.
//
// The engine carries a stamp without reading it (commands::UserEvent::stamp). The first byte is the
// kind. Integers are big-endian, and a text is a varint length (wire/varint.h) and its bytes.
//
//   fifo, causal, time, tentative, withdrawn:
//       topic text, sender text, run u64, number varint, timestamp u64, flags u8, dependencies
//   a dependency: run u64, number varint, age in milliseconds varint
//   batch, repeated_batch:
//       leader text, topic list text, key id u8, token text
//
// Values and pure functions. Decoding returns views into the input and does not allocate.
#pragma once

#include <optional>

#include "wire/base/bytes.h"
#include "wire/base/types.h"

namespace starling {

enum class Order : std::uint8_t {
  none = 0,
  fifo = 1,    // in each sender's order
  causal = 2,  // FIFO, and after every FIFO or causal event that the sender had delivered
  time = 3,    // by the senders' timestamps
  total = 4,   // in the sequencer's order
};
inline constexpr std::uint8_t orders = 5;
std::string_view to_text(Order order);
std::optional<Order> parse_order(std::string_view text);

// Append only: the values are part of the wire protocol. Events of all kinds but the first three
// are auxiliary (commands::UserEvent::auxiliary).
enum class StampKind : std::uint8_t {
  fifo = 1,
  causal = 2,
  time = 3,
  tentative = 4,       // a total order event that is not sequenced yet
  withdrawn = 5,       // a tentative event that will not be sequenced
  batch = 6,           // the payload is a batch of sequenced events (wire/order_batch.h)
  repeated_batch = 7,  // a batch that an earlier leader may already have broadcast
  serf_copy = 8,       // a sequenced event, repeated for Serf members
  kv = 16,             // the payload has writes to the KV store
  fleet = 17,          // an event for all cells; its own stamp follows the header
  roster = 18,         // the payload lists directories and sequencers (node/fleet/roster.h)
};
// The header of a StampKind::fleet stamp (node/fleet/messages.h). Its second byte has these flags.
inline constexpr std::size_t fleet_header_bytes = 34;
inline constexpr std::uint8_t fleet_flag_auxiliary = 1, fleet_flag_coalesce = 2,
                              fleet_flag_for_serf = 4,
                              fleet_flag_resent = 8;  // the cell has probably received it before
// Returns the kind of a stamp that is not empty. The value may be one that this version lacks.
inline StampKind stamp_kind(Bytes stamp) {
  return StampKind{std::to_integer<std::uint8_t>(stamp[0])};
}

inline constexpr std::size_t topic_bytes_max = 64;
inline constexpr std::size_t sender_bytes_max = 512;
inline constexpr std::size_t topic_list_bytes_max = 512;
inline constexpr std::size_t token_bytes_max = 64;

// An event of another sender that must be delivered first.
struct Dependency {
  std::uint64_t run = 0;
  std::uint64_t number = 0;
  std::uint64_t age_ms = 0;  // time since the dependent event's sender delivered it
  friend bool operator==(const Dependency&, const Dependency&) = default;
};
inline constexpr std::size_t dependency_bytes_max = 28;
void put_dependency(const Dependency& dependency, Writer& out);
Dependency read_dependency(Reader& in);

// The stamp of an event that its publisher broadcasts itself.
struct Stamp {
  StampKind kind = StampKind::fifo;  // up to `withdrawn`
  std::string_view topic;
  std::string_view sender;
  std::uint64_t run = 0;        // random; identifies one run of the sender's process
  std::uint64_t number = 0;     // counts the run's FIFO and causal events from 1; otherwise 0
  std::uint64_t timestamp = 0;  // the sender's hybrid logical clock, in microseconds since 1970
  bool fallback = false;        // a FIFO event that was first submitted to a sequencer
  Bytes dependencies;           // causal only: put_dependency() of each
};
// The size of an encoded Stamp or BatchStamp without dependencies.
inline constexpr std::size_t stamp_bytes_max = sender_bytes_max + topic_list_bytes_max + 128;
Decoded<Stamp> decode_stamp(Bytes stamp);
void encode_stamp(const Stamp& stamp, Writer& out);

// The stamp of a batch.
struct BatchStamp {
  bool repeated = false;
  std::string_view leader;  // the sequencer's member name
  std::string_view topics;  // its topic list, as in its `sequencer` tag
  std::uint8_t key = 0;     // identifies the key that made the token
  Bytes token;              // see node/order/token.h
};
Decoded<BatchStamp> decode_batch_stamp(Bytes stamp);
void encode_batch_stamp(const BatchStamp& stamp, Writer& out);

// Write and read a length-prefixed field. Reading fails with too_large above `bytes_max`.
void put_sized(Bytes bytes, Writer& out);
Bytes read_sized(Reader& in, std::size_t bytes_max);

}  // namespace starling
