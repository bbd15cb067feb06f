// The messages between members and sequencers, and the format of a journal record.
//
// Decoding returns views into the
// input. Values and pure functions.
#pragma once

#include <map>
#include <vector>

#include "node/channel/frame.h"
#include "node/order/api.h"
#include "node/order/directory.h"
#include "node/order/journal.h"
#include "node/order/topic_marks.h"
#include "wire/direct_message.h"

namespace starling::order {

using Buffer = std::vector<std::byte>;

// Appends what `encode(Writer&)` writes, which must be at most `bytes_max` bytes.
template <class Encode>
void append_encoded(Buffer& buffer, std::size_t bytes_max, Encode&& encode) {
  const std::size_t start = buffer.size();
  buffer.resize(start + bytes_max);
  Writer out(MutableBytes(buffer).subspan(start));
  encode(out);
  CHECK(out.ok());
  buffer.resize(start + out.size());
}

// A valid batch and its storage.
struct StoredBatch {
  Journal::Content storage;
  Bytes bytes;  // within `storage`
  Batch batch;
};

// ---- direct messages ----------------------------------------------------------------------------

using channel::Frame;

// Informs a leader that a member has seen a higher epoch than the leader's.
struct HeadNotice {
  GroupId group{};
  Position head;

  static constexpr const char* label = "head_notice";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::head_notice, field::Constant{});
    field("group", self.group);
    field("head", self.head);
  }
};

// A request for the failed sequencers that share a prefix with `topics`. It is padded to the full
// size of a direct message, so that no response amplifies it.
struct FailedRequest {
  std::string_view topics;
  std::size_t padding() const {
    return direct_message_bytes_max - (topics.size() < 128 ? 2 : 3) - topics.size();
  }

  static constexpr const char* label = "failed_request";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::failed_request, field::Constant{});
    field("topics", self.topics, field::Sized{.max = topic_list_bytes_max});
    field("padding", self.padding(), field::Padding{});
  }
};
struct FailedResponse {
  Packed<Directory::Failed> sequencers;

  static constexpr const char* label = "failed";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::failed, field::Constant{});
    field("sequencers", self.sequencers, field::Records{});
  }
};

// Asks a sender for the topics of the ordered events in a part of its log.
struct TopicsRequest {
  std::uint64_t id = 0;   // returned in the response
  std::uint32_t run = 0;  // this and the rest: see events::Gap
  std::uint64_t first = 0, count = 0;

  static constexpr const char* label = "topics_request";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::topics_request, field::Constant{});
    field("id", self.id);
    field("run", self.run);
    field("first", self.first, field::u48);
    field("count", self.count, field::u48);
    field("padding", 512U, field::Padding{});
  }
};

struct TopicsResponse {
  static constexpr std::size_t topics_max = 128;  // so that it is smaller than the request
  std::uint64_t id = 0;
  bool known = false;
  std::vector<TopicHash> topics = {};

  static constexpr const char* label = "topics";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::topics, field::Constant{});
    field("id", self.id);
    field("known", self.known);
    field("topics", self.topics, field::List{topics_max});
  }
};

// Asks a peer for the topics that had unsequenced events before this member joined.
struct EarlierTopicsRequest {
  std::uint64_t age_ms = 0;  // of the join
  TopicHash from{};          // the lowest one to return

  static constexpr const char* label = "earlier_topics_request";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::earlier_topics_request, field::Constant{});
    field("age_ms", self.age_ms, field::u48);
    field("from", self.from);
    field("padding", 256U, field::Padding{});
  }
};

struct EarlierTopicsResponse {
  static constexpr std::size_t topics_max = 64;  // so that it is smaller than the request
  std::vector<TopicHash> topics;                 // ascending; see TopicMarks::bucket_of()

  static constexpr const char* label = "earlier_topics";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::earlier_topics, field::Constant{});
    field("topics", self.topics, field::List{topics_max});
  }
};

// ---- messages on a connection -------------------------------------------------------------------

struct Request {
  enum class Kind : std::uint8_t { submit = 1, commit = 2, fetch = 3 };
  Kind kind = Kind::submit;
  std::uint64_t number = 0;  // returned in the response
  Position head;             // the newest position that the member knows
  // Set if the request was sent before: `head` at that time.
  std::optional<Position> retry_after = {};
  std::uint64_t age_us = 0;  // for Fetch::Start::age: the time since the subscription
  Bytes body = {};           // a BatchEntry, a Commit or a Fetch

