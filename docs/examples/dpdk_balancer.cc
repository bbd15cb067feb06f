// A layer-4 UDP load balancer in one DPDK loop, whose back ends are members of a cluster.
//
//   dpdk_balancer [EAL ARGUMENT...] -- OWN VIRTUAL:PORT SEED
//   dpdk_balancer --vdev=net_af_packet0,iface=eth0 -- 10.0.0.1 10.0.0.9:53 10.0.0.11
//
// A back end is a machine on the same link whose agent advertises its service port:
//
//   starling agent -tag backend=5300 -tag detect=1s
//
// The balancer forwards each flow for the virtual address to one live back end. A new back end
// takes over its share of the flows. The flows of a back end that leaves or fails are spread over
// the rest, and no other flow moves. With detect=1s, a failed machine stops receiving traffic
// within a second. Back ends respond directly from the virtual address (direct server return).
//
// The program owns the device and answers ARP for its addresses. On SIGTERM it prints a line of
// JSON and exits. Given a number of seconds instead of the addresses, it runs as a self-contained
// test against simulated clients and back ends (ring_lan.h). Given "bench SECONDS", it measures its
// forwarding rate there, with and without the member.
#include <charconv>
#include <cinttypes>
#include <csignal>
#include <unordered_map>

#include "back_ends.h"
#include "ring_lan.h"

namespace example {

namespace {

struct Settings {
  Endpoint own;      // the balancer's gossip address
  Endpoint service;  // the virtual address
  Endpoint seed;     // the member to join through
};

// Returns the service endpoint from a member's tags, or an empty endpoint unless the member is
// alive.
Endpoint served_by(const starling_member& member) {
  const char* const port = starling_find(member.tags, member.tag_count, "backend");
  Endpoint at{Endpoint::from(member.address).ip, 0};
  if (member.state != STARLING_STATE_ALIVE || port == nullptr || at.ip == 0) return {};
  std::from_chars(port, port + std::strlen(port), at.port);
  return at;
}

// Returns `checksum` after a field that it covers has changed (RFC 1624). Never returns 0, which
// means "none" in UDP.
uint16_t updated(uint16_t checksum, uint32_t before, uint32_t after) {
  const uint64_t sum = uint64_t{checksum ^ 0xffffu} + ~before + after;
  return static_cast<uint16_t>(~(sum % 0xffff));
}

// One device, one queue, one thread, one member.
class Balancer {
 public:
  Balancer(const Device& device, const Settings& settings, uint64_t now)
      : device_(device),
        settings_(settings),
        member_(Member::config("balancer-" + settings.own.text(), settings.own)
                    .set("detect", "1s")
                    .set("retry_join", settings.seed.text()),
                device.pool(), now),
        back_ends_(starling_member_index_limit(member_.node().get())) {}

  bool left() const { return left_; }
  void leave() {
    if (leave_ == 0) leave_ = checked(member_.node().leave());
  }

  uint64_t forwarded() const { return forwarded_; }

  // Handles one burst of frames. Returns false if none was received.
  bool forward(uint64_t now) {
    const std::span<rte_mbuf*> received = device_.receive();
    for (rte_mbuf* const mbuf : received) handle_frame(now, mbuf);
    device_.flush();
    return !received.empty();
  }
  // Runs one iteration of the loop: forward(), whose result it returns, and then the member.
  bool run_once(uint64_t now) {
    const bool received = forward(now);
    if (member_.due(now)) poll(now);
    if (now >= refresh_at_) {
      const auto find = [&](const Endpoint& to) { return mac_of(now, to); };
      refresh_at_ = back_ends_.find_macs(find) ? never : now + mac_refresh_interval;
    }
    device_.flush();
    return received;
  }

  void print() const {
    std::printf("{\"forwarded\": %" PRIu64 ", \"dropped\": %" PRIu64 "}\n", forwarded_,
                dropped_ + device_.dropped());
  }

 private:
  static constexpr uint64_t mac_refresh_interval = 10 * millisecond;
  static constexpr size_t neighbours_max = 4096;  // four times the default of "members_max"

  struct Neighbour {
    std::optional<rte_ether_addr> mac;
    uint64_t request_at = 0;
  };

