// The direct messages of total order, exchanged by publishers, sequencers and fetching members.
//
// wire/direct_message.h lists the kinds. A message is one datagram: the kind, the fields in
// declaration order, then a list up to the end. Integers are big-endian. Strings have a u8 length
// prefix; event names, payloads and stamps have a varint one. Each list item begins with a nonzero
// byte, and trailing zeros are padding. Padding lets a request be as long as its response, because
// an unverified address never receives more bytes than it sent.
//
// Decoding validates the whole message and returns views, without allocating.
#pragma once

#include <iterator>
#include <string>
#include <utility>
#include <variant>

#include "wire/base/bytes.h"
#include "wire/direct_message.h"
#include "wire/stamp.h"

namespace starling::order {

// ---- list items ---------------------------------------------------------------------------------

// An event submitted to the sequencer.
struct SubmittedEvent {
  Hlc hlc{};  // the sender's timestamp, which identifies the submission
  std::string_view name;
  Bytes payload;
  bool coalesce = false;  // Serf's coalesce flag
};

// The sequencer's acknowledgment of one event, from which the sender builds the stamp.
struct AcceptedEvent {
  Hlc submitted{};  // the sender's timestamp
  Hlc hlc{};
  Hlc before{};  // the predecessor in the topic; 0: none
  std::uint8_t key = 0;
  Bytes token;
};

// A sequenced event, as in commands::UserEvent and events::User.
struct StampedEvent {
  std::string_view name;
  Bytes payload;
  Bytes stamp;  // wire/stamp.h
  bool coalesce = false;
};

// A member's position in a topic.
struct TopicHead {
  std::string_view topic;
  Hlc last{};
};

// A sequencer that is marked as failed. Its topics stay assigned to it, because it may only be
// partitioned.
struct FailedSequencer {
  std::string_view name;
  std::string_view topics;  // the value of its tag
  Hlc since{};              // when it became active; 0 if it uses a shared journal
};

// Each returns false at the end of the list or if `in` fails.
bool take_item(Reader& in, SubmittedEvent& item);
bool take_item(Reader& in, AcceptedEvent& item);
bool take_item(Reader& in, StampedEvent& item);
bool take_item(Reader& in, TopicHead& item);
bool take_item(Reader& in, FailedSequencer& item);
void put_item(const SubmittedEvent& item, Writer& out);
void put_item(const AcceptedEvent& item, Writer& out);
void put_item(const StampedEvent& item, Writer& out);
void put_item(const TopicHead& item, Writer& out);
void put_item(const FailedSequencer& item, Writer& out);

// A list that was validated when its message was decoded, for range-based loops.
template <class Item>
class Items {
 public:
  class Iterator {
   public:
    explicit Iterator(Bytes raw) : in_(raw) { ++*this; }
    const Item& operator*() const { return item_; }
    const Item* operator->() const { return &item_; }
    Iterator& operator++() {
      ended_ = !take_item(in_, item_);
      return *this;
    }
    bool operator==(std::default_sentinel_t) const { return ended_; }

   private:
    Reader in_;
    Item item_;
    bool ended_ = false;
  };

  Items() = default;
  explicit Items(Bytes raw) : raw_(raw) {}
  Iterator begin() const { return Iterator(raw_); }
  std::default_sentinel_t end() const { return {}; }
  bool empty() const { return begin() == end(); }

