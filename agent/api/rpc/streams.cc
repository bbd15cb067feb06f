#include "agent/api/rpc/streams.h"

#include <algorithm>

#include "agent/base/event_loop.h"

namespace starling::agent {
namespace {

constexpr std::size_t pulled_bytes_max = 2U << 20;  // a larger buffer is not reused

// Returns true if an `ordered` or `optimistic` filter selects a consumer's delivery. The gap of a
// consumer of all topics concerns every topic.
bool selects_delivery(std::span<const EventFilter> filters, const HandlerEvent& event) {
  if (event.kind == HandlerEvent::Kind::progress) return false;
  const std::string_view kind = event.is_optimistic() ? "optimistic" : "ordered";
  return std::ranges::any_of(filters, [&](const EventFilter& filter) {
    return filter.kind == kind && (filter.name.empty() || filter.name == event.position->topic ||
                                   event.kind == HandlerEvent::Kind::gap);
  });
}

// Returns the narrowest subscription that covers the `ordered` and `optimistic` filters, if any.
std::optional<order::Subscription> covering_subscription(std::span<const EventFilter> filters) {
  std::optional<order::Subscription> subscription;
  for (const EventFilter& filter : filters) {
    if (filter.kind != "ordered" && filter.kind != "optimistic") continue;
    if (!subscription) subscription = {.topic = filter.name};
    if (subscription->topic != filter.name) subscription->topic.clear();
    subscription->optimistic |= filter.kind == "optimistic";
  }
  return subscription;
}

}  // namespace

std::string RpcStreams::open(std::uint64_t stream, std::vector<EventFilter> filters) {
  const auto is_valid = [](const EventFilter& filter) {
    return (filter.valid() && filter.kind != "incident") || filter.kind == "kv";
  };
  if (filters.size() > stream_filters_max || !std::ranges::all_of(filters, is_valid)) {
    return "Invalid event filter";
  }
  const bool all_user_events = std::ranges::any_of(filters, [](const EventFilter& filter) {
    return filter.selects_user_events() && filter.name.empty();
  });
  auto subscription = covering_subscription(filters);
  return add({stream, std::move(filters), all_user_events}, std::move(subscription));
}

std::string RpcStreams::follow(std::uint64_t stream, order::Subscription subscription) {
  return add({stream, {}}, std::move(subscription));
}

std::string RpcStreams::add(Stream stream, std::optional<order::Subscription> subscription) {
  if (std::ranges::find(streams_, stream.number, &Stream::number) != streams_.end()) {
    return "Stream with given sequence exists";
  }
  if (streams_.size() >= streams_max) return "Too many streams";
  if (subscription) {
    subscription->on_ready = [this, number = stream.number] {
      std::ranges::find(streams_, number, &Stream::number)->ready = true;
      pull();
    };
    subscription->on_fetched = [this, number = stream.number] {
      Stream& filled = *std::ranges::find(streams_, number, &Stream::number);
      account(filled, filled.consumer->fetched_bytes());
    };
    auto consumer = ordering_.subscribe(order_now(), std::move(*subscription));
    if (!consumer) return consumer.error();
    stream.consumer = std::move(*consumer);
    stream.ready = true;
  }
  streams_.push_back(std::move(stream));
  return "";
}

void RpcStreams::pull() {
  for (std::size_t idle = 0; idle < streams_.size() && output_.has_room();) {
    if (++turn_ >= streams_.size()) turn_ = 0;
    Stream& stream = streams_[turn_];
    idle = stream.ready ? 0 : idle + 1;
    if (stream.ready) pull_one(stream);
  }
  if (pulled_.payload.capacity() > pulled_bytes_max) std::string().swap(pulled_.payload);
}

void RpcStreams::pull_one(Stream& stream) {
  const order::Delivery* const delivery = stream.consumer->next();
  account(stream, stream.consumer->fetched_bytes());
  if (delivery == nullptr) {
    stream.ready = false;
    stream.live = stream.live || stream.consumer->lag() == 0;
    return;
  }
  assign(*delivery, stream.consumer.get(), pulled_);
  if (stream.filters.empty() || selects_delivery(stream.filters, pulled_)) {
    output_.add_ordered(stream.number, pulled_, stream.live);
  }
}

void RpcStreams::account(Stream& stream, std::size_t fetched_bytes) {
  if (fetched_bytes == stream.fetched_bytes) return;
  fetched_bytes_ += fetched_bytes - std::exchange(stream.fetched_bytes, fetched_bytes);
  output_.hold_fetched(fetched_bytes_);
}

void RpcStreams::close(std::uint64_t stream) {
  const auto open = std::ranges::find(streams_, stream, &Stream::number);
  if (open == streams_.end()) return;
  account(*open, 0);
  streams_.erase(open);
}

void RpcStreams::close_all() {
  for (Stream& stream : streams_) account(stream, 0);
  streams_.clear();
}

std::optional<std::uint64_t> RpcStreams::query(std::uint64_t shown) const {
  return shown_.find(shown, EventLoop::now());
}

void RpcStreams::publish(const HandlerEvent& event, bool coalesce) {
  const auto selects = [&](const EventFilter& filter) {
    return filter.matches(event) || (event.missed > 0 && filter.selects_user_events());
  };
  for (Stream& stream : streams_) {
    // The stream's consumer delivers this event, with its ordering metadata.
    if (event.position && selects_delivery(stream.filters, event)) continue;
    if (std::ranges::none_of(stream.filters, selects)) continue;
    if (output_.admits(event.payload.size())) {
      show(stream, event, coalesce);
    } else {
      stream.missed.add(event);
    }
  }
}

void RpcStreams::publish(const UserEventView& event) {
  const auto selects = [&](const EventFilter& filter) {
    return filter.name == event.name && filter.selects_user_events();
  };
  for (Stream& stream : streams_) {
    if (!stream.all_user_events && std::ranges::none_of(stream.filters, selects)) continue;
    if (output_.admits(event.payload.size())) {
      output_.add_user_event(stream.number, event);
    } else {
      stream.missed.add({.kind = HandlerEvent::Kind::user});
    }
  }
}

void RpcStreams::report_missed() {
  for (Stream& stream : streams_)
    stream.missed.take([&](const HandlerEvent& gap) { show(stream, gap, false); });
}

void RpcStreams::publish(const KvChange& change, std::optional<std::uint64_t> only) {
  for (const Stream& stream : streams_) {
    const auto selects = [&](const EventFilter& filter) {
      return change.live ? filter.kind == "kv" : filter.matches_key(change.key);
    };
    if (only && stream.number != *only) continue;
    if (!std::ranges::any_of(stream.filters, selects)) continue;
    if (!output_.admits_essential(change.value.size())) return;
    output_.add_record(stream.number, [&](std::string& out) { append(out, change); });
  }
}

void RpcStreams::show(Stream& stream, const HandlerEvent& event, bool coalesce) {
  if (event.kind == HandlerEvent::Kind::user)
    return output_.add_user_event(stream.number,
                                  {to_number(event.time), event.name, event.payload, coalesce});
  output_.add_record(stream.number, [&](std::string& out) {
    switch (event.kind) {
      case HandlerEvent::Kind::member:
        return append(out, MemberEventRecord{.event = std::string(event.kind_text()),
                                             .members = event.members});
      case HandlerEvent::Kind::query:
        // Each stream assigns its own id, as in Serf.
        return append(
            out, QueryEventRecord{.id = shown_.add(event.query, event.deadline, EventLoop::now()),
                                  .time = to_number(event.time),
                                  .name = event.name,
                                  .payload = event.payload});
      case HandlerEvent::Kind::gap:
        return append(
            out, MissedRecord{event.name, event.missed, std::string(event.missed_kind_text())});
      case HandlerEvent::Kind::user:
      case HandlerEvent::Kind::incident:
      case HandlerEvent::Kind::tentative:
      case HandlerEvent::Kind::voided:
      case HandlerEvent::Kind::progress:
        return;  // handled above
    }
  });
}

}  // namespace starling::agent
