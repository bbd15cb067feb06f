// Sync messages, with which two starling peers compare their member tables and exchange the rows
// that differ (anti-entropy, Demers et al. 1987).
//
// They share one memberlist message type that Go peers log and drop, so they may only be sent to
// peers that announce support. Each message is one self-contained datagram. Integers are
// big-endian. After the type byte:
//
//   kind u8 (top bit: sent by the responder), exchange u32, cookie u32, then by kind:
//   0 digest                 root u64, count u32, byte u8, fold u8, first bucket u16, n u16,
//                            n sums u8, coded symbols
//   1 differing              root u64, count u32, coded symbols held u32, fold u8,
//                            first bucket u16, n u16, bitmap of n bits, coded symbols
//   2 coded symbols request  first u32, count u32
//   3 coded symbols          root u64, first u32, coded symbols
//   4 want                   flags u8, symbols of u64 each
//   5 range request          first bucket u16, buckets u16, page u16, sum u64
//   6 records                flags u8,
//                            [first bucket u16, buckets u16, page u16, last page u16, sum u64],
//                            rows
//   7 finished               serial u8, root u64, count u32
//
// A coded symbol is sum u64, check u32, count u8. It is an element of a rateless IBLT (Yang, Gilad,
// Alizadeh 2024; core/digest/rateless.h). Root and count summarize the sender's whole table: the
// sum of its row hashes, and its number of rows. A fold of f means that the message merges the 4096
// buckets into 2^f groups. All types are values. Decoding returns views into the datagram and does
// not allocate.
//
// Anti-amplification: a response can be a thousand times larger than its request. The responder
// therefore ignores an initiator that does not echo the cookie from the responder's ack, so a
// spoofed source address gains nothing. Responses repeat the cookie.
#pragma once

#include <variant>

#include "wire/base/bytes.h"
#include "wire/base/types.h"
#include "wire/digest_summary.h"

namespace starling {

// The type byte. It shares its number space with memberlist's message types.
inline constexpr std::uint8_t sync_message_type = 83;
// Maximum size of a sent message, including the type byte. Fits any common path MTU.
inline constexpr std::size_t sync_message_bytes_max = 1400;
inline constexpr std::size_t sync_coded_symbol_bytes = 13;
inline constexpr std::size_t sync_symbol_bytes = 8;
inline constexpr std::uint32_t sync_fold_max = 12;  // 4096 buckets
// Maximum rows requested by one message. Limits the response to this many datagrams.
inline constexpr std::size_t sync_want_symbols_max = 64;

// Append only: the values are part of the wire protocol.
enum class SyncKind : std::uint8_t {
  digest = 0,
  differing = 1,
  coded_symbols_request = 2,
  coded_symbols = 3,
  want = 4,
  range_request = 5,
  records = 6,
  finished = 7,
};
std::string_view to_text(SyncKind kind);

// Identifies one exchange between two nodes. Chosen by the initiator.
enum class ExchangeId : std::uint32_t {};
constexpr std::uint32_t to_number(ExchangeId id) {
  return static_cast<std::uint32_t>(id);
}

struct SyncHeader {
  ExchangeId exchange{};
  bool from_responder = false;
  SyncCookie cookie{};
};

struct SyncCodedSymbol {
  std::uint64_t sum = 0;
  std::uint32_t check = 0;
  std::uint8_t count = 0;  // modulo 256
  friend bool operator==(const SyncCodedSymbol&, const SyncCodedSymbol&) = default;
};

class SyncCodedSymbols {
 public:
  SyncCodedSymbols() = default;
  // `raw` must contain only complete coded symbols.
  explicit SyncCodedSymbols(Bytes raw) : raw_(raw) {}
  std::size_t size() const { return raw_.size() / sync_coded_symbol_bytes; }
  SyncCodedSymbol operator[](std::size_t index) const;
  Bytes raw() const { return raw_; }

 private:
  Bytes raw_;
};

class SyncSymbols {
 public:
  SyncSymbols() = default;
  explicit SyncSymbols(Bytes raw) : raw_(raw) {}
  std::size_t size() const { return raw_.size() / sync_symbol_bytes; }
  std::uint64_t operator[](std::size_t index) const;
  Bytes raw() const { return raw_; }

 private:
  Bytes raw_;
};

// Opens an exchange, or repeats the comparison in more detail. Carries one byte of the checksum of
// each bucket group, starting at group `first_bucket`.
struct SyncDigest {
  std::uint64_t root = 0;
  std::uint32_t count = 0;  // rows in the digest
  // Which byte of each sum is sent, 0 to 7. Sums that collide in one byte usually differ in the
  // next.
  std::uint8_t byte = 0;
  std::uint8_t fold_log2 = 0;
  std::uint16_t first_bucket = 0;  // index of the first group
  Bytes sums;                      // the selected byte of each group's sum
  SyncCodedSymbols coded_symbols;  // starting at index 0
};

// The response to a SyncDigest: a bitmap of the bucket groups whose checksums differ.
struct SyncDiffering {
  std::uint64_t root = 0;
  std::uint32_t count = 0;
  std::uint32_t coded_symbols_held = 0;  // coded symbols that the responder can send
  std::uint8_t fold_log2 = 0;
  std::uint16_t first_bucket = 0;
  std::uint16_t buckets = 0;
  Bytes bitmap;  // the top bit of the first byte is first_bucket
  SyncCodedSymbols coded_symbols;

