// Clients' requests about ordered events (docs/guides/ordered-events.md), and their translation to
// and from the types of order::Ordering.
//
// Independent of the client's protocol. Every error is meant for the client. Control thread only.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/order/ordering.h"

namespace starling::agent {

// Does not own its bytes. See order::Publication for the fields.
struct PublishRequest {
  std::string_view name = {}, payload = {}, topic = {};
  std::string_view order = {};   // "fifo", "causal", "time" or "total"
  std::string_view gossip = {};  // must be empty or "auto": an ordered event has no stop rule
  std::int64_t timeout_ns = 0;
  bool fallback = false, optimistic = false;
  std::string_view client_id = {};
  bool starling_only = false;
};
// The result refers to the request's bytes.
std::expected<order::Publication, std::string> publication_of(const PublishRequest& request);

struct Published {
  std::string id = {};
  std::string order = {};  // the order actually used
  bool verified = false;   // a sequencer has ordered the event
  bool duplicate = false;  // `id` is that of an earlier event with the same client id
  bool uncertain = false;  // with an error: the event may still be delivered
};
struct PublishResult {
  Published published = {};
  std::string error = {};    // empty on success
  std::string warning = {};  // not empty if Serf members will not receive the event
};
// Published::id reuses the capacity of `buffer`.
PublishResult result_of(const order::Outcome& outcome, std::string buffer = {});

// See order::Subscription for the fields.
struct FollowRequest {
  std::string topic = {};
  std::string after = {};  // a cursor, or "oldest"; empty starts with the next event
  bool optimistic = false;
  std::string consumer = {};
  bool total_only = false;
};
std::expected<order::Subscription, std::string> subscription_of(const FollowRequest& request);

struct CommitRequest {
  std::string consumer = {};
  std::string cursor = {};
  bool remove = false;  // delete the consumer; `cursor` must then be empty
};
// Validates the request and calls Ordering::commit(), whose contract applies.
std::expected<void, Error> commit(order::Ordering& ordering, const CommitRequest& request,
                                  std::shared_ptr<order::OutcomeListener> listener,
                                  std::uint64_t tag);

struct TopicsRequest {
  using Response = struct TopicsResponse;
  std::optional<std::string> skip;  // a topic that should skip the events it is waiting for
};
// The part of order::OrderStatus that `starling topics` shows.
struct TopicsResponse {
  struct Group {
    std::string topics, leader, head;
  };
  struct Consumer {
    std::string name, position;
    std::uint64_t lag = 0;
  };
  std::vector<Group> groups = {};
  std::vector<order::OrderStatus::Topic> topics = {};
  std::vector<Consumer> consumers = {};  // the named consumers; only at a serving sequencer
  std::uint64_t held_back = 0, waiting = 0, gaps = 0, local_consumers = 0, local_lag = 0;
};
std::expected<TopicsResponse, std::string> list_topics(order::Ordering& ordering,
                                                       const TopicsRequest& request);

}  // namespace starling::agent
