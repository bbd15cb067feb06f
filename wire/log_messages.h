// Messages of the sender logs (core/events/sender_logs.h), which only starling peers exchange.
//
// They share one memberlist message type that Go peers do not know, so they may only be sent to
// members that announce support (core/swim/versions.h). Each message is one datagram. Integers are
// big-endian. A log id is sender u64, run u32. A position is packet u48, event u48. After the type
// byte:
//
//   kind u8, then by kind:
//    0 LogData     log id, epoch u64, position, starts u16, first start u16, age u32, flags u8,
//                  depth u8, hops u8, link u16, sent at u32, window u16, slowest u48, bytes
//    1 LogAck      log id, link u16, sent at u32, complete u48, received u16
//    2 LogRequest  log id, request u16, cookie u32, since u32, first u48, bitmap
//    3 LogStatus   log id, request u16, cookie u32, oldest u48, start position, head position,
//                  own u8
//    4 LogReport   log id, member u64, delivered u48, sampled u8
//    5 LogSummary  stage u8, member u64, cookie u32, echoed cookie u32, checksum u32,
//                  then nothing or 64 bucket checksums u32
//    6 LogHeads    cookie u32, then for each log: log id, epoch u64, head position, age u32
//    7 LogOffer    log id, epoch u64, head position, age u32, cookie u32
//    8 LogReceipt  log id, cookie u32, oldest u48, complete u48
//
// Ages are in milliseconds, and each member adds the time for which it held the value, so clocks
// need not agree.
//
// Anti-amplification: packets and heads are sent only to a peer that echoes the cookie issued to
// its address. Every other response is less than twice the size of its request.
//
// All types are values. Decoding returns views into the datagram and does not allocate.
#pragma once

#include <array>
#include <optional>
#include <variant>

#include "wire/base/bytes.h"
#include "wire/digest_summary.h"

