// Extension messages, which only starling peers exchange: IHAVE and IWANT for user events and
// member updates, event anti-entropy, delivery traces, direct messages and clock synchronization.
//
// They share one memberlist message type that Go peers do not know, so they may only be sent to
// members that announce support (core/swim/versions.h). Each message is self-contained and is one
// datagram or part of one. Integers are big-endian. After the type byte:
//
//   kind u8, cookie u32, then by kind:
//    0 EventIHave          ids
//        The sender has these events.
//    1 EventIWant          ids
//        Requests these events.
//    2 EventIdList         from u64, to u64, oldest u64, older u32, refs
//        Lists all of the sender's events with a Lamport time in [from, to), and requests any
//        in that range that the list lacks. `older` is the checksum of the events in
//        [oldest, from). The sender accepts no events before `oldest`.
//    3 EventChecksum       sum u32
//        The checksum of the sender's recent events.
//    4 EventChecksumReply  equal u8
//        Whether the responder's checksum is the same.
//    5 TraceRequest        id u64, echo u64, 15 zero bytes
//        Requests the delivery report for an event.
//    6 TraceResponse       id u64, echo u64, age u64, received u8, source u8, hops u8,
//                          copies u8, ids u8, served u8, sent u8
//        Has the same length as the request, and repeats its `echo`. `age` is the time since the
//        event arrived, in microseconds, so the clocks of the peers need not agree.
//    7 DirectMessageFrame  echoed cookie u32, content
//        A message between applications; see wire/direct_message.h.
//    8 MemberIHave         for each member: name u64, incarnation varint
//        The sender has updates about these members.
//    9 MemberIWant         same layout as MemberIHave
//        Requests these updates. The incarnations are ignored.
//   10 ClockSync           request flag u8, members u64, events u64, queries u64
//        Requests the peer's Lamport clocks, or returns them with the request's cookie.
//
// An id is the 64-bit hash of an event's time, name and payload. A ref is the event's time
// relative to `from`, u16, followed by its id. A requested event is sent as a normal user event.
//
// A short id is the lower 32 bits of an id. A node announces it instead of the full id if it refers
// to the same event in that node's buffer (core/serf/event_buffer.h). If all ids in an EventIHave
// or EventIWant are short, each takes four bytes and 128 is added to the kind. Otherwise each takes
// eight bytes, and a short id has zeros in its upper 32 bits.
//
// A member is identified by the hash of its name (core/base/hash.h). The response to MemberIWant is
// an alive message.
//
// Anti-amplification: an event is larger than its request, so it must not be sent to a spoofed
// address. In EventIHave, EventIdList, EventChecksum, TraceRequest and MemberIHave, the sender
// issues a cookie to the recipient. EventIWant, MemberIWant, EventChecksumReply and TraceResponse
// echo it to prove their source address. DirectMessageFrame carries an issued and an echoed cookie.
//
// All types are values. Decoding returns views into the datagram and does not allocate.
#pragma once

#include <array>
#include <span>
#include <variant>

#include "wire/base/bytes.h"
#include "wire/base/types.h"
#include "wire/digest_summary.h"

namespace starling {

// The type byte. It shares its number space with memberlist's message types.
inline constexpr std::uint8_t extension_message_type = 84;
inline constexpr std::size_t extension_header_bytes = 6;  // including the type byte
inline constexpr std::size_t extension_cookie_offset = 2;
inline constexpr std::size_t event_id_bytes = 8, short_id_bytes = 4;
inline constexpr std::size_t event_ref_bytes = 10;
// Limits per message, chosen so that the datagram fits any common path MTU.
inline constexpr std::size_t announced_ids_max = 160;
inline constexpr std::size_t event_refs_max = 99;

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
  using Buffer = std::array<std::byte, announced_ids_max * event_id_bytes>;
  EventIds(std::span<const EventId> ids, Buffer& buffer);

  std::size_t size() const { return raw_.size() / (all_short_ ? short_id_bytes : event_id_bytes); }
  EventId operator[](std::size_t index) const;
  Bytes raw() const { return raw_; }
  bool all_short() const { return all_short_; }

 private:
  Bytes raw_;
  bool all_short_ = false;
};

