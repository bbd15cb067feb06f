#include "sim/world/trace.h"

#include <cstdio>

#include "core/base/hash.h"

namespace starling::sim {

namespace {

std::string_view word(SendResult fate) {
  switch (fate) {
    case SendResult::sent:
      return "";
    case SendResult::lost:
      return "lost: ";
    case SendResult::blocked:
      return "blocked: ";
    case SendResult::misaddressed:
      return "no such address: ";
    case SendResult::overflow:
      return "network full: ";
  }
  return "";
}

std::string_view word(StreamEvent::Kind kind) {
  switch (kind) {
    case StreamEvent::Kind::accepted:
      return "accepted";
    case StreamEvent::Kind::connected:
      return "connected";
    case StreamEvent::Kind::readable:
      return "readable";
    case StreamEvent::Kind::written:
      return "written";
    case StreamEvent::Kind::closed:
      return "closed";
    case StreamEvent::Kind::failed:
      return "failed";
  }
  return "";
}

// Formats an event for the trace.
struct EventText {
  std::string operator()(const events::Member& event) const {
    return (event.change ? std::string(to_text(*event.change)) : "member-status") + " " +
           std::string(event.name) + " is " + std::string(to_text(event.status));
  }
  std::string operator()(const events::User& event) const {
    return "user-event " + std::string(event.name) +
           " time=" + std::to_string(to_number(event.time));
  }
  std::string operator()(const events::Query& event) const {
    return "query " + std::string(event.name) + " time=" + std::to_string(to_number(event.time));
  }
  std::string operator()(const events::QueryAck& event) const {
    return "query-ack " + std::to_string(event.request_id) + " from " + std::string(event.from);
  }
  std::string operator()(const events::QueryResponse& event) const {
    return "query-response " + std::to_string(event.request_id) + " from " +
           std::string(event.from);
  }
  std::string operator()(const events::QueryDone& event) const {
    return "query-done " + std::to_string(event.request_id);
  }
  std::string operator()(const events::Conflict& event) const {
    return "conflict " + std::string(event.name);
  }
  std::string operator()(const events::Done& event) const {
    return "done " + std::to_string(event.request_id) + ": " + std::string(to_text(event.result));
  }
  std::string operator()(const events::Stats& event) const {
    return "stats " + std::to_string(event.stats.members_alive) + " of " +
           std::to_string(event.stats.members) + " alive, incarnation " +
           std::to_string(event.stats.incarnation);
  }
  std::string operator()(const events::DeliveryReport& event) const {
    return "delivery-report " + std::to_string(event.request_id) +
           (event.received ? ": received" : ": not received");
  }
  std::string operator()(const events::Gap& event) const {
    return "gap of " + std::to_string(event.count) + " events";
  }
  std::string operator()(const events::DirectMessage& event) const {
    return "direct-message of " + std::to_string(event.content.size()) + " bytes";
  }
  std::string operator()(const events::Message& event) const {
    return "message of " + std::to_string(event.payload.size()) + " bytes";
  }
  std::string operator()(const events::PeerState& event) const {
    return "peer-state of " + std::to_string(event.payload.size()) + " bytes";
  }
  std::string operator()(const events::JoinProgress& event) const {
    return event.evidence.table_loading ? "table loading"
                                        : "table loads " + std::to_string(event.loads_reported);
  }
  std::string operator()(const events::Trace& event) const {
    std::string text(to_text(event.kind));
    if (!event.name.empty()) text += " " + std::string(event.name);
    if (!event.from.empty()) text += " by " + std::string(event.from);
    if (event.number != 0) text += " (" + std::to_string(event.number) + ")";
    if (!event.text.empty()) text += ": " + std::string(event.text);
    if (event.error.layer[0] != '\0') {
      text += std::string(": ") + event.error.layer + " " + event.error.field + " " +
              std::string(to_text(event.error.fault));
    }
    return text;
  }
};

// Selects the numeric fields of an event that go into the hash.
struct Numbers {
  using Pair = std::array<std::uint64_t, 2>;
  Pair operator()(const events::Member& event) const {
    return {static_cast<std::uint64_t>(event.status), to_number(event.time)};
  }
  Pair operator()(const events::User& event) const { return {to_number(event.time), 0}; }
  Pair operator()(const events::Query& event) const {
    return {to_number(event.time), event.number};
  }
  Pair operator()(const events::Done& event) const { return {event.request_id, event.number}; }
  Pair operator()(const events::Trace& event) const {
    return {static_cast<std::uint64_t>(event.kind), event.number};
  }
  Pair operator()(const events::JoinProgress& event) const { return {event.loads_reported, 0}; }
  Pair operator()(const events::Conflict&) const { return {}; }
  Pair operator()(const events::Gap& event) const { return {event.sender, event.count}; }
  Pair operator()(const events::DirectMessage& event) const {
    return {event.proven, event.content.size()};
  }
  Pair operator()(const events::Message& event) const {
    return {event.reliable, event.payload.size()};
  }
  Pair operator()(const events::PeerState& event) const {
    return {event.join, event.payload.size()};
  }
  Pair operator()(const auto& event) const { return {event.request_id, 0}; }
};

}  // namespace

Trace::Trace(Instant start, TraceSink sink, const EngineOptions& options)
    : start_(start), sink_(std::move(sink)) {
  if (sink_) summary_ = std::make_unique<Summary>(options);
}

void Trace::mix(Bytes bytes) {
  hash_ = XXH3_64bits_withSeed(bytes.data(), bytes.size(), hash_);
}

void Trace::mix(Instant now, NodeId node, std::uint64_t what) {
  const std::array<std::uint64_t, 3> words = {static_cast<std::uint64_t>((now - start_).count()),
                                              index_of(node), what};
  mix(std::as_bytes(std::span(words)));
}

std::string Trace::stamp(Instant now) const {
  char text[32];
  std::snprintf(text, sizeof text, "%12.6f ", std::chrono::duration<double>(now - start_).count());
  return text;
}

void Trace::line(Instant now, std::string_view text) const {
  if (sink_) sink_(stamp(now) + std::string(text));
}

void Trace::sent(Instant now, NodeId from, const Endpoint& to, Bytes bytes, SendResult fate) {
  mix(now, from, 1 + static_cast<std::uint64_t>(fate));
  mix(bytes);
  if (!sink_) return;
  const std::optional<NodeId> target = node_at(to, nodes_max);
  line(now, name_of(from) + (fate == SendResult::sent ? " > " : " x ") +
                (target ? name_of(*target) : "?") + "  " + std::string(word(fate)) +
                summary_->of(bytes));
}

void Trace::delivered(const Datagram& datagram) {
  mix(datagram.arrival, datagram.to, 16);
  mix(datagram.bytes);
}

void Trace::stream(Instant now, NodeId node, const StreamEvent& event) {
  mix(now, node, 32 + static_cast<std::uint64_t>(event.kind));
  mix(now, node, static_cast<std::uint64_t>(event.stream));
  mix(event.bytes);
  if (!sink_) return;
  const std::optional<NodeId> peer = node_at(event.peer, nodes_max);
  std::string text = name_of(node) + " ~ " + (peer ? name_of(*peer) : "?") + "  stream " +
                     std::to_string(static_cast<std::uint32_t>(event.stream)) + " " +
                     std::string(word(event.kind));
  if (!event.bytes.empty()) text += " " + std::to_string(event.bytes.size()) + " bytes";
  if (event.error_number != 0) text += " errno " + std::to_string(event.error_number);
  line(now, text);
}

void Trace::event(Instant now, NodeId node, const Event& event) {
  mix(now, node, 64 + event.what.index());
  const Numbers::Pair numbers = std::visit(Numbers{}, event.what);
  mix(std::as_bytes(std::span(numbers)));
  std::visit(
      [&](const auto& kind) {
        for_each_view(kind, [&](const auto& view) { mix(std::as_bytes(std::span(view))); });
      },
      event.what);
  if (sink_) line(now, name_of(node) + " * " + std::visit(EventText{}, event.what));
}

void Trace::note(Instant now, std::string_view text) {
  mix(now, NodeId{0}, 128);
  mix(as_bytes(text));
  line(now, "-- " + std::string(text));
}

}  // namespace starling::sim
