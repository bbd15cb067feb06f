// Messages of the sender logs (core/events/sender_logs.h), which only starling peers exchange.
//
// They share one memberlist message type that Go peers do not know, so they may only be sent to
// members that announce support (core/swim/versions.h). Each message is one datagram.
//
// Ages are in milliseconds, and each member adds the time for which it held the value, so clocks
// need not agree.
//
// Anti-amplification: packets are sent only to a peer that echoes the cookie issued to
// its address. Every other response is less than twice the size of its request.
//
// All types are values. Decoding returns views into the datagram and does not allocate.
#pragma once

#include <array>
#include <optional>
#include <variant>

#include "wire/digest_summary.h"
#include "wire/transport_ack.h"

namespace starling {

// The type byte. It shares its number space with memberlist's message types.
inline constexpr std::uint8_t log_message_type = 86;

// Identifies the log of one run of one node.
struct LogId {
  // Set in `run` if the log reaches all cells of a fleet; see core/events/cells.h.
  static constexpr std::uint32_t fleet_bit = 1u << 31;
  std::uint64_t sender = 0;  // hash of the name of the node's first member
  std::uint32_t run = 0;     // chosen at random at each start, and after a revert
  bool is_fleet() const { return (run & fleet_bit) != 0; }
  friend bool operator==(const LogId&, const LogId&) = default;

  static constexpr const char* label = "log_id";
  static void fields(auto& self, auto&& field) {
    field("sender", self.sender);
    field("run", self.run);
  }
};

// The place before a packet. Both numbers count from 0 and are below 2^48.
struct LogPosition {
  std::uint64_t packet = 0;
  std::uint64_t event = 0;  // events that start in earlier packets, except auxiliary ones
  friend bool operator==(const LogPosition&, const LogPosition&) = default;

  static constexpr const char* label = "log_position";
  static void fields(auto& self, auto&& field) {
    field("packet", self.packet, field::u48);
    field("event", self.event, field::u48);
  }
};

// What members of other cells need to know of a fleet log's sender, for which they have no row.
struct LogOrigin {
  static constexpr std::size_t bytes_max = 19 + varint_bytes_max;
  Endpoint at;              // has no port if it is unknown
  std::uint64_t clock = 0;  // its event clock at its last packet

  static constexpr const char* label = "log_origin";
  static void fields(auto& self, auto&& field) {
    field("at", self.at, field::Address{.required = false});
    field("clock", self.clock, field::Varint{});
  }
};

// A short, nonzero name for a run among those of its sender.
constexpr std::uint8_t run_tag(const LogId& log) {
  return static_cast<std::uint8_t>(log.run % 255 + 1);
}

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
  bool repair = false;             // sent in response to a LogRequest, not along the tree
  bool two_way = false;            // the parent is receiving acks on this link
  bool queued = false;             // and they show a queue on the path
  std::uint8_t depth = 0;          // see core/swim/tree_position.h
  std::uint8_t hops = 0;           // 1 for a packet from the sender; saturates
  std::uint16_t link = 0;          // opaque value that the ack repeats
  std::uint64_t transmission = 0;  // counts the datagrams of the link
  std::uint16_t window = 0;        // flow control window in packets; 0: send no reports
  std::uint64_t slowest = 0;       // the position of the slowest reporter, less its lag
  Bytes bytes;                     // part of the stream of wire/log_event.h
  // The nonce differs between two packets that were given one position. 0 means unknown. Packet 0
  // has a previous one only if its log replaces a reverted one. It then holds RevertSample records.
  std::uint16_t nonce = 0, previous_nonce = 0;
  // On the source's oldest packet: run_tag() of the latest earlier run that it knows. 0: none.
  std::uint8_t previous_run = 0;
  LogOrigin origin = {};

