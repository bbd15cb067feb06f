// Extension messages, which only starling peers exchange: IHAVE and IWANT for user events and
// member updates, comparisons of sets, delivery traces, direct messages, clock synchronization,
// fragments, and replies to queries.
//
// They share one memberlist message type that Go peers do not know, so they may only be sent to
// members that announce support (core/swim/versions.h). Each message is self-contained and is one
// datagram or part of one.
//
// An id is the 64-bit hash of an event's time, name and payload. A requested event is sent as a
// normal user event.
//
// A short id is the lower 32 bits of an id. A node announces it instead of the full id if it refers
// to the same event in that node's buffer (core/serf/event_buffer.h).
//
// A member is identified by the hash of its name (core/base/hash.h). The response to MemberIWant is
// an alive message.
//
// Anti-amplification: an event is larger than its request, so it must not be sent to a spoofed
// address. In EventIHave, TraceRequest and MemberIHave, the sender
// issues a cookie to the recipient. EventIWant, MemberIWant and TraceResponse
// echo it to prove their source address. DirectMessageFrame and ComparisonMessage carry an issued
// and an echoed cookie.
//
// All types are values. Decoding returns views into the datagram and does not allocate.
#pragma once

#include <array>
#include <span>
#include <variant>

#include "wire/sync.h"

namespace starling {

// The type byte. It shares its number space with memberlist's message types.
inline constexpr std::uint8_t extension_message_type = 84;
inline constexpr std::size_t extension_header_bytes = 6;  // including the type byte
inline constexpr std::size_t extension_cookie_offset = 1;
inline constexpr std::size_t event_id_bytes = 8, short_id_bytes = 4;
// Limits per message, chosen so that the datagram fits any common path MTU.
inline constexpr std::size_t announced_ids_max = 160;

// Identifies a user event. Equal events have equal ids on every node.
enum class EventId : std::uint64_t {};
constexpr std::uint64_t to_number(EventId id) {
  return static_cast<std::uint64_t>(id);
}
constexpr EventId short_id(EventId id) {
  return EventId{to_number(id) & UINT32_MAX};
}
constexpr bool is_short(EventId id) {
  return id == short_id(id);
}

class EventIds {
 public:
  EventIds() = default;
  // `raw` must contain only complete ids.
  explicit EventIds(Bytes raw, bool all_short = false) : raw_(raw), all_short_(all_short) {}
  // Encodes at most announced_ids_max ids into `buffer`, in short form if all of them are short.
  using Buffer = std::array<std::byte, 1 + announced_ids_max * event_id_bytes>;
  EventIds(std::span<const EventId> ids, Buffer& buffer);

  std::size_t size() const { return raw_.size() / (all_short_ ? short_id_bytes : event_id_bytes); }
  EventId operator[](std::size_t index) const;
  // The remainder of the size tells the two forms apart.
  struct Format {
    static constexpr const char* text = "up to 160 × u32; or a zero byte, and up to 160 × u64";
    void write(const EventIds& ids, auto& out) const {
      if (!ids.all_short_) out.u8(0);
      out.put(ids.raw_);
    }
    void read(Reader& in, EventIds& ids) const;
  };

 private:
  Bytes raw_;
  bool all_short_ = false;
};

// Announces that a member has at least this incarnation.
struct MemberId {
  std::uint64_t name = 0;  // hash of the member's name
  Incarnation incarnation{};
  friend bool operator==(const MemberId&, const MemberId&) = default;

  static constexpr const char* label = "member_id";
  static void fields(auto& self, auto&& field) {
    field("name", self.name);
    field("incarnation", self.incarnation, field::Varint{});
  }
};
inline constexpr std::size_t member_id_bytes_max = 13;
// Maximum total size of the member ids in one message.
inline constexpr std::size_t member_ids_bytes_max = 1'400;
using MemberIds = Packed<MemberId>;

// The sender has these events.
struct EventIHave {
  EventIds ids;

  static constexpr const char* label = "event_ihave";
  static void fields(auto& self, auto&& field) { field("ids", self.ids, EventIds::Format{}); }
};
// Requests these events.
struct EventIWant {
  EventIds ids;

  static constexpr const char* label = "event_iwant";
  static void fields(auto& self, auto&& field) { field("ids", self.ids, EventIds::Format{}); }
};

// How an event reached a member.
enum class EventSource : std::uint8_t {  // append only
  gossip = 0,                            // pushed by a peer
  local = 1,                             // originated on this node
  requested = 2,                         // requested with IWANT after its id was announced
  push_pull = 3,                         // received in a push/pull
  repaired = 4,                          // found missing, and requested from a peer
  tree = 5,                              // pushed by the parent in a sender log's tree
};
// One member's statistics for one event. The counts saturate at 255.
struct DeliveryStats {
  EventSource source = EventSource::gossip;
  std::uint8_t hops = 0;    // hop count on arrival, if the stop rule counts hops
  std::uint8_t copies = 0;  // times the full event was received
  std::uint8_t ids = 0;     // times the event's id was received
  std::uint8_t served = 0;  // times the event was sent on request
  std::uint8_t sent = 0;    // unsolicited messages sent about the event
  friend bool operator==(const DeliveryStats&, const DeliveryStats&) = default;
};
// Requests the delivery report for an event. It has the size of the response.
struct TraceRequest {
  EventId id{};
  std::uint64_t echo = 0;  // opaque value that the response repeats

