// NodePair is a test fixture of two sharded engines joined by a simulated link, in virtual time.
//
// Gossip and probing are disabled, so only anti-entropy can repair differences. Packets arrive at
// the receiver's last shard, as they might with a transport that steers by sender. With several
// shards, that is not the shard that compares the tables.
#pragma once

#include <deque>
#include <string>

#include "core/base/endpoint.h"
#include "core/base/rng.h"
#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"
#include "tests/support/stream_cable.h"

namespace starling::test {

class NodePair {
 public:
  struct Options {
    std::uint32_t shards_a = 1, shards_b = 1;
    double loss = 0;
    std::uint64_t seed = 5;
    // Packets to the members from add_members() are delivered to the other node.
    bool added_members_respond = false;
    // Packets that contain a Serf leave intent are dropped.
    bool intents_lost = false;
    // Both nodes advertise their IPv4 address in 16 bytes, like an agent bound to the wildcard
    // address.
    bool mapped = false;
    // Node a is behind NAT: its packets arrive from an address other than the advertised one.
    bool translated = false;
    // Streams are carried like datagrams. If false, streams never connect.
    bool streams = false;
    // The nodes know each other from the start.
    bool acquainted = true;
    Duration push_pull_interval = std::chrono::seconds(1);
    std::uint32_t members_max = 8'192;
    // Only the first message of each packet arrives, and not the gossip that pings and acks carry.
    bool gossip_lost = false;
    Duration delay{};  // of datagrams, in addition to 1 ms
    std::function<void(EngineOptions&)> configure = {};
    bool events_kept = false;  // otherwise run() discards them
  };
  explicit NodePair(const Options& options)
      : a(options_for("a", 1, options), options.shards_a),
        b(options_for("b", 2, options), options.shards_b),
        link(options),
        rng_(options.seed),
        streams_(
            a, [this](const Endpoint& to) { return leads_to(to, 1); }, b,
            [this](const Endpoint& to) { return leads_to(to, 2); }) {
    if (!options.acquainted) return;
    for (const auto& [node, other] : {std::pair(&a, &b), std::pair(&b, &a)}) {
      const Peer peer{.name = other->options().name, .address = other->options().advertise.address};
      Alive alive = peer.alive(1);
      alive.abilities = ability_extensions | ability_heartbeats | ability_logs | ability_log_relay;
      node->receive_message(0, alive);
    }
  }
  static IpAddress address(std::uint8_t host) { return IpAddress::v4(127, 0, 1, host); }
  static EngineOptions options_at(std::string name, std::uint8_t host) {
    EngineOptions options = LoneNode::options_named(std::move(name));
    options.advertise = {address(host), 7946};
    options.seed = host;
    options.capacity.members_max = 8'192;
    options.capacity.queue_slab_bytes = 4u << 20;
    options.swim.gossip_interval = Duration::zero();
    options.swim.probe_interval = Duration::zero();
    options.swim.push_pull_interval = std::chrono::seconds(1);
    return options;
  }

  void run(Duration duration) {
    const Instant end = a.now() + duration;
    while (a.now() < end) {
      a.advance(std::chrono::milliseconds(1));
      b.advance(std::chrono::milliseconds(1));
      carry(a, 1, b, 2);
      carry(b, 2, a, 1);
      if (link.streams) streams_.carry();
    }
  }
  bool equal() {
    const Stats one = a.stats(), other = b.stats();
    return one.digest_root == other.digest_root && one.digest_count == other.digest_count;
  }
  // Adds `count` members, numbered from `first`, to the table of one node only.
  static void add_members(ShardedNode& node, std::size_t first, std::size_t count,
                          std::uint32_t incarnation = 1) {
    for (std::size_t i = first; i < first + count; ++i) {
      const std::string name = "member-" + std::to_string(i);
      node.receive_message(0, Peer{.name = name, .address = added_members_address}.alive(
                                  incarnation, as_bytes("shared tags")));
      node.take_events();
    }
  }

  ShardedNode a, b;
  Options link;  // the properties of the link may change
  std::size_t datagrams = 0, bytes = 0;

 private:
  static EngineOptions options_for(std::string name, std::uint8_t host, const Options& given) {
    EngineOptions options = options_at(std::move(name), host);
    if (given.mapped) options.advertise.address = mapped_into_16(options.advertise.address);
    options.swim.push_pull_interval = given.push_pull_interval;
    options.capacity.members_max = given.members_max;
    if (given.configure) given.configure(options);
    return options;
  }
  static bool is_leave_intent(const ByteVector& message) {
    return message.size() > 1 && message[0] == static_cast<std::byte>(MessageType::user) &&
           message[1] == static_cast<std::byte>(SerfType::leave);
  }
  // All members from add_members() share one address.
  bool leads_to(const Endpoint& to, std::uint8_t host) const {
    return unmapped(to.address) == address(host) || (host == 1 && to.address == nat_address) ||
           (link.added_members_respond && to.address == added_members_address);
  }
  void carry(ShardedNode& from, std::uint8_t from_host, ShardedNode& to, std::uint8_t to_host) {
    if (!link.events_kept) from.take_events();
    const std::size_t shard = to.options().shards - 1;
    auto& queue = in_flight_[from_host - 1];
    for (SentPacket& packet : from.take_packets())
      queue.emplace_back(from.now() + link.delay, std::move(packet));
    for (; !queue.empty() && queue.front().first <= from.now(); queue.pop_front()) {
      SentPacket& packet = queue.front().second;
      if (link.gossip_lost) packet.bytes = packet.messages.at(0);
      const bool to_added_member = packet.to.address == added_members_address;
      const bool from_added_member = packet.to.address == proxy_address;
      const bool there = leads_to(packet.to, to_host) || from_added_member;
      if (!there) continue;
      ++datagrams;
      bytes += packet.bytes.size();
      if (rng_.below(1000) < link.loss * 1000) continue;
      if (link.intents_lost && std::ranges::any_of(packet.messages, is_leave_intent)) continue;
      const IpAddress sender = to_added_member                     ? proxy_address
                               : from_added_member                 ? added_members_address
                               : link.translated && from_host == 1 ? nat_address
                                                                   : address(from_host);
      if (to_added_member && packet.messages.at(0).front() == std::byte{0}) {
        receive_ping(to, shard, packet.messages[0], {sender, 7946});
      } else {
        to.receive(shard, packet.bytes, {sender, 7946});
      }
    }
  }
  // Delivers a ping with its target name removed, so that the node acks it for any member.
  static void receive_ping(ShardedNode& node, std::size_t shard, const ByteVector& message,
                           const Endpoint& from) {
    Scratch scratch;
    auto ping = decode_ping(body_of(message), scratch);
    CHECK(ping.has_value());
    ping->node = {};
    ping->source = {};
    std::array<std::byte, 1024> buffer;
    Writer out(buffer);
    encode(*ping, out);
    node.receive(shard, out.written(), from);
  }

  static inline const IpAddress added_members_address = IpAddress::v4(10, 0, 0, 9);
  static inline const IpAddress proxy_address = IpAddress::v4(10, 0, 0, 8);

  static inline const IpAddress nat_address = IpAddress::v4(10, 0, 0, 7);

  std::array<std::deque<std::pair<Instant, SentPacket>>, 2>
      in_flight_;  // by sender, with their arrival times
  Rng rng_;
  StreamCable streams_;
};

}  // namespace starling::test