  static constexpr const char* label = "data";
  static void fields(auto& self, auto&& field) {
    field("log", self.log);
    field("epoch", self.epoch);
    field("position", self.position);
    field("starts", self.starts);
    field("first_start", self.first_start);
    field("age_ms", self.age_ms);
    field("serf_copies|wants_ack|repair|two_way|queued",
          std::tie(self.serf_copies, self.wants_ack, self.repair, self.two_way, self.queued),
          field::Flags{});
    field("depth", self.depth);
    field("hops", self.hops);
    field("link", self.link);
    field("transmission", self.transmission, field::u48);
    field("window", self.window);
    field("slowest", self.slowest, field::u48);
    field("nonce", self.nonce);
    field("previous_nonce", self.previous_nonce);
    field("previous_run", self.previous_run);
    if (self.log.is_fleet()) field("origin", self.origin);
    field("bytes", self.bytes, field::Items{});
  }
  // The position after the packet must have an encoding too.
  bool valid() const {
    return std::size_t{first_start} + starts <= bytes.size() &&
           ((position.packet + 1) | (position.event + starts)) >> 48 == 0;
  }
};
inline constexpr std::size_t log_data_header_bytes = 66;  // with the type byte, without the origin

// Requests an ack. It has half the size of the largest one.
struct LogProbe {
  LogId log;
  std::uint16_t link = 0;
  std::uint64_t transmission = 0;

  static constexpr const char* label = "log_probe";
  static void fields(auto& self, auto&& field) {
    field("log", self.log);
    field("link", self.link);
    field("transmission", self.transmission, field::u48);
    field("padding", 25U, field::Padding{});
  }
};

// A child's response to a probe, or to a packet that has `wants_ack` or is out of order. Without
// transmissions, it is a notice that a repair has made progress.
struct LogAck {
  LogId log;
  std::uint16_t link = 0;
  std::uint64_t complete = 0;  // the first packet that the child lacks
  TransportAck received = {};

  static constexpr const char* label = "ack";
  static void fields(auto& self, auto&& field) {
    field("log", self.log);
    field("link", self.link);
    field("complete", self.complete, field::u48);
    field("received", self.received);
  }
};
inline constexpr std::size_t log_ack_bytes = 29;  // including the type byte, if nothing is missing

// Requests packet `first` + i for each set bit i of `wanted`, least significant bit first. The
// response is a LogStatus. The packets that the peer has follow on a link.
struct LogRequest {
  static constexpr std::uint32_t any_age = UINT32_MAX;
  static constexpr std::size_t wanted_bytes_max = 512;
  LogId log;
  std::uint16_t request = 0;         // opaque value that the status repeats
  SyncCookie cookie{};               // the cookie that the peer issued, if known
  std::uint32_t since_ms = any_age;  // older packets precede the requester's join
  std::uint64_t first = 0;
  Bytes wanted;

  static constexpr const char* label = "request";
  static void fields(auto& self, auto&& field) {
    field("log", self.log);
    field("request", self.request);
    field("cookie", self.cookie);
    field("since_ms", self.since_ms);
    field("first", self.first, field::u48);
    field("wanted", self.wanted, field::Items{.max = wanted_bytes_max});
  }
};

// What a peer holds of a log. All numbers are 0 if it does not know the log.
struct LogStatus {
  LogId log;
  std::uint16_t request = 0;
  SyncCookie cookie{};       // issued to the requester; no packets were sent if it differs
  std::uint64_t oldest = 0;  // the peer requests no earlier packet
  LogPosition start;         // all earlier packets are older than LogRequest::since_ms
  LogPosition head;          // follows the last packet that the peer knows of
  bool own = false;          // the peer is the run that writes the log, so no later packet exists
  std::uint64_t coming = 0;  // the peer is sending all requested packets before this one
  bool forked = false;       // its sender was reverted, so the log can have two versions
  bool expired = false;      // the packets before `start` are too old to be announced
  bool empty = false;        // the peer stores no packet of the log

  static constexpr const char* label = "status";
  static void fields(auto& self, auto&& field) {
    field("log", self.log);
    field("request", self.request);
    field("cookie", self.cookie);
    field("oldest", self.oldest, field::u48);
    field("start", self.start);
    field("head", self.head);
    field("own|forked|expired|empty", std::tie(self.own, self.forked, self.expired, self.empty),
          field::Flags{});
    field("coming", self.coming, field::u48);
  }
};

// A member's delivery progress, for the sender's flow control.
struct LogReport {
  LogId log;
  std::uint64_t member = 0;     // hash of the reporter's name
  std::uint64_t delivered = 0;  // the next packet that the reporter will deliver
  bool sampled = false;         // false: the member reports only because it is slow
  std::uint64_t lag = 0;        // packets before `delivered` that wait for one of its consumers

