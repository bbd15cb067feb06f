// memberlist's messages as views: ping, indirect ping, ack, nack, suspect, alive, dead, error.
//
// Bodies are msgpack maps (protocol/memberlist sections 3 and 6). Decoding returns views into the
// input and does not allocate; a view is valid as long as the input. Encoding writes the type byte
// and then the same bytes as Go's encoder: sorted keys, raw strings, the shortest unsigned
// integers, and no optional fields that are zero.
//
// Go peers also accept a byte or string field that is sent as an array of small integers. Such a
// field is not contiguous, so the decoder copies it into `Scratch`, which must outlive the result.
#pragma once

#include <array>
#include <optional>
#include <string_view>

#include "wire/base/bytes.h"
#include "wire/base/scratch.h"
#include "wire/base/types.h"

namespace starling {

// The first byte of every message. Append only: the values are part of the wire protocol.
enum class MessageType : std::uint8_t {
  ping = 0,
  indirect_ping = 1,
  ack = 2,
  suspect = 3,
  alive = 4,
  dead = 5,
  push_pull = 6,
  compound = 7,
  user = 8,
  compress = 9,
  encrypt = 10,
  nack = 11,
  has_crc = 12,
  error = 13,
};
inline constexpr std::uint8_t label_marker = 244;
std::string_view to_text(MessageType type);

// The reply address in a ping or indirect ping. Every field is optional on the wire.
struct Source {
  Bytes address;  // 4 or 16 bytes, or empty
  std::uint16_t port = 0;
  std::string_view node;
};

struct Ping {
  SequenceNumber sequence{};
  std::string_view node;  // the intended recipient; empty matches any member
  Source source;
  Bytes digest_summary = {};  // see wire/digest_summary.h; empty from Go peers
};

struct IndirectPing {
  SequenceNumber sequence{};
  Bytes target;
  std::uint16_t port = 0;
  std::string_view node;
  bool nack = false;
  Source source;
};

struct Ack {
  SequenceNumber sequence{};
  Bytes payload;              // encoded as nil if empty
  Bytes digest_summary = {};  // see wire/digest_summary.h
};

struct Nack {
  SequenceNumber sequence{};
};

struct Suspect {
  Incarnation incarnation{};
  std::string_view node;
  std::string_view from;
};

// from == node means that the member left gracefully.
struct Dead {
  Incarnation incarnation{};
  std::string_view node;
  std::string_view from;
  bool partial = false;  // some members did not vote on this verdict; false from Go peers
};

struct Alive {
  Incarnation incarnation{};
  std::string_view node;
  Bytes address;
  std::uint16_t port = 0;
  Bytes meta;
  Bytes versions;              // six numbers; see core/swim/versions.h
  std::uint8_t abilities = 0;  // on the wire, part of `meta`; see meta_trailer.h
};

struct ErrorMessage {
  std::string_view text;
};

// The compress wrapper (section 4.2). `data` is an LZW stream when `algorithm` is lzw.
struct Compressed {
  static constexpr std::uint8_t lzw = 0;
  std::uint8_t algorithm = lzw;
  Bytes data;
};

// Each decoder expects the bytes after the type byte. Bytes after the body are ignored, as Go does.
Decoded<Ping> decode_ping(Bytes body, Scratch& scratch);
Decoded<IndirectPing> decode_indirect_ping(Bytes body, Scratch& scratch);
Decoded<Ack> decode_ack(Bytes body, Scratch& scratch);
Decoded<Nack> decode_nack(Bytes body);
Decoded<Suspect> decode_suspect(Bytes body, Scratch& scratch);
Decoded<Alive> decode_alive(Bytes body, Scratch& scratch);
Decoded<Dead> decode_dead(Bytes body, Scratch& scratch);
Decoded<ErrorMessage> decode_error(Bytes body, Scratch& scratch);
Decoded<Compressed> decode_compressed(Bytes body, Scratch& scratch);

// Fast path: reads an alive message in Go's exact layout, without trailing bytes. If it returns
// false, `alive` is unspecified and the caller must use decode_alive().
bool read_canonical_alive(Bytes body, Alive& alive);

// Returns the name of the member that an alive, suspect or dead message (type byte first) is about,
// or empty if the message is not in Go's exact layout. Only a hint, for prefetching the row.
std::string_view peek_node(Bytes message);

// Each encoder writes the type byte and the body. Check out.ok() afterwards.
void encode(const Ping& message, Writer& out);
void encode(const IndirectPing& message, Writer& out);
void encode(const Ack& message, Writer& out);
void encode(const Nack& message, Writer& out);
void encode(const Suspect& message, Writer& out);
void encode(const Alive& message, Writer& out);
void encode(const Dead& message, Writer& out);
void encode(const ErrorMessage& message, Writer& out);
void encode(const Compressed& message, Writer& out);
// Writes the start of a Compressed message, which `data_bytes` of LZW data complete.
void encode_compressed_header(std::size_t data_bytes, Writer& out);

// Encodes the six version numbers that memberlist defines. core/swim/versions.h has the decoder.
inline std::array<std::byte, 6> encode_versions(const Versions& versions) {
  return {std::byte{versions.protocol_min},     std::byte{versions.protocol_max},
          std::byte{versions.protocol_current}, std::byte{versions.delegate_min},
          std::byte{versions.delegate_max},     std::byte{versions.delegate_current}};
}

}  // namespace starling