  void handle_frame(uint64_t now, rte_mbuf* mbuf) {
    const auto datagram = datagram_in(mbuf);
    if (datagram && datagram->to() == settings_.service) {
      if (redirect(*datagram)) return device_.send(mbuf);
      ++dropped_;
    } else if (datagram && datagram->to() == settings_.own) {
      return member_.receive(mbuf, *datagram);
    } else if (const rte_arp_hdr* const arp = arp_in(mbuf)) {
      handle_arp(now, *arp);
    }
    rte_pktmbuf_free(mbuf);
  }
  // Rewrites a request for its back end. Returns false if there is no back end.
  bool redirect(const Datagram& request) {
    const BackEnd* const to = back_ends_.of(request.from());
    if (to == nullptr) return false;
    const auto [ether, ip, udp] = request;
    const uint32_t address = htonl(to->at.ip);
    const uint16_t port = htons(to->at.port);
    ip->hdr_checksum = updated(ip->hdr_checksum, ip->dst_addr, address);
    if (udp->dgram_cksum != 0) {
      udp->dgram_cksum =
          updated(updated(udp->dgram_cksum, ip->dst_addr, address), udp->dst_port, port);
    }
    ether->dst_addr = *to->mac;
    ether->src_addr = device_.mac();
    ip->dst_addr = address;
    udp->dst_port = port;
    ++forwarded_;
    return true;
  }

  // Handles ARP for the gossip address and the virtual address.
  void handle_arp(uint64_t now, const rte_arp_hdr& arp) {
    const uint32_t sender = ntohl(arp.arp_data.arp_sip), target = ntohl(arp.arp_data.arp_tip);
    if (target == settings_.own.ip || target == settings_.service.ip) device_.answer(arp);
    if (target != settings_.own.ip && !neighbours_.contains(sender)) return;
    neighbour(sender) = {.mac = arp.arp_data.arp_sha, .request_at = now + 60 * second};
    refresh_at_ = std::min(refresh_at_, now + mac_refresh_interval);
  }
  Neighbour& neighbour(uint32_t ip) {
    if (neighbours_.size() == neighbours_max) neighbours_.clear();  // back ends keep their MACs
    return neighbours_[ip];
  }
  // Returns nullopt if the address is not resolved yet or is not on this link.
  std::optional<rte_ether_addr> mac_of(uint64_t now, const Endpoint& to) {
    Neighbour& known = neighbour(to.ip);
    if (now >= known.request_at) {
      known.request_at = now + second / 4;
      constexpr rte_ether_addr broadcast{{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}};
      device_.send_arp(RTE_ARP_OP_REQUEST,
                       {device_.mac(), htonl(settings_.own.ip), broadcast, htonl(to.ip)});
    }
    return known.mac;
  }

  void poll(uint64_t now) {
    const auto send = [&](rte_mbuf* mbuf, Endpoint to) {
      const auto mac = mac_of(now, to);
      if (!mac) return rte_pktmbuf_free(mbuf);  // gossip tolerates loss
      device_.send(add_headers(
          mbuf, {.from_mac = device_.mac(), .to_mac = *mac, .from = settings_.own, .to = to}));
    };
    for (const starling_event& event : member_.poll(now, send)) {
      require(event.kind != STARLING_NAME_LOST, "another member has the balancer's name");
      left_ |= event.kind == STARLING_COMPLETE && event.request_id == leave_;
      if (event.kind == STARLING_OVERFLOW) reload_back_ends();
      if (event.kind > STARLING_MEMBER_REAP) continue;
      back_ends_.put(event.member_index, served_by({.address = event.address,
                                                    .state = event.state,
                                                    .tags = event.pairs,
                                                    .tag_count = event.pair_count}));
      refresh_at_ = 0;
    }
  }
  void reload_back_ends() {
    std::vector<Endpoint> served(starling_member_index_limit(member_.node().get()));
    for (const starling_member& each : checked(member_.node().members()))
      served[each.member_index] = served_by(each);
    for (uint32_t i = 0; i < served.size(); ++i) back_ends_.put(i, served[i]);
    refresh_at_ = 0;
  }