struct EventRef {
  std::uint16_t after = 0;  // Lamport time relative to the list's `from`
  EventId id{};
  friend bool operator==(const EventRef&, const EventRef&) = default;
};
class EventRefs {
 public:
  EventRefs() = default;
  explicit EventRefs(Bytes raw) : raw_(raw) {}
  std::size_t size() const { return raw_.size() / event_ref_bytes; }
  EventRef operator[](std::size_t index) const;
  Bytes raw() const { return raw_; }

 private:
  Bytes raw_;
};

// Announces that a member has at least this incarnation.
struct MemberId {
  std::uint64_t name = 0;  // hash of the member's name
  Incarnation incarnation{};
  friend bool operator==(const MemberId&, const MemberId&) = default;
};
inline constexpr std::size_t member_id_bytes_max = 13;
// Maximum total size of the member ids in one message.
inline constexpr std::size_t member_ids_bytes_max = 1'400;
class MemberIds {
 public:
  MemberIds() = default;
  // `raw` must contain only complete ids.
  explicit MemberIds(Bytes raw) : raw_(raw) {}
  // Calls each(const MemberId&) for every id, in order.
  template <class Each>
  void for_each(Each&& each) const {
    for (Reader in(raw_); in.left() > 0;) each(read(in));
  }
  static MemberId read(Reader& in);
  Bytes raw() const { return raw_; }

 private:
  Bytes raw_;
};

struct EventIHave {
  EventIds ids;
};
struct EventIWant {
  EventIds ids;
};
struct EventIdList {
  LamportTime from{}, to{};
  LamportTime oldest{};
  std::uint32_t older = 0;
  EventRefs refs;
};
struct EventChecksum {
  std::uint32_t sum = 0;
};
struct EventChecksumReply {
  bool equal = false;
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
struct TraceRequest {
  EventId id{};
  std::uint64_t echo = 0;  // opaque value that the response repeats
};
struct TraceResponse {
  EventId id{};
  std::uint64_t echo = 0;
  std::uint64_t age = 0;  // microseconds
  bool received = false;  // false if the event was never received or was evicted
  DeliveryStats delivery_stats;
};
// A message between two applications. The engines do not interpret the content.
struct DirectMessageFrame {
  SyncCookie echoed_cookie{};  // the cookie that the recipient issued to the sender; 0: none yet
  Bytes content;
};
struct MemberIHave {
  MemberIds ids;
};
struct MemberIWant {
  MemberIds ids;
};
struct ClockSync {
  bool is_request = false;
  LamportTime members{}, events{}, queries{};
};
// Append only: the variant index is the kind on the wire.
using ExtensionBody = std::variant<EventIHave, EventIWant, EventIdList, EventChecksum,
                                   EventChecksumReply, TraceRequest, TraceResponse,
                                   DirectMessageFrame, MemberIHave, MemberIWant, ClockSync>;
struct ExtensionMessage {
  SyncCookie cookie{};
  ExtensionBody body;
};

// Expects the bytes after the type byte.
Decoded<ExtensionMessage> decode_extension(Bytes body);
// Returns true if `message`, including its type byte, is a MemberIHave or MemberIWant.
bool is_about_members(Bytes message);

// Each overload writes the type byte and the whole message. The caller may append ids and refs
// afterwards instead of passing them in, and must check out.ok().
void encode(SyncCookie cookie, const EventIHave& message, Writer& out);
void encode(SyncCookie cookie, const EventIWant& message, Writer& out);
void encode(SyncCookie cookie, const EventIdList& message, Writer& out);
void encode(SyncCookie cookie, const EventChecksum& message, Writer& out);
void encode(SyncCookie cookie, const EventChecksumReply& message, Writer& out);
void encode(SyncCookie cookie, const TraceRequest& message, Writer& out);
void encode(SyncCookie cookie, const TraceResponse& message, Writer& out);
void encode(SyncCookie cookie, const DirectMessageFrame& message, Writer& out);
void encode(SyncCookie cookie, const MemberIHave& message, Writer& out);
void encode(SyncCookie cookie, const MemberIWant& message, Writer& out);
void encode(SyncCookie cookie, const ClockSync& message, Writer& out);
void put_event_ref(const EventRef& ref, Writer& out);
void put_member_id(const MemberId& id, Writer& out);

// ---- event parts: starling's additions to a Serf user event ------------------------------------

// The extra msgpack key "~" of a user event holds a series of parts. Each part is a kind, a length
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