namespace starling {

// The type byte. It shares its number space with memberlist's message types.
inline constexpr std::uint8_t log_message_type = 86;

// Identifies the log of one run of one node.
struct LogId {
  std::uint64_t sender = 0;  // hash of the name of the node's first member
  std::uint32_t run = 0;     // chosen at random at each start
  friend bool operator==(const LogId&, const LogId&) = default;
};

// The place before a packet. Both numbers count from 0 and are below 2^48.
struct LogPosition {
  std::uint64_t packet = 0;
  std::uint64_t event = 0;  // events that start in earlier packets, except auxiliary ones
  friend bool operator==(const LogPosition&, const LogPosition&) = default;
};

// One packet of a log. It has a fixed header size, so that full packets can share one send.
struct LogData {
  LogId log;
  std::uint64_t epoch = 0;  // orders the logs of one sender
  LogPosition position;
  std::uint16_t starts = 0;       // events that start in this packet, except auxiliary ones
  std::uint16_t first_start = 0;  // offset of the first event of any kind, or the size of `bytes`
  std::uint32_t age_ms = 0;       // time since the sender appended the packet
  bool serf_copies = false;       // an event that starts here has LogEvent::serf_copy
  bool wants_ack = false;
  bool repair = false;        // sent in response to a LogRequest, not along the tree
  std::uint8_t depth = 0;     // see core/swim/tree_position.h
  std::uint8_t hops = 0;      // 1 for a packet from the sender; saturates
  std::uint16_t link = 0;     // opaque value that the ack repeats
  std::uint32_t sent_at = 0;  // opaque value that the ack repeats; not 0 if wants_ack
  std::uint16_t window = 0;   // flow control window in packets; 0: send no reports
  std::uint64_t slowest = 0;  // LogReport::delivered of the slowest reporter
  Bytes bytes;                // part of the stream of wire/log_event.h
};
inline constexpr std::size_t log_data_header_bytes = 59;  // including the type byte

// A child's response to a packet with `wants_ack`, or its notice that a repair has made progress.
struct LogAck {
  LogId log;
  std::uint16_t link = 0;
  std::uint32_t sent_at = 0;   // 0 in a notice
  std::uint64_t complete = 0;  // the first packet that the child lacks
  std::uint16_t received = 0;  // packets of this log received along the tree; wraps around
};
inline constexpr std::size_t log_ack_bytes = 28;  // including the type byte

// Requests packet `first` + i for each set bit i of `wanted`, least significant bit first. The
// response is the packets that the peer has, then a LogStatus.
struct LogRequest {
  static constexpr std::uint32_t any_age = UINT32_MAX;
  static constexpr std::size_t wanted_bytes_max = 512;
  LogId log;
  std::uint16_t request = 0;         // opaque value that the status repeats
  SyncCookie cookie{};               // the cookie that the peer issued, if known
  std::uint32_t since_ms = any_age;  // older packets precede the requester's join
  std::uint64_t first = 0;
  Bytes wanted;
};

// What a peer holds of a log. All numbers are 0 if it does not know the log.
struct LogStatus {
  LogId log;
  std::uint16_t request = 0;
  SyncCookie cookie{};       // issued to the requester; no packets were sent if it differs
  std::uint64_t oldest = 0;  // the peer will never have an earlier packet
  LogPosition start;         // all earlier packets are older than LogRequest::since_ms
  LogPosition head;          // follows the last packet that the peer knows of
  bool own = false;          // the peer is the run that writes the log, so no later packet exists
};

// A member's delivery progress, for the sender's flow control.
struct LogReport {
  LogId log;
  std::uint64_t member = 0;     // hash of the reporter's name
  std::uint64_t delivered = 0;  // the next packet that the reporter will deliver
  bool sampled = false;         // false: the member reports only because it is slow
};

inline constexpr std::size_t log_buckets = 64;
// One step of the comparison of two nodes' log heads.
struct LogSummary {
  enum class Stage : std::uint8_t {  // append only
    probe = 0,                       // a peer whose checksum differs responds with `differs`
    differs = 1,                     // the response is `buckets`
    buckets = 2,                     // the response is LogHeads and `last_buckets`
    last_buckets = 3,                // the response is LogHeads
  };
  Stage stage{};
  std::uint64_t member = 0;  // name hash of the sending node's first member
  SyncCookie cookie{};       // issued to the recipient
  SyncCookie echoed_cookie{};
  std::uint32_t checksum = 0;
  std::array<std::uint32_t, log_buckets> buckets{};  // on the wire only if has_buckets()
  bool has_buckets() const { return stage == Stage::buckets || stage == Stage::last_buckets; }
};

// The end of one log, as far as a node knows it.
struct LogHead {
  LogId log;
  std::uint64_t epoch = 0;
  LogPosition head;
  std::uint32_t age_ms = 0;  // of the last packet
};
inline constexpr std::size_t log_head_bytes = 36;
struct LogHeads {
  SyncCookie cookie{};  // issued to the recipient
  Bytes raw;            // whole entries
  std::size_t size() const { return raw.size() / log_head_bytes; }
  LogHead operator[](std::size_t index) const;
};

// Asks a peer to take custody of a log. One that stays responds with a LogReceipt.
struct LogOffer {
  LogHead end;
  SyncCookie cookie{};  // issued to the recipient
};
struct LogReceipt {
  LogId log;
  SyncCookie cookie{};         // that of the offer
  std::uint64_t oldest = 0;    // the peer has skipped or evicted the earlier packets
  std::uint64_t complete = 0;  // the first packet that the peer lacks
};

// Append only: the variant index is the kind on the wire.
using LogMessage = std::variant<LogData, LogAck, LogRequest, LogStatus, LogReport, LogSummary,
                                LogHeads, LogOffer, LogReceipt>;

// Expects the bytes after the type byte.
Decoded<LogMessage> decode_log_message(Bytes body);
// Writes the type byte and the whole message. The caller may append entries to a LogHeads with
// put_log_head(), and must check out.ok().
void encode_log_message(const LogMessage& message, Writer& out);
void put_log_head(const LogHead& head, Writer& out);
// Decodes one entry, such as the content of EventPart::log. Returns nullopt for any other size.
std::optional<LogHead> read_log_head(Bytes entry);
// Adds to the age in an encoded entry, which must have log_head_bytes. Saturates.
void add_log_head_age(MutableBytes entry, std::uint64_t age_ms);

// Returns the name hash that selects the shard for `message`, which includes its type byte: that of
// the log's sender, or LogSummary::member. Returns nullopt for LogHeads and for a short message.
std::optional<std::uint64_t> log_message_subject(Bytes message);

}  // namespace starling