  static constexpr const char* label = "trace_request";
  static void fields(auto& self, auto&& field) {
    field("id", self.id);
    field("echo", self.echo);
    field("padding", 15U, field::Padding{});
  }
};
struct TraceResponse {
  EventId id{};
  std::uint64_t echo = 0;
  std::uint64_t age = 0;  // microseconds since the event arrived
  bool received = false;  // false if the event was never received or was evicted
  DeliveryStats delivery_stats;

  static constexpr const char* label = "trace_response";
  static void fields(auto& self, auto&& field) {
    field("id", self.id);
    field("echo", self.echo);
    field("age_us", self.age);
    field("received", self.received);
    field("source", self.delivery_stats.source);
    field("hops", self.delivery_stats.hops);
    field("copies", self.delivery_stats.copies);
    field("ids", self.delivery_stats.ids);
    field("served", self.delivery_stats.served);
    field("sent", self.delivery_stats.sent);
  }
};
// A message between two applications. The engines do not interpret the content.
struct DirectMessageFrame {
  SyncCookie echoed_cookie{};  // the cookie that the recipient issued to the sender; 0: none yet
  Bytes content;

  static constexpr const char* label = "direct_message";
  static void fields(auto& self, auto&& field) {
    field("echoed_cookie", self.echoed_cookie);
    field("content", self.content, field::Items{});
  }
};
// The sender has updates about these members.
struct MemberIHave {
  MemberIds ids;

  static constexpr const char* label = "member_ihave";
  static void fields(auto& self, auto&& field) {
    field("ids", self.ids, field::Records{member_ids_bytes_max});
  }
};
// Requests these updates. The incarnations are ignored.
struct MemberIWant {
  MemberIds ids;

  static constexpr const char* label = "member_iwant";
  static void fields(auto& self, auto&& field) {
    field("ids", self.ids, field::Records{member_ids_bytes_max});
  }
};
// Requests the peer's Lamport clocks, or returns them with the request's cookie.
struct ClockSync {
  bool is_request = false;
  LamportTime members{}, events{}, queries{};

  static constexpr const char* label = "clock_sync";
  static void fields(auto& self, auto&& field) {
    field("is_request", self.is_request);
    field("members", self.members);
    field("events", self.events);
    field("queries", self.queries);
  }
};
// One of the equal parts of a message that exceeds the sender's packet size, or that of the path.
struct Fragment {
  static constexpr std::uint8_t count_max = 4;
  // With this much data, an encrypted fragment fits in an IPv4 packet of 576 bytes.
  static constexpr std::size_t narrow_bytes = 480;

  std::uint32_t id = 0;  // the lower half of the message's XXH3 hash, with the seed `count`
  std::uint16_t message_bytes = 0;
  std::uint8_t index = 0, count = 2;
  bool fleet = false;  // the datagram has the fleet's label
  Bytes data = {};

  std::size_t offset(std::size_t part) const { return message_bytes * part / count; }

  static constexpr const char* label = "fragment";
  static void fields(auto& self, auto&& field) {
    field("id", self.id);
    field("message_bytes", self.message_bytes);
    field("index", self.index);
    field("count", self.count, field::Number{.min = 2, .max = count_max});
    field("fleet", self.fleet);
    field("data", self.data, field::Items{});
  }
  bool valid() const { return index < count && data.size() == offset(index + 1U) - offset(index); }
};
// A voter's response to the indirect ping of a quorum probe, if it has a transfer with the
// target, or one that passes a queue.
struct ProgressReport {
  SequenceNumber sequence{};
  std::uint32_t peer =
      0;  // the low 20 bits of the XXH3 hash of its address, with its port as the seed
  std::uint16_t age_ms = 0;  // since that transfer last advanced

  static constexpr const char* label = "progress_report";
  static void fields(auto& self, auto&& field) {
    field("sequence", self.sequence);
    field("peer", self.peer);
    field("age_ms", self.age_ms);
  }
};
// Acks and responses to a query with Query::flag_receipts. They are repeated until a receipt.
struct QueryReplies {
  std::uint32_t id = 0;   // random
  Packed<Bytes> replies;  // Serf's query responses, without their type byte

  static constexpr const char* label = "query_replies";
  static void fields(auto& self, auto&& field) {
    field("id", self.id);
    field("replies", self.replies, field::Records{});
  }
};
struct ReplyReceipt {
  std::uint32_t id = 0;

  static constexpr const char* label = "reply_receipt";
  static void fields(auto& self, auto&& field) { field("id", self.id); }
};
// Fetches a query that gossip has not delivered, or whose Lamport time precedes the member's start.
// The originator offers it. A member that lacks it responds with a request, and receives the query
// if that is younger than the member. Each stage echoes the cookie of the previous one.
struct QueryFetch {
  enum class Stage : std::uint8_t { offer = 0, request = 1, query = 2 };
  Stage stage = Stage::offer;
  SyncCookie echoed_cookie{};
  LamportTime time{};
  std::uint32_t id = 0;
  std::uint64_t uptime_ms = 0;  // of the member
  Bytes query = {};             // without its type byte