  Device device_;
  const Settings settings_;
  Member member_;
  BackEnds back_ends_;
  std::unordered_map<uint32_t, Neighbour> neighbours_;
  uint64_t refresh_at_ = never;
  starling_request leave_ = 0;
  bool left_ = false;
  uint64_t forwarded_ = 0, dropped_ = 0;
};

// Returns nullopt unless the arguments are three IPv4 endpoints.
std::optional<Settings> settings_from(std::span<char*> arguments) {
  if (arguments.size() != 3) return std::nullopt;
  const auto parse = [](std::string text, const char* default_port) {
    if (!text.contains(':')) text += default_port;
    starling_address at;
    return starling_address_parse(text.c_str(), &at) < 0 ? Endpoint() : Endpoint::from(at);
  };
  const Settings found{parse(arguments[0], ":7946"), parse(arguments[1], ""),
                       parse(arguments[2], ":7946")};
  if (found.own.port == 0 || found.service.port == 0 || found.seed.port == 0) return std::nullopt;
  return found;
}

constexpr Settings on_rings{RingLan::own, RingLan::service, RingLan::seed};

// Prints the packets per second of the balancer's own time, in alternating turns with and without
// the member. The cluster's clock counts only the former, so the member has as much work per
// measured second as on a core that does nothing but forward.
int bench(rte_mempool* pool, uint64_t duration) {
  const auto devices = Device::pair(pool);
  RingLan lan(devices[1], never / 2);  // no back end fails
  uint64_t now = now_ns();
  Balancer balancer(devices[0], on_rings, now);
  for (const uint64_t idle_at = now + 20 * second; now < idle_at; now += millisecond) {
    lan.run_once(now);
    while (balancer.run_once(now)) continue;
  }
  struct Total {
    uint64_t packets = 0, ns = 0;
    double rate() const { return static_cast<double>(packets) * 1e9 / static_cast<double>(ns); }
  } with, without;
  for (uint64_t burst = 0; with.ns < duration; ++burst) {
    const bool member = burst / 1024 % 2 == 1;
    lan.run_once(now);
    const uint64_t before = balancer.forwarded(), began = now_ns();
    while (member ? balancer.run_once(now) : balancer.forward(now)) continue;
    const uint64_t took = now_ns() - began;
    Total& total = member ? with : without;
    total.packets += balancer.forwarded() - before;
    total.ns += took;
    if (member) now += took;
  }
  require(lan.steady(), "a back end received no traffic");
  std::printf("{\"member\": %.0f, \"bare\": %.0f}\n", with.rate(), without.rate());
  return 0;
}

volatile std::sig_atomic_t stopped = 0;

int run(int argc, char** argv) {
  const int taken = rte_eal_init(argc, argv);
  const std::span arguments(argv + std::min(taken + 1, argc), argv + argc);
  const bool measure = arguments.size() == 2 && std::strcmp(arguments[0], "bench") == 0;
  const bool alone = measure || arguments.size() == 1;
  const auto settings = alone ? std::optional(on_rings) : settings_from(arguments);
  if (taken < 0 || !settings || (!alone && rte_eth_dev_count_avail() == 0)) {
    std::fprintf(stderr, "dpdk_balancer [EAL ARGUMENT...] -- OWN VIRTUAL:PORT SEED\n");
    return taken < 0 || settings ? 77 : 2;  // 77: DPDK or device unavailable; 2: usage error
  }
  std::signal(SIGTERM, [](int) { stopped = 1; });
  std::signal(SIGINT, [](int) { stopped = 1; });
  rte_mempool* const pool =
      rte_pktmbuf_pool_create("packets", 8191, 256, 0, RTE_MBUF_DEFAULT_BUF_SIZE, SOCKET_ID_ANY);
  require(pool != nullptr, "failed to create the mbuf pool");
  if (measure) return bench(pool, static_cast<uint64_t>(std::atof(arguments[1]) * 1e9));
  const uint64_t start = now_ns();
  std::optional<RingLan> lan;
  const auto simulated_device = [&] {
    const auto devices = Device::pair(pool);
    lan.emplace(devices[1], static_cast<uint64_t>(std::atof(arguments[0]) * 1e9));
    return devices[0];
  };
  Balancer balancer(alone ? simulated_device() : Device(0, pool), *settings, start);
  for (unsigned idle = 0; !balancer.left();) {
    const uint64_t now = lan ? lan->time_at(now_ns()) : now_ns();
    if (lan && idle > 0) lan->run_once(now);
    if (stopped || (lan && lan->over(now))) balancer.leave();
    idle = balancer.run_once(now) ? 0 : idle + 1;
    if (idle > 1000 && !lan) rte_delay_us_sleep(50);  // a dedicated core would keep spinning
  }
  balancer.print();
  return lan && !lan->report_results() ? 1 : 0;
}

}  // namespace

}  // namespace example

int main(int argc, char** argv) {
  return example::run(argc, argv);
}