 private:
  Bytes raw_;
};

// ---- messages -----------------------------------------------------------------------------------

// Asks the sequencer to sequence these events, always starting at the oldest unacknowledged one.
struct Submission {
  std::string_view topic;
  std::string_view sender;  // the member's name
  Items<SubmittedEvent> events;
};
// Announces tentative events while they are being sequenced (order/optimistic.h), or withdraws
// them. In a withdrawal, only the timestamps of the events are used.
struct OptimisticMessage {
  bool withdrawn = false;
  std::string_view topic;
  std::string_view sender;
  Items<SubmittedEvent> events;
};
struct Accepted {
  std::string_view topic;
  Items<AcceptedEvent> events;
};

enum class Refusal : std::uint8_t {  // append only
  elsewhere = 1,                     // this member does not sequence the topic
  starting = 2,                      // the sequencer is not ready yet
  busy = 3,                          // too many submissions are queued
  full = 4,                          // the journal is out of space
  failed = 5,                        // the journal has failed
  too_large = 6,                     // final: the sequenced event would not fit in a message
  forgotten = 7,  // final: sequenced long ago, or overtaken by a later event of its sender
};
std::string_view to_text(Refusal why);
constexpr bool is_final(Refusal why) {
  return why == Refusal::too_large || why == Refusal::forgotten;
}
struct Refused {
  std::string_view topic;
  // The timestamp of the rejected event, or of the first event if the whole submission is rejected.
  // 0 if a FetchRequest is rejected.
  Hlc submitted{};
  Refusal why{};
  std::string_view sequencer;  // the member to try instead; empty: unknown
};

// A FetchRequest with this id asks for the sequencer's clock instead of events. The response has
// the clock in `after` and `until`. A member uses it to convert its join time to the sequencer's
// clock when it starts a new topic, because its own clock may be wrong.
inline constexpr Hlc clock_request_hlc{UINT64_MAX};
// Requests the events after an id.
struct FetchRequest {
  std::string_view topic;
  Hlc hlc{};
};
// The response to a FetchRequest. It can span several messages, each of them self-contained.
struct Events {
  std::string_view topic;
  Hlc after{};
  // Of the topic's events in (after, until], only those in the list are still retained.
  Hlc until{};
  Hlc last{};  // the topic's head; if above `until`, more events exist
  Items<StampedEvent> events;
};

// Carries the requester's heads and asks where the peer is ahead. Sent by a recovering sequencer,
// and periodically by every member (order/anti_entropy.h).
struct HeadsRequest {
  Items<TopicHead> heads;
};
// The topics in which the responder is ahead, or which the request did not name.
struct Heads {
  Items<TopicHead> heads;
};

// Asks a peer for the failed sequencers of these topics, because a new member cannot learn of them
// through gossip. `topics` has the format of a sequencer's tag value.
struct FailedSequencersRequest {
  std::string_view topics;
};
struct Failed {
  Items<FailedSequencer> sequencers;
};

using OrderMessage = std::variant<Submission, Accepted, Refused, FetchRequest, Events, HeadsRequest,
                                  Heads, OptimisticMessage, FailedSequencersRequest, Failed>;

// Decodes one complete message. Kinds that do not belong to total order are `unsupported`.
Decoded<OrderMessage> decode_order_message(Bytes message);

// Each begins a message; put() then appends items.
void begin_submission(std::string_view topic, std::string_view sender, Writer& out);
void begin_accepted(std::string_view topic, Writer& out);
void begin_optimistic(const OptimisticMessage& head, Writer& out);
void begin_events(const Events& head, Writer& out);
void begin_heads(DirectMessageKind kind, Writer& out);
void begin_failed(Writer& out);
// Each writes a complete message.
void put_refused(const Refused& message, Writer& out);
void put_after(const FetchRequest& message, Writer& out);
void put_failed_request(const FailedSequencersRequest& message, Writer& out);

// Returns false, and writes nothing, if the item does not fit.
template <class Item>
bool put(const Item& item, Writer& out) {
  const std::size_t before = out.size();
  put_item(item, out);
  if (out.ok()) return true;
  out.rewind(before);
  return false;
}
// Writes the response to a HeadsRequest, given the local heads (HoldbackQueue::heads). Includes as
// many topics in which this member is ahead as fit. The topic with the highest id comes first, then
// the topics that the request names, then the others, each group newest first.
void put_heads(const HeadsRequest& request, std::span<const std::pair<std::string, Hlc>> positions,
               Writer& out);
// Pads a request to the size of the largest response that it should allow.
void pad_to(std::size_t bytes, Writer& out);

// ---- sizes --------------------------------------------------------------------------------------

// The maximum size of an AcceptedEvent, with a signature as its token.
inline constexpr std::size_t accepted_bytes_max = 1 + 8 + 8 + 10 + 1 + 1 + token_bytes_max;
// The maximum combined size of name and payload, such that the sequenced and signed event fits in a
// message. At least 600.
constexpr std::size_t submitted_bytes_max(std::string_view topic, std::string_view sender) {
  constexpr std::size_t message = 2 + 3 * 8;
  constexpr std::size_t item = 1 + 3 * 2;
  constexpr std::size_t stamp = 3 + 8 + 10 + 8 + 2 + token_bytes_max;
  return direct_message_bytes_max - message - item - stamp - 2 * topic.size() - sender.size();
}

}  // namespace starling::order
