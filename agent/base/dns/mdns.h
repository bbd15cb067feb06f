// Mdns: uses multicast DNS to discover members with the same cluster name on the local network, and
// to advertise the local member.
//
// protocol/serf section 16.5; compatible with hashicorp/mdns. Answers queries for the cluster's
// service name, and sends its own query at startup and every minute. Discovered endpoints are
// joined in one batch once no new one has appeared for 100 ms. Each endpoint is tried only once,
// even if its join fails. After endpoints_max endpoints, new ones are ignored. Owned by the agent;
// control thread only.
#pragma once

#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "agent/base/dns/message.h"
#include "agent/base/event_loop.h"
#include "agent/base/log/log.h"
#include "core/base/rng.h"
#include "io/file.h"

namespace starling::agent {

class Mdns {
 public:
  static constexpr std::size_t endpoints_max = 65'536;
  struct Options {
    MdnsInstance instance;
    std::string interface;  // empty: the system's choice
    // send queries over IPv4; the agent answers queries over both families regardless
    bool ipv4 = true;
    bool ipv6 = true;
    std::uint64_t seed = 0;
    Duration poll_interval = std::chrono::seconds(60);
    Duration quiet_interval = std::chrono::milliseconds(100);
  };
  // Receives the new endpoints as "ip:port".
  using Join = std::function<void(std::vector<std::string> endpoints)>;

  // Returns an error if multicast is unavailable on this host.
  static std::expected<std::unique_ptr<Mdns>, std::string> start(EventLoop& loop, Log& log,
                                                                 Join join, Options options);
  ~Mdns();
  Mdns(const Mdns&) = delete;
  Mdns& operator=(const Mdns&) = delete;

 private:
  // The records received so far for one service instance, which is one agent.
  struct Entry {
    IpAddress address;
    std::uint16_t port = 0;
    bool text = false;
  };
  struct SocketPair {
    int family = 0;
    io::File responder;  // bound to the group
    io::File querier;    // bound to an ephemeral port
  };

  Mdns(EventLoop& loop, Log& log, Join join, Options options);
  std::expected<SocketPair, std::string> open(int family, unsigned interface);
  void watch(SocketPair& sockets);
  void on_packets(const io::File& socket, bool asked);
  void ask();
  void take(const DnsMessage& message);
  void quiet();

  EventLoop& loop_;
  Log& log_;
  Join join_;
  Options options_;
  Rng rng_;
  std::vector<SocketPair> sockets_;
  std::map<std::string, Entry> entries_;  // by instance
  std::set<std::string> seen_;
  std::vector<std::string> to_join_;
  EventLoop::TimerId poll_timer_ = 0;
  EventLoop::TimerId quiet_timer_ = 0;
};

}  // namespace starling::agent
