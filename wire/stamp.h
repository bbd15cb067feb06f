// Stamps: the metadata with which the layers above the engine mark events in a sender log.
//
// The engine carries a stamp without reading it (commands::UserEvent::stamp). The first byte is the
// kind. Values and pure functions. Decoding returns views into the input and does not allocate.
#pragma once

#include <optional>

#include "wire/fields.h"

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
  clock = 17,          // has no payload, and spreads a cell's event clock (node/fleet/events.h)
  roster = 18,         // the payload lists directories and sequencers (node/fleet/roster.h)
};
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
  std::uint64_t number = 0;  // 0: the sender has lost track of some causes
  std::uint64_t age_ms = 0;  // from its sending to that of the dependent event
  friend bool operator==(const Dependency&, const Dependency&) = default;

  static constexpr const char* label = "dependency";
  static void fields(auto& self, auto&& field) {
    field("run", self.run);
    field("number", self.number, field::Varint{});
    field("age_ms", self.age_ms, field::Varint{});
  }
};

// The stamp of an event that its publisher broadcasts itself.
struct Stamp {
  StampKind kind = StampKind::fifo;  // up to `withdrawn`
  std::string_view topic;
  std::string_view sender;
  std::uint64_t run = 0;            // random; identifies one run of the sender's process
  std::uint64_t number = 0;         // counts the run's FIFO and causal events from 1; otherwise 0
  std::uint64_t timestamp = 0;      // the sender's hybrid logical clock, in microseconds since 1970
  bool fallback = false;            // a FIFO event that was first submitted to a sequencer
  Packed<Dependency> dependencies;  // causal only

  static constexpr const char* label = "stamp";
  static void fields(auto& self, auto&& field) {
    field("kind", self.kind,
          field::Number{.min = 1, .max = std::to_underlying(StampKind::withdrawn)});
    field("topic", self.topic, field::Sized{.max = topic_bytes_max});
    field("sender", self.sender, field::Sized{.max = sender_bytes_max});
    field("run", self.run);
    field("number", self.number, field::Varint{});
    field("timestamp", self.timestamp);
    field("fallback", self.fallback);
    field("dependencies", self.dependencies, field::Records{});
  }
  bool valid() const { return kind == StampKind::causal || dependencies.raw.empty(); }
};
// The size of an encoded Stamp or BatchStamp without dependencies.
inline constexpr std::size_t stamp_bytes_max = sender_bytes_max + topic_list_bytes_max + 128;

// The stamp of a batch.
struct BatchStamp {
  bool repeated = false;
  std::string_view leader;  // the sequencer's member name
  std::string_view topics;  // its topic list, as in its `sequencer` tag
  std::uint8_t key = 0;     // identifies the key that made the token
  Bytes token;              // see node/order/token.h

  static constexpr const char* label = "batch_stamp";
  static void fields(auto& self, auto&& field) {
    field("repeated", self.repeated, field::Number{.offset = std::to_underlying(StampKind::batch)});
    field("leader", self.leader, field::Sized{.max = sender_bytes_max});
    field("topics", self.topics, field::Sized{.max = topic_list_bytes_max});
    field("key", self.key);
    field("token", self.token, field::Sized{.max = token_bytes_max});
  }
};

}  // namespace starling