  bool differs(std::size_t index) const {
    return (std::to_integer<unsigned>(bitmap[index / 8]) >> (7 - index % 8) & 1U) != 0;
  }
};

struct SyncCodedSymbolsRequest {
  std::uint32_t first = 0;
  std::uint32_t count = 0;
};

// Consecutive coded symbols, starting at index `first`, of the table whose digest is `root`. Coded
// symbols with different roots must not be combined.
struct SyncCodedSymbolsPart {
  std::uint64_t root = 0;
  std::uint32_t first = 0;
  SyncCodedSymbols coded_symbols;
};

// Requests rows by their 64-bit source symbols (core/digest/symbol.h).
struct SyncWant {
  bool last = false;    // the sender's final message
  SyncSymbols symbols;  // at most sync_want_symbols_max
};

// Requests one page (one datagram) of the rows in a range of the 4096 buckets.
struct SyncRangeRequest {
  std::uint16_t first_bucket = 0;
  std::uint16_t buckets = 0;
  std::uint16_t page = 0;
  std::uint64_t sum = 0;  // the sender's checksum of the range; if it matches, no rows are sent
};

struct SyncRange {
  std::uint16_t first_bucket = 0;
  std::uint16_t buckets = 0;
  std::uint16_t page = 0;
  std::uint16_t last_page = 0;
  std::uint64_t sum = 0;
};

struct SyncRecords {
  // These records respond to records from the peer, and must not trigger a further response.
  static constexpr std::uint8_t flag_reply = 1;
  static constexpr std::uint8_t flag_last = 2;  // the sender's final message
  static constexpr std::uint8_t flag_range = 4;
  static constexpr std::uint8_t flags_known = 7;

  std::uint8_t flags = 0;
  SyncRange range;  // when flag_range is set
  Bytes records;    // see sync_records.h

  bool reply() const { return (flags & flag_reply) != 0; }
  bool last() const { return (flags & flag_last) != 0; }
  bool of_range() const { return (flags & flag_range) != 0; }
};

// Carries the root and count of the sender's current digest. The same message serves as a request
// for the peer's values and as the response. A response repeats the request's `serial`, or has
// serial 0 if it responds to a SyncDigest.
struct SyncFinished {
  std::uint8_t serial = 0;
  std::uint64_t root = 0;
  std::uint32_t count = 0;
};

using SyncBody =
    std::variant<SyncDigest, SyncDiffering, SyncCodedSymbolsRequest, SyncCodedSymbolsPart, SyncWant,
                 SyncRangeRequest, SyncRecords, SyncFinished>;
struct SyncMessage {
  SyncHeader header;
  SyncBody body;
};

// Expects the bytes after the type byte. Validates that ranges and folds are within the 4096
// buckets.
Decoded<SyncMessage> decode_sync(Bytes body);

// Returns true if `message`, including its type byte, is a sync message of this kind and its
// responder bit equals `from_responder`.
bool is_sync(Bytes message, SyncKind kind, bool from_responder);
bool is_from_responder(Bytes message);

// Each overload writes the type byte and the whole message. The caller may append coded symbols,
// symbols and records afterwards instead of passing them in, and must check out.ok().
void encode(const SyncHeader& header, const SyncDigest& message, Writer& out);
void encode(const SyncHeader& header, const SyncDiffering& message, Writer& out);
void encode(const SyncHeader& header, const SyncCodedSymbolsRequest& message, Writer& out);
void encode(const SyncHeader& header, const SyncCodedSymbolsPart& message, Writer& out);
void encode(const SyncHeader& header, const SyncWant& message, Writer& out);
void encode(const SyncHeader& header, const SyncRangeRequest& message, Writer& out);
void encode(const SyncHeader& header, const SyncRecords& message, Writer& out);
void encode(const SyncHeader& header, const SyncFinished& message, Writer& out);
void put_coded_symbol(const SyncCodedSymbol& coded, Writer& out);

// Size of an encoded SyncFinished.
inline constexpr std::size_t sync_finished_bytes = 1 + 1 + 4 + 4 + 1 + 8 + 4;
// Offset of the flags in a want or records message, for setting `last` after encoding.
inline constexpr std::size_t sync_flags_offset = 10;
// Offset of the `last_page` field in a records message that has a range.
inline constexpr std::size_t sync_last_page_offset = sync_flags_offset + 1 + 6;

}  // namespace starling
