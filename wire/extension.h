// Rumours: what only nodes of this kind tell each other: which user events and which news of
// members they have, without those themselves; how an event has travelled; notes of their owners.
//
// One memberlist message type that Go peers do not know, so it may only be sent to members that
// announce it (core/swim/versions.h). Every message is one datagram, or a part of one, and makes
// sense alone; integers are big-endian. After the type byte:
//
//   kind u8, cookie u32, then
//   known   ids                      we have these events
//   wanted  ids                      send these
//   list    from u64, to u64, oldest u64, older u32, marks
//                                    all that we have with a Lamport time from `from` on and before
//                                    `to`; tell us what else there is. Those from `oldest` on and
//                                    before `from` add up to `older`; we take none before `oldest`
//   sum     sum u32                  what our recent events add up to
//   answer  equal u8                 to a sum: ours are the same, or not
//   tale_wanted  id u64, echo u64, 15 zeros
//                                    what have you seen of this event?
//   tale    id u64, echo u64, age u64, has u8, source u8, hops u8, copies u8, ids u8, answers u8,
//           sent u8                  the answer, as long as the question. The age is how long ago
//                                    the event came, in microseconds: so clocks may differ. The
//                                    echo is the question's
//   note    shown u32, content       from one owner to the other: wire/direct_message.h
//   members         name u64, incarnation varint, each
//                                    we have news of these members
//   members_wanted  the same         tell us; the incarnations mean nothing
//   clocks  asks u8, members u64, events u64, queries u64
//                                    what are your Lamport clocks? Or, with the question's cookie:
//                                    these
//
// An id is the 64-bit hash of an event's time, name and payload, and of its stamp; a mark is the
// event's time after `from`, u16, and its id. An event that somebody wants is sent as any event is.
// A short id is the lower half of an id, and means the event that its sender knows by it
// (core/serf/event_buffer.h). Where all ids of `known` or `wanted` are short they take four bytes
// each, and the kind has 128 added; among whole ones their upper half is zero.
// A member is named by the hash of its name (core/base/hash.h); the answer is an alive message.
//
// An event is longer than the question for it, so a forged sender must not get one. The cookie of
// `known`, `list`, `sum`, `tale_wanted` and `members` is for whoever receives it; the one who asks
// with `wanted` or `members_wanted` shows it, and so do an `answer` and a `tale`. A `note` has
// both: its own cookie, and the one that it shows. Decoding gives views of the datagram; nothing
// allocates. All values.
#pragma once

#include <array>
#include <span>
#include <variant>

#include "wire/base/bytes.h"
#include "wire/base/types.h"
#include "wire/digest_summary.h"

namespace starling {

// Beside memberlist's own types in the first byte of a message.
inline constexpr std::uint8_t extension_message_type = 84;
inline constexpr std::size_t extension_header_bytes = 6;  // with the type byte
inline constexpr std::size_t extension_cookie_offset = 2;
inline constexpr std::size_t event_id_bytes = 8, short_id_bytes = 4;
inline constexpr std::size_t event_ref_bytes = 10;
// In one message: a datagram on any usual path.
inline constexpr std::size_t announced_ids_max = 160;
inline constexpr std::size_t event_refs_max = 99;

// Names a user event: equal events have equal ids on every node.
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
  // `raw` must end with the end of an id.
  explicit EventIds(Bytes raw, bool all_short = false) : raw_(raw), all_short_(all_short) {}
  // At most announced_ids_max, written into `room` as briefly as they can be.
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
  std::uint16_t after = 0;  // the list's `from`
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

// That a member has this incarnation, or a newer one.
struct MemberId {
  std::uint64_t name = 0;  // its hash
  Incarnation incarnation{};
  friend bool operator==(const MemberId&, const MemberId&) = default;
};
inline constexpr std::size_t member_id_bytes_max = 13;
// Those in one message take no more than that.
inline constexpr std::size_t member_ids_bytes_max = 1'400;
class MemberIds {
 public:
  MemberIds() = default;
  // `raw` must be whole ids.
  explicit MemberIds(Bytes raw) : raw_(raw) {}
  // Calls each(const MemberId&) for one after the other.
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
  EventRefs marks;
};
struct EventChecksum {
  std::uint32_t sum = 0;
};
struct EventChecksumReply {
  bool equal = false;
};

// How an event came to a member.
enum class EventSource : std::uint8_t {  // only append
  gossip = 0,                            // somebody told us of his own accord
  here = 1,                              // it was sent here
  asked = 2,                             // we had heard its id, and asked for it
  push_pull = 3,                         // an exchange of states brought it
  repaired = 4,                          // two lists were compared, and ours lacked it
};
// What a member has seen and done of an event. Counts stop at 255.
struct DeliveryStats {
  EventSource source = EventSource::gossip;
  std::uint8_t hops = 0;     // behind it when it came, where its rule counts them
  std::uint8_t copies = 0;   // times that the event itself came
  std::uint8_t ids = 0;      // times that its id came
  std::uint8_t answers = 0;  // times that it was sent to somebody who asked
  std::uint8_t sent = 0;     // messages about it that nobody had asked for
  friend bool operator==(const DeliveryStats&, const DeliveryStats&) = default;
};
struct TraceRequest {
  EventId id{};
  std::uint64_t echo = 0;  // whatever the asker wants back
};
struct TraceResponse {
  EventId id{};
  std::uint64_t echo = 0;
  std::uint64_t age = 0;  // microseconds
  bool has = false;       // otherwise the event never came, or is forgotten
  DeliveryStats account;
};
// What an owner says to another one; the nodes only carry it.
struct DirectMessageFrame {
  SyncCookie shown{};  // that the receiver has given the sender; 0: none yet
  Bytes content;
};
struct MemberIHave {
  MemberIds ids;
};
struct MemberIWant {
  MemberIds ids;
};
struct ClockSync {
  bool asks = false;
  LamportTime members{}, events{}, queries{};
};
// The place in the variant is the kind on the wire: only append.
using ExtensionBody = std::variant<EventIHave, EventIWant, EventIdList, EventChecksum,
                                   EventChecksumReply, TraceRequest, TraceResponse,
                                   DirectMessageFrame, MemberIHave, MemberIWant, ClockSync>;
struct ExtensionMessage {
  SyncCookie cookie{};
  ExtensionBody body;
};

// Expects the bytes after the type byte.
Decoded<ExtensionMessage> decode_extension(Bytes body);
// Whether a message, type byte included, is `members` or `members_wanted`.
bool is_about_members(Bytes message);

// Each writes the type byte and all of the message; ids and marks may be appended afterwards
// instead of being given. Check out.ok().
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
void put_mark(const EventRef& mark, Writer& out);
void put_member_id(const MemberId& id, Writer& out);

// ---- what an event has besides Serf's own fields ------------------------------------------------

// The key "~" of a user event holds parts: a kind, a length (wire/varint.h) and as many bytes. Serf
// skips the key and passes it on; so do we with a part that we do not know. All parts together:
inline constexpr std::size_t event_parts_bytes_max = 1'000;

enum class EventPart : std::uint8_t {  // only append
  gossip = 1,  // by which rule it travels: a kind, a limit, a fanout, and the hops behind it
  stamp = 2,   // its place among others: wire/stamp.h
};
inline constexpr std::size_t gossip_part_bytes = 4;
// The content of a part; nothing where there is none, or where the parts are garbled.
Bytes find_event_part(Bytes parts, EventPart kind);
void put_event_part(EventPart kind, Bytes content, Writer& out);

}  // namespace starling
