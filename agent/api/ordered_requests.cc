#include "agent/api/ordered_requests.h"

#include <fmt/format.h>

#include "agent/handlers/event.h"
#include "node/member/base/go_text.h"

namespace starling::agent {

std::expected<order::Publication, std::string> publication_of(const PublishRequest& request) {
  const std::optional<Order> order = parse_order(request.order);
  if (!order || *order == Order::none) {
    return std::unexpected("unknown order " + go_quote(request.order.substr(0, topic_bytes_max)) +
                           ": must be fifo, causal, time or total");
  }
  if (!request.gossip.empty() && request.gossip != "auto") {
    return std::unexpected("an ordered event cannot have a stop rule");
  }
  if (request.timeout_ns < 0) return std::unexpected("the timeout must not be negative");
  return order::Publication{.order = *order,
                            .topic = request.topic,
                            .name = request.name,
                            .payload = as_bytes(request.payload),
                            .starling_only = request.starling_only,
                            .client_id = request.client_id,
                            .timeout = Duration(request.timeout_ns),
                            .fallback = request.fallback,
                            .optimistic = request.optimistic};
}

PublishResult result_of(const order::Outcome& outcome, std::string buffer) {
  buffer.clear();
  PublishResult result{.published = {.id = std::move(buffer)}};
  Published& published = result.published;
  if (!outcome.error.empty()) {
    result.error = outcome.error;
    if (outcome.uncertain) result.error += "; the event may still be delivered";
    published.uncertain = outcome.uncertain;
    return result;
  }
  published.order = to_text(outcome.order);
  published.verified = outcome.order == Order::total;
  published.duplicate = outcome.duplicate;
  if (published.verified) {
    order::append_id(outcome.group, outcome.position, published.id);
  } else {
    order::append_decimal(outcome.timestamp, published.id);
  }
  if (outcome.serf_members_missed > 0) {
    result.warning = fmt::format("Serf members will not receive the event: members={}",
                                 outcome.serf_members_missed);
  }
  return result;
}

std::expected<order::Subscription, std::string> subscription_of(const FollowRequest& request) {
  order::Subscription subscription{.topic = request.topic,
                                   .oldest = request.after == "oldest",
                                   .name = request.consumer,
                                   .optimistic = request.optimistic,
                                   .total_only = request.total_only};
  if (request.after.empty() || subscription.oldest) return subscription;
  auto cursor = order::parse_cursor(request.after);
  if (!cursor) return std::unexpected(cursor.error());
  subscription.after = std::move(*cursor);
  return subscription;
}

std::expected<void, Error> commit(order::Ordering& ordering, const CommitRequest& request,
                                  std::shared_ptr<order::OutcomeListener> listener,
                                  std::uint64_t tag) {
  if (request.remove != request.cursor.empty()) {
    return std::unexpected(
        Error{ErrorCode::invalid, "a commit must either have a cursor or delete the consumer"});
  }
  std::optional<order::Cursor> cursor;
  if (!request.remove) {
    auto parsed = order::parse_cursor(request.cursor);
    if (!parsed) return std::unexpected(Error{ErrorCode::invalid, parsed.error()});
    cursor = std::move(*parsed);
  }
  return ordering.commit(order_now(), request.consumer, cursor, std::move(listener), tag);
}

std::expected<TopicsResponse, std::string> list_topics(order::Ordering& ordering,
                                                       const TopicsRequest& request) {
  if (request.skip && !ordering.skip(*request.skip)) {
    return std::unexpected("no events are missing in total order topic " + go_quote(*request.skip));
  }
  order::OrderStatus status = ordering.status(order_now().at);
  TopicsResponse response{.topics = std::move(status.topics),
                          .held_back = status.held_back,
                          .waiting = status.waiting,
                          .gaps = status.counters.gaps,
                          .local_consumers = status.consumers,
                          .local_lag = status.consumer_lag};
  for (const order::OrderStatus::Group& group : status.groups) {
    response.groups.push_back({group.topics, group.leader, ""});
    order::append_id(group.id, group.head, response.groups.back().head);
  }
  for (const order::OrderStatus::NamedConsumer& consumer : status.named_consumers) {
    const Position at = consumer.position;
    response.consumers.push_back(
        {consumer.name, fmt::format("{}-{}", at.epoch, at.counter), consumer.lag});
  }
  return response;
}

}  // namespace starling::agent