  static constexpr const char* label = "query_fetch";
  static void fields(auto& self, auto&& field) {
    field("stage", self.stage, field::Number{.max = std::to_underlying(Stage::query)});
    field("echoed_cookie", self.echoed_cookie);
    field("time", self.time);
    field("id", self.id);
    field("uptime_ms", self.uptime_ms, field::u48);
    field("query", self.query, field::Items{});
  }
};
// Proves that a response is current. Only its issuer interprets it.
struct TimeNonce {
  std::uint64_t sent_ns = 0;
  std::uint8_t ballot = 0;
  std::uint32_t tag = 0;  // 0: no nonce

  static constexpr const char* label = "time_nonce";
  static void fields(auto& self, auto&& field) {
    field("sent_ns", self.sent_ns);
    field("ballot", self.ballot);
    field("tag", self.tag);
  }
};

// The members of other cells that vote on the cluster time.
struct TimeVoters {
  static constexpr std::size_t count_max = 24, per_cell_max = 8;
  static constexpr std::size_t bytes_max = 1 + count_max * 19;  // with IPv6 addresses
  bool sampled = false;                                         // those cells have further members
  Packed<Endpoint> members = {};

  static constexpr const char* label = "time_voters";
  static void fields(auto& self, auto&& field) {
    field("sampled", self.sampled);
    field("members", self.members, field::Records{.bytes_max = bytes_max - 1});
  }
};

// The sender's clocks. A nonce requests the same from the recipient. The message is accepted
// whatever the time of its envelope.
struct TimeMessage {
  TimeNonce nonce = {}, echo = {};
  std::uint64_t wall_us = 0, cluster_us = 0;  // since 1970
  std::uint32_t uptime_s = 0;
  bool has_peers = false;
  bool settled = false;   // the sender has just voted, so its cluster time will stay
  bool disputed = false;  // that vote had no majority
  bool fleet = false;     // the datagram has the fleet's label
  // If not empty, the message requests TimeVoters of up to this size, or responds with them.
  Bytes voters = {};

  static constexpr const char* label = "time";
  static void fields(auto& self, auto&& field) {
    field("nonce", self.nonce);
    field("echo", self.echo);
    field("wall_us", self.wall_us);
    field("cluster_us", self.cluster_us);
    field("uptime_s", self.uptime_s);
    field("has_peers", self.has_peers);
    field("settled", self.settled);
    field("disputed", self.disputed);
    field("fleet", self.fleet);
    field("voters", self.voters, field::Items{.max = TimeVoters::bytes_max});
  }
};

// Append only: the variant index is the kind on the wire.
using ExtensionBody =
    std::variant<EventIHave, EventIWant, ComparisonMessage, TraceRequest, TraceResponse,
                 DirectMessageFrame, MemberIHave, MemberIWant, ClockSync, Fragment, ProgressReport,
                 QueryReplies, ReplyReceipt, QueryFetch, TimeMessage>;
struct ExtensionMessage {
  SyncCookie cookie{};
  ExtensionBody body;

  static constexpr const char* label = "extension";
  static void fields(auto& self, auto&& field) {
    field("cookie", self.cookie);
    field("kind", self.body);
  }
};

// Expects the bytes after the type byte.
Decoded<ExtensionMessage> decode_extension(Bytes body);
// Returns true if `message`, including its type byte, has this kind.
template <class Kind>
bool is_extension(Bytes message) {
  return message.size() >= extension_header_bytes &&
         message[0] == std::byte{extension_message_type} &&
         message[extension_header_bytes - 1] ==
             static_cast<std::byte>(ExtensionBody(Kind{}).index());
}
inline bool is_about_members(Bytes message) {
  return is_extension<MemberIHave>(message) || is_extension<MemberIWant>(message);
}
// Writes the type byte and the message. The caller must check out.ok().
void encode(SyncCookie cookie, const ExtensionBody& body, Writer& out);

// ---- event parts: starling's additions to a Serf user event ------------------------------------

// The extra msgpack key "^" of a user event holds a series of parts. Each part is a kind, a length
// (wire/varint.h) and that many bytes. Serf ignores the key but forwards it. starling ignores and
// forwards parts of unknown kind. This constant is the maximum total size of the parts.
inline constexpr std::size_t event_parts_bytes_max = 1'000;

enum class EventPart : std::uint8_t {  // append only
  gossip = 1,                          // the stop rule (kind, limit, fanout) and the hop count
  reserved = 2,                        // earlier versions sent ordering metadata
  log = 3,                             // the position in a sender log; see wire/log_messages.h
  stripped = 4,                        // one zero byte: a push/pull has removed any other parts
};
inline constexpr std::size_t gossip_part_bytes = 4;
// Returns the content of the part of this kind; empty if it is absent or `parts` is malformed.
Bytes find_event_part(Bytes parts, EventPart kind);
void put_event_part(EventPart kind, Bytes content, Writer& out);

}  // namespace starling