  static constexpr const char* label = "sequencer_request";
  static void fields(auto& self, auto&& field) {
    field("kind", self.kind, field::Number{.min = 1, .max = std::to_underlying(Kind::fetch)});
    field("number", self.number, field::Varint{});
    field("head", self.head);
    field("retry_after", self.retry_after);
    field("age_us", self.age_us, field::Varint{});
    field("body", self.body, field::Items{});
  }
};
struct Response {
  enum class Status : std::uint8_t {
    ok,
    duplicate,  // an earlier event had the same client id
    too_large,  // for the journal; `position.counter` is the limit in bytes
    elsewhere,  // another group owns the topic; the counter is the length of its reserved prefix
    expired,    // a retry is too old for the sequencer to know whether it has sequenced the event
    too_many_consumers,
    denied,            // by OrderOptions::authorize
    unknown_consumer,  // see Fetch::Start::stored
    // The run has passed the event's number, after a revert or a refusal. For a retry,
    // `position.counter` is the next number that was sequenced, or 0.
    stale_run,
    journal_full,  // and earlier writes fill the sequencer's queue
  };
  std::uint64_t number = 0;  // 0: the client's requests are waiting for their turn
  Status status = Status::ok;
  Position position = {};
  Bytes body = {};                        // for a fetch: a sized BatchStamp, then a Fetched
  std::uint32_t serf_members_missed = 0;  // see Outcome

  static constexpr const char* label = "sequencer_response";
  static void fields(auto& self, auto&& field) {
    field("number", self.number, field::Varint{});
    field("status", self.status, field::Number{.max = std::to_underlying(Status::journal_full)});
    field("position", self.position);
    field("serf_members_missed", self.serf_members_missed, field::Varint{});
    field("body", self.body, field::Items{});
  }
};
// Like read_message(), but inlined, because they run once per event.
Decoded<Request> decode_request(Bytes message);
Decoded<Response> decode_response(Bytes message);
// The size of a Request or Response without its body.
inline constexpr std::size_t message_header_bytes_max = 72;

// The position of a durable consumer.
struct Commit {
  std::string_view name;
  std::optional<Position> position;  // nullopt deletes the name

  static constexpr const char* label = "commit";
  static void fields(auto& self, auto&& field) {
    field("name", self.name, field::Sized{.max = consumer_name_bytes_max});
    field("position", self.position);
  }
};

// A read of the journal.
struct Fetch {
  // `age` starts with the first batch that is younger than Request::age_us, but not after `after`.
  // `stored` registers no name, and fails with unknown_consumer for a new one.
  enum class Start : std::uint8_t { after, oldest, age, stored };
  Start start = Start::after;
  Position after = {};
  std::string_view topic;  // the reader's; a loss of only other topics is no gap
  std::string_view name;   // a known consumer's position replaces the start; a new one commits it

  static constexpr const char* label = "fetch";
  static void fields(auto& self, auto&& field) {
    field("start", self.start, field::Number{.max = std::to_underlying(Start::stored)});
    field("after", self.after);
    field("topic", self.topic, field::Sized{.max = topic_bytes_max});
    field("name", self.name, field::Sized{.max = consumer_name_bytes_max});
  }
};

struct Fetched {
  static constexpr std::size_t batches_max = 8'192;
  std::optional<Position> gap_after = {};  // set if events between it and `start` are gone
  std::uint64_t missed = 0;                // see Delivery::missed
  Position start, head;
  std::vector<Bytes> batches = {};  // consecutive; the first contains `start`

  static constexpr const char* label = "fetched";
  static void fields(auto& self, auto&& field) {
    field("gap_after", self.gap_after);
    field("missed", self.missed, field::Varint{});
    field("start", self.start);
    field("head", self.head);
    field("batches", self.batches, field::List{batches_max});
  }
};

// ---- journal records ----------------------------------------------------------------------------

// The last counter of each topic and epoch in the records that a record displaces, and in their own
// DroppedMarks. A later leader thus knows which readers have lost events.
struct DroppedMarks {
  static constexpr std::size_t topics_max = 1'024, epochs_max = 256;
  std::uint64_t floor = 0;  // applies to all topics
  std::map<TopicHash, std::uint64_t> topics;
  std::map<std::uint64_t, std::uint64_t> epochs;

  static constexpr const char* label = "dropped_marks";
  static void fields(auto& self, auto&& field) {
    field("kind", 0, field::Constant{});  // no commit has an empty name
    field("floor", self.floor, field::Varint{});
    field("topics", self.topics, field::List{topics_max});
    field("epochs", self.epochs, field::List{epochs_max});
  }
};

// A record is a batch's size (u32), the batch, any number of commits, and optional DroppedMarks.
inline constexpr std::size_t record_header_bytes = 4 + batch_header_bytes;
struct JournalRecord {
  StoredBatch stored;
  Bytes commits;  // valid Commit records
  Bytes dropped;  // valid DroppedMarks, or empty
};
Decoded<JournalRecord> decode_record(Journal::Content content);

}  // namespace starling::order