  static constexpr const char* label = "report";
  static void fields(auto& self, auto&& field) {
    field("log", self.log);
    field("member", self.member);
    field("delivered", self.delivered, field::u48);
    field("sampled", self.sampled);
    field("lag", self.lag, field::u48);
  }
  bool valid() const { return lag <= delivered; }
};

// The end of one log, as far as a node knows it.
struct LogHead {
  LogId log;
  std::uint64_t epoch = 0;
  LogPosition head;
  std::uint32_t age_ms = 0;  // of the last packet

  static constexpr const char* label = "log_head";
  static void fields(auto& self, auto&& field) {
    field("log", self.log);
    field("epoch", self.epoch);
    field("head", self.head);
    field("age_ms", self.age_ms);
  }
};
inline constexpr std::size_t log_head_bytes = 36;

// An entry of a comparison.
struct ComparedHead {
  LogHead end;
  LogOrigin origin = {};

  static constexpr const char* label = "compared_head";
  static void fields(auto& self, auto&& field) {
    field("end", self.end);
    if (self.end.log.is_fleet()) field("origin", self.origin);
  }
};

// Tells a sender that another of its runs supersedes the current one.
struct LogNotice {
  LogHead end;
  SyncCookie cookie{};  // issued to the recipient

  static constexpr const char* label = "notice";
  static void fields(auto& self, auto&& field) {
    field("end", self.end);
    field("cookie", self.cookie);
  }
};

// Asks a peer to take custody of a log. One that stays responds with a LogReceipt.
struct LogOffer {
  LogHead end;
  SyncCookie cookie{};  // issued to the recipient

  static constexpr const char* label = "offer";
  static void fields(auto& self, auto&& field) {
    field("end", self.end);
    field("cookie", self.cookie);
  }
};
struct LogReceipt {
  LogId log;
  SyncCookie cookie{};         // that of the offer
  std::uint64_t oldest = 0;    // the peer has skipped or evicted the earlier packets
  std::uint64_t complete = 0;  // the first packet that the peer lacks
  bool full = false;           // the peer has no space for earlier packets

  static constexpr const char* label = "receipt";
  static void fields(auto& self, auto&& field) {
    field("log", self.log);
    field("cookie", self.cookie);
    field("oldest", self.oldest, field::u48);
    field("complete", self.complete, field::u48);
    field("full", self.full);
  }
};

// Tells a sender that a member has received two different packets with one number.
struct LogConflict {
  LogId log;
  std::uint64_t packet = 0;

  static constexpr const char* label = "conflict";
  static void fields(auto& self, auto&& field) {
    field("log", self.log);
    field("packet", self.packet, field::u48);
  }
};

// A packet of a reverted log, as its sender has it. A member with another version has missed
// events.
struct RevertSample {
  std::uint32_t run = 0;
  std::uint64_t packet = 0;
  std::uint16_t nonce = 0;
  std::uint32_t age_ms = 0;  // at the time of the packet with this record
  std::uint64_t events = 0;  // in this packet and those since the previous sample

  static constexpr const char* label = "revert_sample";
  static void fields(auto& self, auto&& field) {
    field("run", self.run);
    field("packet", self.packet, field::u48);
    field("nonce", self.nonce);
    field("age_ms", self.age_ms);
    field("events", self.events, field::u48);
  }
};

// Append only: the variant index is the kind on the wire.
using LogMessage = std::variant<LogData, LogAck, LogRequest, LogStatus, LogReport, LogNotice,
                                LogOffer, LogReceipt, LogProbe, LogConflict>;

// Expects the bytes after the type byte.
Decoded<LogMessage> decode_log_message(Bytes body);
// Writes the type byte and the whole message. The caller must check out.ok().
void encode_log_message(const LogMessage& message, Writer& out);
// Adds to the age in an encoded LogHead, which must have log_head_bytes. Saturates.
void add_log_head_age(MutableBytes entry, std::uint64_t age_ms);

// Returns the log of `message`, which includes its type byte. Missing fields are 0.
LogId log_message_subject(Bytes message);

}  // namespace starling
