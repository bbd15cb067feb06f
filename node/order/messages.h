// The messages between members and sequencers, and the format of a journal record.
//
// The notation is that of wire/stamp.h; a position is two varints. Decoding returns views into the
// input. Values and pure functions.
#pragma once

#include <vector>

#include "node/order/directory.h"
#include "node/order/journal.h"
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

// One packet of a connection (node/order/connection.h).
struct Frame {
  bool from_server = false;
  GroupId group{};
  std::uint64_t connection = 0;  // random; chosen by the client
  bool opening = false;          // the client has not had a packet acked yet
  bool reset = false;            // the server does not know the connection
  std::uint64_t ack = 0;         // all packets below this number have been received
  std::uint64_t also_acked = 0;  // bit i: packet ack + i has been received
  std::uint64_t packet = 0;      // the number of `data`
  Bytes data;                    // empty in a pure ack
};
// A full frame fits in one datagram of the default size, with encryption and 40 bytes of labels.
inline constexpr std::size_t frame_data_bytes_max = 1'100;
static_assert(frame_data_bytes_max + 42 <= direct_message_bytes_max);
void encode_frame(const Frame& frame, Writer& out);
Decoded<Frame> decode_frame(Bytes message);

// Informs a leader that a member has seen a higher epoch than the leader's.
struct HeadNotice {
  GroupId group{};
  Position head;
};
void encode_head_notice(const HeadNotice& notice, Writer& out);
Decoded<HeadNotice> decode_head_notice(Bytes message);

// A request for the failed sequencers that share a prefix with `topics`. It is padded to the full
// size of a direct message, so that no response amplifies it.
void encode_failed_request(std::string_view topics, Writer& out);
Decoded<std::string_view> decode_failed_request(Bytes message);
// Encodes as many sequencers as fit.
void encode_failed(const std::vector<Directory::Failed>& failed, Writer& out);
Decoded<std::vector<Directory::Failed>> decode_failed(Bytes message);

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
};
struct Response {
  enum class Status : std::uint8_t {
    ok,
    duplicate,  // an earlier event had the same client id
    too_large,  // for the journal; `position.counter` is the limit in bytes
    elsewhere,  // another group owns the topic
    expired,    // a retry is too old for the sequencer to know whether it has sequenced the event
    too_many_consumers,
    denied,            // by OrderOptions::authorize
    unknown_consumer,  // see Fetch::Start::stored
  };
  std::uint64_t number = 0;
  Status status = Status::ok;
  Position position = {};
  Bytes body = {};  // for a fetch: a sized BatchStamp, then a Fetched
};
// The encoders omit the body, which follows without a length.
inline constexpr std::size_t message_header_bytes_max = 72;
void encode_request(const Request& request, Writer& out);
Decoded<Request> decode_request(Bytes message);
void encode_response(const Response& response, Writer& out);
Decoded<Response> decode_response(Bytes message);

// The position of a durable consumer.
struct Commit {
  std::string_view name;
  std::optional<Position> position;  // nullopt deletes the name
};
void append_commit(const Commit& commit, Buffer& out);
Commit read_commit(Reader& in);

// A read of the journal.
struct Fetch {
  // `age` starts with the first batch that is younger than Request::age_us, but not after `after`.
  // `stored` registers no name, and fails with unknown_consumer for a new one.
  enum class Start : std::uint8_t { after, oldest, age, stored };
  Start start = Start::after;
  Position after = {};
  std::string_view topic;  // the reader's; a loss of only other topics is no gap
  std::string_view name;   // a known consumer's position replaces the start; a new one commits it
};
void append_fetch(const Fetch& fetch, Buffer& out);
Decoded<Fetch> decode_fetch(Bytes body);

struct Fetched {
  std::optional<Position> gap_after = {};  // set if events between it and `start` are gone
  std::uint64_t missed = 0;                // see Delivery::missed
  Position start, head;
  std::vector<Bytes> batches = {};  // consecutive; the first contains `start`
};
void append_fetched(const Fetched& fetched, Buffer& out);
Decoded<Fetched> decode_fetched(Bytes body);

// ---- journal records ----------------------------------------------------------------------------

// A record is a batch's size (u32), the batch, and any number of commits.
inline constexpr std::size_t record_header_bytes = 4 + batch_header_bytes;
struct JournalRecord {
  StoredBatch stored;
  Bytes commits;  // valid for read_commit()
};
Decoded<JournalRecord> decode_record(Journal::Content content);

}  // namespace starling::order
