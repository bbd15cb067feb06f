// Stamps: what an ordered event has besides Serf's own fields, so that whoever receives it can put
// it into its place.
//
// A stamp is a part of the event's key "~" (wire/extension.h). Serf members skip it and pass it on.
// An event belongs to a topic, and there to a chain: what one giver has marked, be it a sender in
// one life or the sequencer. Each names the one before it in its chain, so a receiver knows exactly
// what it lacks. Integers are big-endian, varint as in wire/varint.h:
//
//   head    u8       low four bits: the order; the top two bits: version 0
//   topic   u8, text
//   sender  u8, text
//   mark    u64
//   back    varint   from this mark to the one before it in the chain; 0: the first
//   total:  u64 the sender's own mark, u8 key, u8 length, token
//   others: varint   from this mark to the first one of the chain
//   causal: u8 n, then n times: chain u48, varint from this mark to that one; chains grow
//
// Decoding gives views of the event; nothing allocates. Values and pure functions.
#pragma once

#include <optional>

#include "wire/base/bytes.h"
#include "wire/base/types.h"

namespace starling {

// Only append: the numbers are the protocol.
enum class Order : std::uint8_t {
  none = 0,
  fifo = 1,    // by sender
  causal = 2,  // and after all that its sender had seen
  time = 3,    // by the senders' clocks
  total = 4,   // as the sequencer says
};
inline constexpr std::uint8_t orders = 5;
std::string_view to_text(Order order);
std::optional<Order> parse_order(std::string_view text);

// Microseconds since 1970, made unique: grows along a chain, and is the event's id for users.
enum class Hlc : std::uint64_t {};
constexpr std::uint64_t to_number(Hlc mark) {
  return static_cast<std::uint64_t>(mark);
}

// Names a chain in 48 bits; order/hlc.h makes them.
enum class ChainId : std::uint64_t {};
constexpr std::uint64_t to_number(ChainId chain) {
  return static_cast<std::uint64_t>(chain);
}
inline constexpr std::uint64_t chain_id_mask = (std::uint64_t{1} << 48) - 1;

inline constexpr std::size_t topic_bytes_max = 64;
inline constexpr std::size_t token_bytes_max = 64;
// All of what the sender had seen that an event can name; whoever needs more wants total order.
inline constexpr std::size_t dependencies_max = 60;
inline constexpr std::size_t stamp_bytes_max = 950;

// An event of another chain that must be delivered first, and with it all before it there.
struct Dependency {
  ChainId chain{};
  Hlc mark{};
  friend bool operator==(const Dependency&, const Dependency&) = default;
};

struct Stamp {
  Order order = Order::fifo;
  std::string_view topic;
  std::string_view sender;
  Hlc mark{};
  Hlc before{};  // the one before it in its chain; 0: it is the first
  // Of its chain: a sender's next life has another one. Not in total order.
  Hlc first{};
  // Causal order. By chain, each once.
  std::array<Dependency, dependencies_max> named{};
  std::uint8_t named_count = 0;
  // Total order: the mark that the sender had given, and what proves the sequencer's.
  Hlc submitted{};
  std::uint8_t key = 0;  // which key the token was made with
  Bytes token;

  std::span<const Dependency> dependencies() const { return std::span(named).first(named_count); }
};

// Expects the content of the part, all of it.
Decoded<Stamp> decode_stamp(Bytes part);
// Marks that are named are not greater than the event's own.
void encode_stamp(const Stamp& stamp, Writer& out);

}  // namespace starling
