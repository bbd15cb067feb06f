// Stamps: the ordering metadata of an ordered event.
//
// A stamp is one part of the event's "~" key (wire/extension.h). Serf members ignore and forward
// it. Each event belongs to a topic and, within the topic, to a chain. A chain holds the events
// stamped by one source: one run of a sender, or the sequencer. Each event names its predecessor in
// the chain, so a receiver knows exactly which events it lacks. Integers are big-endian; varint is
// defined in wire/varint.h.
//
//   head    u8       low four bits: the order; top two bits: the version, 0
//   topic   u8 length, text
//   sender  u8 length, text
//   hlc     u64      the event's HLC timestamp
//   back    varint   hlc minus the predecessor's timestamp; 0 for the first event of the chain
//   total order:     u64 the sender's timestamp, u8 key, u8 length, token
//   other orders:    varint hlc minus the timestamp of the chain's first event
//   causal, then:    u8 n, then n times: chain u48, varint hlc minus the dependency's timestamp;
//                    the chain ids are strictly increasing
//
// Values and pure functions. Decoding returns views into the event and does not allocate.
#pragma once

#include <optional>

#include "wire/base/bytes.h"
#include "wire/base/types.h"

namespace starling {

// Append only: the values are part of the wire protocol.
enum class Order : std::uint8_t {
  none = 0,
  fifo = 1,    // in each sender's order
  causal = 2,  // FIFO, and after every event that the sender had seen
  time = 3,    // by the senders' timestamps
  total = 4,   // in the sequencer's order
};
inline constexpr std::uint8_t orders = 5;
std::string_view to_text(Order order);
std::optional<Order> parse_order(std::string_view text);

// A hybrid logical clock timestamp (Kulkarni et al. 2014): microseconds since 1970, made unique. It
// increases along a chain and is the event id that users see.
enum class Hlc : std::uint64_t {};
constexpr std::uint64_t to_number(Hlc hlc) {
  return static_cast<std::uint64_t>(hlc);
}

// A 48-bit chain identifier, computed in order/hlc.h.
enum class ChainId : std::uint64_t {};
constexpr std::uint64_t to_number(ChainId chain) {
  return static_cast<std::uint64_t>(chain);
}
inline constexpr std::uint64_t chain_id_mask = (std::uint64_t{1} << 48) - 1;

inline constexpr std::size_t topic_bytes_max = 64;
inline constexpr std::size_t token_bytes_max = 64;
// Maximum causal dependencies of one event. An application that needs more should use total order.
inline constexpr std::size_t dependencies_max = 60;
inline constexpr std::size_t stamp_bytes_max = 950;

// An event of another chain that must be delivered first, along with its predecessors.
struct Dependency {
  ChainId chain{};
  Hlc hlc{};
  friend bool operator==(const Dependency&, const Dependency&) = default;
};

struct Stamp {
  Order order = Order::fifo;
  std::string_view topic;
  std::string_view sender;
  Hlc hlc{};
  Hlc before{};  // the predecessor in the chain; 0 for the first event
  // The first event of the chain; a restarted sender begins a new chain. Unused in total order.
  Hlc first{};
  // Causal order only: the dependencies, sorted by chain, at most one per chain.
  std::array<Dependency, dependencies_max> named{};
  std::uint8_t named_count = 0;
  // Total order only: the timestamp that the sender assigned on submission, and the token that
  // proves that the sequencer assigned `hlc` (order/token.h).
  Hlc submitted{};
  std::uint8_t key = 0;  // identifies the key that produced the token
  Bytes token;

  std::span<const Dependency> dependencies() const { return std::span(named).first(named_count); }
};

// `part` must be exactly the content of the stamp part.
Decoded<Stamp> decode_stamp(Bytes part);
// No timestamp that the stamp refers to may be greater than the event's own.
void encode_stamp(const Stamp& stamp, Writer& out);

}  // namespace starling
