#include "agent/rpc/streams.h"

#include <algorithm>

#include "agent/loop/event_loop.h"

namespace starling::agent {

std::string_view RpcStreams::open(std::uint64_t stream, std::vector<EventFilter> filters) {
  const auto is_valid = [](const EventFilter& filter) {
    return filter.valid() || filter.kind == "kv";
  };
  if (filters.size() > stream_filters_max || !std::ranges::all_of(filters, is_valid)) {
    return "Invalid event filter";
  }
  if (std::ranges::find(streams_, stream, &Stream::number) != streams_.end()) {
    return "Stream with given sequence exists";
  }
  if (streams_.size() >= streams_max) return "Too many streams";
  const bool all_user_events = std::ranges::any_of(filters, [](const EventFilter& filter) {
    return filter.selects_user_events() && filter.name.empty();
  });
  streams_.push_back({stream, std::move(filters), all_user_events});
  return "";
}

void RpcStreams::close(std::uint64_t stream) {
  std::erase_if(streams_, [&](const Stream& open) { return open.number == stream; });
}

std::optional<std::uint64_t> RpcStreams::query(std::uint64_t shown) const {
  return shown_.find(shown, EventLoop::now());
}

void RpcStreams::publish(const HandlerEvent& event, bool coalesce) {
  const bool plain_user_event = event.kind == HandlerEvent::Kind::user && !event.position;
  const auto selects = [&](const EventFilter& filter) {
    return filter.matches(event) || (event.missed > 0 && filter.selects_user_events());
  };
  for (Stream& stream : streams_) {
    if ((plain_user_event && stream.all_user_events) ||
        std::ranges::any_of(stream.filters, selects)) {
      show(stream, event, coalesce);
    }
  }
}

void RpcStreams::report_missed() {
  for (Stream& stream : streams_) {
    if (stream.missed > 0 && output_.add_gap(stream.number, {.count = stream.missed})) {
      stream.missed = 0;
    }
  }
}

void RpcStreams::publish(const KvChange& change) {
  for (const Stream& stream : streams_) {
    const auto selects = [&](const EventFilter& filter) { return filter.matches_key(change.key); };
    if (!std::ranges::any_of(stream.filters, selects)) continue;
    has_gaps_ |= !output_.add_record(stream.number, [&](std::string& out) { append(out, change); });
  }
}

void RpcStreams::show(Stream& stream, const HandlerEvent& event, bool coalesce) {
  // Topic subscribers receive ordering metadata. Other streams receive Serf's record format.
  const auto by_topic = [&](const EventFilter& filter) {
    return (filter.kind == "ordered" || filter.kind == "optimistic") && filter.matches(event);
  };
  if (event.position && std::ranges::any_of(stream.filters, by_topic)) {
    return show_ordered(stream.number, event);
  }
  if (event.kind == HandlerEvent::Kind::user) {
    if (!output_.add_user_event(stream.number, event, coalesce)) ++stream.missed;
    return;
  }
  if (event.missed > 0) {
    const MissedRecord gap{.sender = event.name, .count = event.missed};
    if (!output_.add_gap(stream.number, gap)) stream.missed += event.missed;
    return;
  }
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
      case HandlerEvent::Kind::user:
      case HandlerEvent::Kind::gap:
      case HandlerEvent::Kind::tentative:
      case HandlerEvent::Kind::voided:
        return;  // handled above
    }
  });
}

void RpcStreams::show_ordered(std::uint64_t stream, const HandlerEvent& event) {
  const EventPosition& position = *event.position;
  has_gaps_ |= !output_.add_record(stream, [&](std::string& out) {
    if (event.kind == HandlerEvent::Kind::gap) {
      return append(out, GapRecord{.topic = position.topic,
                                   .order = position.order,
                                   .sender = position.sender,
                                   .after = position.after,
                                   .before = position.id});
    }
    if (event.is_optimistic()) {
      return append(out, OptimisticEventRecord{.event = std::string(event.kind_text()),
                                               .topic = position.topic,
                                               .sender = position.sender,
                                               .id = position.id,
                                               .name = event.name,
                                               .payload = event.payload});
    }
    append(out, OrderedEventRecord{.topic = position.topic,
                                   .order = position.order,
                                   .sender = position.sender,
                                   .id = position.id,
                                   .tentative_id = position.tentative_id,
                                   .time = to_number(event.time),
                                   .name = event.name,
                                   .payload = event.payload,
                                   .verified = position.verified,
                                   .late = position.late});
  });
}

}  // namespace starling::agent
