// MessagePair is two engines, "a" and "b", connected by datagrams and streams in virtual time.
#pragma once

#include "tests/support/node_pair.h"

namespace starling::test {

class MessagePair {
 public:
  using Configure = std::function<void(EngineOptions& options)>;
  explicit MessagePair(ClusterProtocol protocol, const Configure& configure = {},
                       std::uint32_t shards = 1)
      : a(options_for("a", 1, protocol, configure), shards),
        b(options_for("b", 2, protocol, configure), shards),
        cable_(
            a, [this](const Endpoint& to) { return to == a.options().advertise; }, b,
            [this](const Endpoint& to) { return to == b.options().advertise; }) {}

  void run(Duration duration) {
    for (const Instant end = a.now() + duration; a.now() < end;) {
      a.advance(std::chrono::milliseconds(20));
      b.advance(std::chrono::milliseconds(20));
      cable_.carry();
      carry(a, b, at_a);
      carry(b, a, at_b);
    }
  }
  // Executes a command on `a`. Returns its result, or nullopt if it does not complete in a minute.
  std::optional<CommandResult> execute(const commands::Any& what) {
    a.command({.request_id = ++request_id_, .what = what});
    for (int step = 0; step < 600; ++step) {
      run(std::chrono::milliseconds(100));
      for (const CapturedEvent& event : at_a) {
        if (event.request_id() == request_id_) return event.result();
      }
    }
    return std::nullopt;
  }
  std::optional<CommandResult> join() {
    return execute(commands::Join{.at = b.options().advertise, .announce = true});
  }

  ShardedNode a, b;
  std::vector<CapturedEvent> at_a, at_b;  // all events so far
  std::vector<ByteVector> messages;       // all messages in datagrams so far

 private:
  static EngineOptions options_for(std::string name, std::uint8_t host, ClusterProtocol protocol,
                                   const Configure& configure) {
    EngineOptions options = LoneNode::options_named(std::move(name));
    options.advertise = {NodePair::address(host), 7946};
    options.seed = host;
    options.protocol = protocol;
    options.messages.bytes_max = 2u << 20;
    options.capacity.event_ring_bytes = 128u << 10;
    if (configure) configure(options);
    return options;
  }
  void carry(ShardedNode& from, ShardedNode& to, std::vector<CapturedEvent>& events) {
    for (const SentPacket& packet : from.take_packets()) {
      messages.insert(messages.end(), packet.messages.begin(), packet.messages.end());
      if (packet.to == to.options().advertise)
        to.receive(to.options().shards - 1, packet.bytes, from.options().advertise);
    }
    std::ranges::move(from.take_events(), std::back_inserter(events));
  }

  StreamCable cable_;
  std::uint64_t request_id_ = 100;
};

// Returns the events of one kind. Their views point into `events`.
template <class Kind>
std::vector<Kind> all_of_kind(const std::vector<CapturedEvent>& events) {
  std::vector<Kind> found;
  for (const CapturedEvent& event : events) {
    if (event.is<Kind>()) found.push_back(*event.as<Kind>());
  }
  return found;
}

// Returns text in which a misplaced part is detectable.
inline std::string counting_text(std::size_t bytes) {
  std::string text;
  while (text.size() < bytes) text += std::to_string(text.size()) + std::string(50, '.');
  return text.substr(0, bytes);
}

}  // namespace starling::test
