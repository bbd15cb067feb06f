// What notes say in total order: between publishers, a topic's sequencer, and whoever lacks events.
//
// wire/direct_message.h has the kinds. A note is one datagram: the kind, the fields in the order in
// which the structures below name them, then a list to the end. Integers are big-endian, texts
// begin with their length as u8; names and payloads of events, and stamps, with a varint. Each item
// of a list begins with a byte that is not zero; zeros after the last one are padding. A question
// can thus be made as long as its answer: who has not proven its address is not sent more than it
// sent.
//
// Decoding checks all and gives views of the note; nothing allocates. Values and pure functions.
#pragma once

#include <iterator>
#include <string>
#include <utility>
#include <variant>

#include "wire/base/bytes.h"
#include "wire/direct_message.h"
#include "wire/stamp.h"

namespace starling::order {

// ---- items of lists -----------------------------------------------------------------------------

// An event on its way to the sequencer.
struct SubmittedEvent {
  Hlc mark{};  // the sender's; grows from event to event, so it names the event
  std::string_view name;
  Bytes payload;
  bool coalesce = false;  // what Serf members may do with it
};

// What the sequencer has made of one. With it the sender can make the whole stamp.
struct AcceptedEvent {
  Hlc submitted{};  // the sender's mark
  Hlc mark{};
  Hlc before{};  // the one before it in the topic; 0: it is the first
  std::uint8_t key = 0;
  Bytes token;
};

// A marked event as a node takes and gives it: commands::UserEvent, events::User.
struct StampedEvent {
  std::string_view name;
  Bytes payload;
  Bytes stamp;  // wire/stamp.h
  bool coalesce = false;
};

// How far somebody has come in a topic.
struct TopicHead {
  std::string_view topic;
  Hlc last{};
};

// A sequencer that has failed. It keeps its topics, and may only be cut off.
struct FailedSequencer {
  std::string_view name;
  std::string_view topics;  // as its tag says
  Hlc since{};              // it orders them since then; 0: with a journal that others share
};

// False at the end of the list, and where `in` fails.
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

// A list that was checked when its note was decoded, for range-based loops.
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

// ---- notes --------------------------------------------------------------------------------------

// To the sequencer: mark these. Always from the oldest event on that it has not confirmed.
struct Submission {
  std::string_view topic;
  std::string_view sender;  // the member's name
  Items<SubmittedEvent> events;
};
// To everybody, meanwhile (order/optimistic.h). Of withdrawn ones only the marks count.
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

enum class Refusal : std::uint8_t {  // only append
  elsewhere = 1,                     // this member does not mark events of this topic
  starting = 2,                      // it will soon
  busy = 3,                          // too much is waiting
  full = 4,                          // no room in the journal
  failed = 5,                        // the journal does not work
  too_large = 6,                     // for good: marked, the event would not fit into a note
  forgotten = 7,  // for good: it was marked long ago, or another one of its sender after it
};
std::string_view to_text(Refusal why);
constexpr bool is_final(Refusal why) {
  return why == Refusal::too_large || why == Refusal::forgotten;
}
struct Refused {
  std::string_view topic;
  Hlc submitted{};  // the first event of the submission, or the one that is meant; 0: an After
  Refusal why{};
  std::string_view sequencer;  // the member to ask instead; empty: not known
};

// A member that has only heard of a topic wants what was sent since it joined, and its own clock
// may be wrong. So it asks for what follows this mark. The answer has no events, and the
// sequencer's clock for `after` and `until`.
inline constexpr Hlc mark_of_the_clock{UINT64_MAX};
// What follows this mark?
struct FetchRequest {
  std::string_view topic;
  Hlc mark{};
};
// The answer. It can take several notes, each of which makes sense alone.
struct Events {
  std::string_view topic;
  Hlc after{};
  // Of the topic's events after `after` and up to here only those in the list are still kept.
  Hlc until{};
  Hlc last{};  // of the topic; greater than `until`: there are more
  Items<StampedEvent> events;
};

// With how far the asker knows the topics: who has come further? From a new sequencer, and now and
// then from every member (order/anti_entropy.h).
struct HeadsRequest {
  Items<TopicHead> heads;
};
// Topics in which more was delivered, or which the question did not name.
struct Heads {
  Items<TopicHead> heads;
};

// From a member that is about to order these topics (as a tag says them): who had them, and has
// failed? Newcomers are told of nobody who is gone.
struct FailedWanted {
  std::string_view topics;
};
struct Failed {
  Items<FailedSequencer> sequencers;
};

using OrderMessage = std::variant<Submission, Accepted, Refused, FetchRequest, Events, HeadsRequest,
                                  Heads, OptimisticMessage, FailedWanted, Failed>;

// Expects a whole note. Kinds that are not of total order are `unsupported`.
Decoded<OrderMessage> decode_order_message(Bytes note);

// Each begins a note; put() then adds items.
void begin_submission(std::string_view topic, std::string_view sender, Writer& out);
void begin_accepted(std::string_view topic, Writer& out);
void begin_optimistic(const OptimisticMessage& head, Writer& out);
void begin_events(const Events& head, Writer& out);
void begin_heads(DirectMessageKind kind, Writer& out);
void begin_failed(Writer& out);
// These are whole.
void put_refused(const Refused& note, Writer& out);
void put_after(const FetchRequest& note, Writer& out);
void put_failed_wanted(const FailedWanted& note, Writer& out);

// False: there is no room, and nothing was written.
template <class Item>
bool put(const Item& item, Writer& out) {
  const std::size_t before = out.size();
  put_item(item, out);
  if (out.ok()) return true;
  out.rewind(before);
  return false;
}
// The answer to `wanted` of a member that has come so far in its topics (Inbox::heads): where
// it knows more, as many as fit: the newest of all, the topics that were named, then the others by
// their age.
void put_heads(const HeadsRequest& wanted, std::span<const std::pair<std::string, Hlc>> positions,
               Writer& out);
// Makes a question as long as its answer may be.
void pad_to(std::size_t bytes, Writer& out);

// ---- sizes --------------------------------------------------------------------------------------

// What an accepted event takes at most, with a signature for a token.
inline constexpr std::size_t accepted_bytes_max = 1 + 8 + 8 + 10 + 1 + 1 + token_bytes_max;
// Name and payload of an event may have so many bytes together: marked and signed it still fits
// into a note. At least 600.
constexpr std::size_t event_buffer(std::string_view topic, std::string_view sender) {
  constexpr std::size_t note = 2 + 3 * 8;
  constexpr std::size_t item = 1 + 3 * 2;
  constexpr std::size_t stamp = 3 + 8 + 10 + 8 + 2 + token_bytes_max;
  return direct_message_bytes_max - note - item - stamp - 2 * topic.size() - sender.size();
}

}  // namespace starling::order
