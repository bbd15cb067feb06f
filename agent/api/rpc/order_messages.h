// The RPC messages for ordered events: `publish`, `follow`, `commit` and `topics`. They are
// starling extensions; see docs/reference/serf-compatibility.md, and messages.h for the
// conventions.
#pragma once

#include "agent/api/ordered_requests.h"
#include "agent/api/rpc/messages.h"
#include "agent/handlers/event.h"

namespace starling::agent {

template <>
inline constexpr auto form_of<PublishRequest> =
    form("publish", field("Name", &PublishRequest::name),
         field("Payload", &PublishRequest::payload, AsBytes{}),
         field("Topic", &PublishRequest::topic), field("Order", &PublishRequest::order),
         field("Gossip", &PublishRequest::gossip, LeftOutWhenEmpty{}),
         field("Timeout", &PublishRequest::timeout_ns, LeftOutWhenZero{}),
         field("Fallback", &PublishRequest::fallback, LeftOutWhenZero{}),
         field("Optimistic", &PublishRequest::optimistic, LeftOutWhenZero{}),
         field("ClientId", &PublishRequest::client_id, LeftOutWhenEmpty{}),
         field("StarlingOnly", &PublishRequest::starling_only, LeftOutWhenZero{}));
template <>
inline constexpr auto form_of<Published> =
    form("published", field("Id", &Published::id), field("Order", &Published::order),
         field("Verified", &Published::verified), field("Duplicate", &Published::duplicate),
         field("Uncertain", &Published::uncertain, LeftOutWhenZero{}));

template <>
inline constexpr auto form_of<FollowRequest> = form("follow", field("Topic", &FollowRequest::topic),
                                                    field("After", &FollowRequest::after),
                                                    field("Optimistic", &FollowRequest::optimistic),
                                                    field("Consumer", &FollowRequest::consumer),
                                                    field("TotalOnly", &FollowRequest::total_only));

template <>
inline constexpr auto form_of<CommitRequest> = form("commit",
                                                    field("Consumer", &CommitRequest::consumer),
                                                    field("Cursor", &CommitRequest::cursor),
                                                    field("Delete", &CommitRequest::remove));

template <>
inline constexpr auto form_of<TopicsRequest> = form("topics", field("Skip", &TopicsRequest::skip));
template <>
inline constexpr auto form_of<TopicsResponse::Group> = form(
    "group", field("Topics", &TopicsResponse::Group::topics),
    field("Leader", &TopicsResponse::Group::leader), field("Head", &TopicsResponse::Group::head));
template <>
inline constexpr auto form_of<order::OrderStatus::Topic> =
    form("topic", field("Name", &order::OrderStatus::Topic::name),
         field("Last", &order::OrderStatus::Topic::last),
         field("Sequencer", &order::OrderStatus::Topic::sequencer),
         field("Events", &order::OrderStatus::Topic::events));
template <>
inline constexpr auto form_of<TopicsResponse::Consumer> =
    form("consumer", field("Name", &TopicsResponse::Consumer::name),
         field("Position", &TopicsResponse::Consumer::position),
         field("Lag", &TopicsResponse::Consumer::lag));
template <>
inline constexpr auto form_of<TopicsResponse> = form(
    "topics response", field("Groups", &TopicsResponse::groups),
    field("Topics", &TopicsResponse::topics), field("Consumers", &TopicsResponse::consumers),
    field("HeldBack", &TopicsResponse::held_back), field("Waiting", &TopicsResponse::waiting),
    field("Gaps", &TopicsResponse::gaps), field("LocalConsumers", &TopicsResponse::local_consumers),
    field("LocalLag", &TopicsResponse::local_lag));

// The records of `follow`, and of the `ordered` and `optimistic` filters of `stream`. They do not
// own their bytes. `cursor` is empty if the client resumes after `id`.
struct OrderedEventRecord {
  std::string_view topic = {}, order = {}, sender = {}, id = {}, cursor = {};
  std::uint64_t timestamp = 0, tentative_id = 0, time = 0;
  std::string_view name = {}, payload = {};
  bool verified = false, late = false;
};
// An id that is a timestamp. Like every id, it is a string.
struct TimestampId : LeftOutWhenZero {
  static void read(Reader& in, std::uint64_t& value);
  static void write(RpcWriter& out, std::uint64_t value) { out.text(std::to_string(value)); }
};
template <>
inline constexpr auto form_of<OrderedEventRecord> = form(
    "ordered event", field("Event", AlwaysText{"ordered"}, OnlyWritten{}),
    field("Topic", &OrderedEventRecord::topic), field("Order", &OrderedEventRecord::order),
    field("Sender", &OrderedEventRecord::sender), field("Id", &OrderedEventRecord::id),
    field("Cursor", &OrderedEventRecord::cursor, LeftOutWhenEmpty{}),
    field("Timestamp", &OrderedEventRecord::timestamp),
    field("TentativeId", &OrderedEventRecord::tentative_id, TimestampId{}),
    field("LTime", &OrderedEventRecord::time), field("Name", &OrderedEventRecord::name),
    field("Payload", &OrderedEventRecord::payload, AsBytes{}),
    field("Verified", &OrderedEventRecord::verified), field("Late", &OrderedEventRecord::late));

struct OptimisticEventRecord {
  std::string_view event;  // "tentative" or "void"
  std::string_view topic = {}, sender = {};
  std::string_view id = {};  // repeated as TentativeId in the confirming OrderedEventRecord
  std::string_view cursor = {}, name = {}, payload = {};
};
template <>
inline constexpr auto form_of<OptimisticEventRecord> =
    form("optimistic event", field("Event", &OptimisticEventRecord::event),
         field("Topic", &OptimisticEventRecord::topic),
         field("Sender", &OptimisticEventRecord::sender), field("Id", &OptimisticEventRecord::id),
         field("Cursor", &OptimisticEventRecord::cursor, LeftOutWhenEmpty{}),
         field("Name", &OptimisticEventRecord::name),
         field("Payload", &OptimisticEventRecord::payload, AsBytes{}));

struct GapRecord {
  std::string_view topic = {}, order = {}, sender = {};
  std::string_view after = {}, id = {};  // total order: the events in (after, id] are gone
  std::string_view cursor = {};
  std::uint64_t missed = 0;  // an upper bound; 0 if unknown
};
template <>
inline constexpr auto form_of<GapRecord> = form(
    "gap", field("Event", AlwaysText{"gap"}, OnlyWritten{}), field("Topic", &GapRecord::topic),
    field("Order", &GapRecord::order), field("Sender", &GapRecord::sender),
    field("After", &GapRecord::after), field("Id", &GapRecord::id),
    field("Cursor", &GapRecord::cursor, LeftOutWhenEmpty{}), field("Missed", &GapRecord::missed));

struct ProgressRecord {
  std::string_view cursor;
};
template <>
inline constexpr auto form_of<ProgressRecord> = form("progress",
                                                     field("Event", AlwaysText{"progress"},
                                                           OnlyWritten{}),
                                                     field("Cursor", &ProgressRecord::cursor));

// Like append(). Inlining turns the copies of the keys into stores of constants.
[[gnu::flatten]] void append_inlined(std::string& out, const auto& message) {
  append(out, message);
}

// Appends a header with the Seq `stream` and the record for `event`, which assign() has filled.
void append_order_record(std::string& out, std::uint64_t stream, const HandlerEvent& event);

}  // namespace starling::agent
