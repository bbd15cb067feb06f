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
// test and benchmark against simulated clients and back ends (ring_lan.h).
#include <rte_cycles.h>
#include <rte_eal.h>
#include <rte_ethdev.h>
#include <rte_mempool.h>

#include <charconv>
#include <csignal>
#include <optional>
#include <vector>

#include <starling/dpdk.hpp>
#include <starling/transport.hpp>
#include "back_ends.h"
#include "ring_lan.h"

namespace starling::example {

namespace {

constexpr std::uint16_t burst_max = 32;
constexpr Instant never = Instant::max();
constexpr io::FrameKind datagram = io::FrameKind::datagram;

struct Settings {
  Endpoint own;      // the balancer's gossip address
  Endpoint service;  // the virtual address
  Endpoint seed;     // the member to join through
};

// Returns the service endpoint from a member's tags, or an empty endpoint unless the member is
// alive.
Endpoint served_by(const events::Member& member) {
  Endpoint at{unmapped(member.endpoint.address), 0};
  if (member.status != MemberStatus::alive || at.address.bytes().size() != 4) return {};
  for_each_tag(member.meta, [&](const Tag& tag) {
    if (tag.key != "backend") return;
    std::from_chars(tag.value.data(), tag.value.data() + tag.value.size(), at.port);
  });
  return at;
}

// One device, one queue, one thread, one member.
class Balancer {
 public:
  Balancer(std::uint16_t device, rte_mempool* pool, const Settings& settings, Engine engine)
      : device_(device),
        pool_(pool),
        settings_(settings),
        engine_(std::move(engine)),
        back_ends_(engine_.member_index_limit()) {
    rte_eth_conf conf{};
    STARLING_CHECK(rte_eth_dev_configure(device_, 1, 1, &conf) == 0);
    STARLING_CHECK(rte_eth_rx_queue_setup(device_, 0, 512, 0, nullptr, pool_) == 0);
    STARLING_CHECK(rte_eth_tx_queue_setup(device_, 0, 512, 0, nullptr) == 0);
    STARLING_CHECK(rte_eth_dev_start(device_) == 0);
    rte_ether_addr address{};
    STARLING_CHECK(rte_eth_macaddr_get(device_, &address) == 0);
    mac_ = io::mac_at(std::as_bytes(std::span(address.addr_bytes)), 0);
    member_ = io::LocalAddress::from(mac_, settings.own);
    service_ = io::LocalAddress::from(mac_, settings.service);
    // Peers that send to this address repeat their ARP requests, which refreshes their own MACs.
    neighbours_.emplace(
        io::Neighbours::Options{.local = member_, .entry_ttl = std::chrono::hours(1)});
    received_.reserve(2 * burst_max);
    tx_buffers_.reserve(Shard::tx_buffers_preferred);
  }

  const io::MacAddress& mac() const { return mac_; }
  bool left() const { return left_; }
  void leave() {
    if (std::exchange(leaving_, true)) return;
    command({.request_id = leave_request_id, .what = commands::Leave{}});
  }

  // Runs one iteration of the loop. Returns false if no packet was received.
  bool run_once(Instant now) {
    const std::uint64_t began = rte_rdtsc();
    const bool received_any = receive(now);
    if (now >= join_at_ && mac_of(now, settings_.seed)) {
      join_at_ = never;
      command({.request_id = join_request_id,
               .what = commands::Join{.at = settings_.seed, .announce = true}});
    }
    if (!received_.empty() || now >= poll_at_) {
      const std::uint64_t before = rte_rdtsc();
      poll(now);
      poll_cycles_ += rte_rdtsc() - before;
    }
    if (now >= refresh_at_) {
      const auto find = [&](const Endpoint& to) { return mac_of(now, to); };
      refresh_at_ = back_ends_.find_macs(find) ? never : now + mac_refresh_interval;
    }
    std::array<std::byte, io::discovery_bytes_max> request;
    while (const std::size_t bytes = neighbours_->take_request(request)) {
      send(Bytes(request).first(bytes));
    }
    cycles_ += rte_rdtsc() - began;
    return received_any;
  }

  void print() const {
    const auto cycles = static_cast<double>(cycles_), poll = static_cast<double>(poll_cycles_);
    const double packets = static_cast<double>(forwarded_);
    std::printf(
        "{\"forwarded\": %.0f, \"dropped\": %.0f, \"poll_share\": %.4f, \"ns_each\": %.1f}\n",
        packets, static_cast<double>(dropped_), poll / cycles,
        (cycles - poll) * 1e9 / static_cast<double>(rte_get_tsc_hz()) / std::max(packets, 1.0));
  }

 private:
  static constexpr std::uint64_t join_request_id = 1, leave_request_id = 2;
  static constexpr std::size_t events_max = 8;      // per poll; each may change the table
  static constexpr std::uint64_t poll_us_max = 20;  // 300 minimum-size frames at 10 Gbit/s
  static constexpr Duration mac_refresh_interval = std::chrono::milliseconds(10);

  bool receive(Instant now) {
    if (received_.size() > burst_max) return true;  // the shard has a backlog
    std::array<rte_mbuf*, burst_max> mbufs, onward;
    const std::uint16_t got = rte_eth_rx_burst(device_, 0, mbufs.data(), burst_max);
    std::size_t redirected = 0;
    for (rte_mbuf* const mbuf : std::span(mbufs).first(got)) {
      const Bytes bytes = io::frame_of(mbuf);
      if (const auto request = io::parse_frame(bytes, service_); request.kind == datagram) {
        if (redirect(mbuf, request)) {
          onward[redirected++] = mbuf;
          continue;
        }
        ++dropped_;
      } else if (const auto gossip = io::parse_frame(bytes, member_); gossip.kind == datagram) {
        received_.push_back(io::received(mbuf, gossip));
        continue;
      } else if (gossip.kind == io::FrameKind::arp) {
        handle_arp(now, bytes);
      }
      rte_pktmbuf_free(mbuf);
    }
    forwarded_ += redirected;
    send(std::span(onward).first(redirected));
    return got > 0;
  }
  // Rewrites a request for its back end. Returns false if there is no back end.
  bool redirect(rte_mbuf* mbuf, const io::Frame& request) const {
    const BackEnd* const to = back_ends_.of(request.from);
    if (to == nullptr) return false;
    constexpr std::size_t ip = io::ethernet_bytes;
    const std::size_t udp = request.offset - io::udp_bytes;
    const MutableBytes bytes{rte_pktmbuf_mtod(mbuf, std::byte*), request.offset};
    io::put_bytes(bytes, 0, to->mac->octets);
    io::put_bytes(bytes, 6, mac_.octets);
    std::array<std::byte, 2> port_bytes;
    io::put_big16(port_bytes, 0, to->at.port);
    const std::uint16_t address =
        io::replace_bytes(bytes, ip + 16, to->at.address.bytes().first<4>());
    const std::uint16_t port = io::replace_bytes(bytes, udp + 2, Bytes(port_bytes).first<2>());
    io::change_checksum(bytes, ip + 10, address);
    io::change_udp_checksum(bytes, udp + 6, address);
    io::change_udp_checksum(bytes, udp + 6, port);
    return true;
  }
  // Handles ARP for the gossip address and the virtual address.
  void handle_arp(Instant now, Bytes frame) {
    // the frame may reveal a back end's MAC
    refresh_at_ = std::min(refresh_at_, now + mac_refresh_interval);
    std::array<std::byte, io::discovery_bytes_max> buffer;
    std::size_t bytes = neighbours_->on_discovery(now, frame, buffer);
    const io::Neighbour service{settings_.service.address, mac_};
    const auto asked = io::read_discovery(frame, service);
    if (asked && asked->targets_own_address && asked->sender) {
      bytes = io::write_answer(buffer, service, *asked->sender);
    }
    if (bytes > 0) send(Bytes(buffer).first(bytes));
  }

  // Polls the shard with the received gossip and fresh tx buffers, then handles its events.
  void poll(Instant now) {
    const std::size_t tx_buffers = tx_buffers_.size();
    tx_buffers_.resize(Shard::tx_buffers_preferred);
    tx_buffers_.resize(tx_buffers +
                       io::lend_mbufs(pool_, std::span(tx_buffers_).subspan(tx_buffers)));
    const Budget budget{.clock = [](void*) -> std::uint64_t { return rte_rdtsc(); },
                        .until = rte_rdtsc() + rte_get_tsc_hz() * poll_us_max / 1'000'000};
    const PollResult result = engine_.shard().poll(now, received_, tx_buffers_, budget);
    poll_at_ = result.next_due;
    for (const TxPacket& packet : std::span(tx_buffers_).first(result.tx_count)) send(now, packet);
    tx_buffers_.erase(tx_buffers_.begin(), tx_buffers_.begin() + result.tx_count);
    for (const RxPacket& packet : std::span(received_).first(result.rx_consumed)) {
      rte_pktmbuf_free(io::mbuf_of(packet.user_data));
    }
    received_.erase(received_.begin(), received_.begin() + result.rx_consumed);
    const auto on_event = [&](const Event& event) { handle_event(now, event); };
    if (engine_.events().drain(events_max, on_event) == events_max) poll_at_ = now;
  }
  void handle_event(Instant now, const Event& event) {
    if (const auto* const member = event.as<events::Member>()) {
      back_ends_.put(member->number, served_by(*member));
      refresh_at_ = now;
    } else if (const auto* const done = event.as<events::Done>()) {
      left_ |= done->request_id == leave_request_id;
      const bool join_failed =
          done->request_id == join_request_id && done->result != CommandResult::ok;
      if (join_failed) join_at_ = now + std::chrono::seconds(1);
    }
  }
  void command(const Command& command) {
    engine_.commands().send(command);
    poll_at_ = {};
  }

  // Returns nullopt if the address is not resolved yet or is not on this link.
  std::optional<io::MacAddress> mac_of(Instant now, const Endpoint& to) {
    const io::Neighbours::Found found = neighbours_->find(now, to.address);
    if (found.answer != io::Neighbours::Answer::known) return std::nullopt;
    return found.hop.mac;
  }

  void send(Instant now, const TxPacket& gossip) {
    const Endpoint to{unmapped(gossip.to.address), gossip.to.port};
    const auto mac = mac_of(now, to);
    if (!mac) return rte_pktmbuf_free(io::mbuf_of(gossip.user_data));  // gossip tolerates loss
    rte_mbuf* mbuf = io::finish_datagram(gossip, {.source_mac = mac_,
                                                  .destination_mac = *mac,
                                                  .source = settings_.own.address,
                                                  .destination = to.address,
                                                  .source_port = settings_.own.port,
                                                  .destination_port = to.port});
    send(std::span(&mbuf, 1));
  }
  void send(Bytes frame) {
    rte_mbuf* mbuf = rte_pktmbuf_alloc(pool_);
    if (mbuf == nullptr) return;
    const auto bytes = static_cast<std::uint16_t>(frame.size());
    std::memcpy(rte_pktmbuf_append(mbuf, bytes), frame.data(), bytes);
    send(std::span(&mbuf, 1));
  }
  void send(std::span<rte_mbuf*> mbufs) {
    const auto packets = static_cast<std::uint16_t>(mbufs.size());
    const std::uint16_t sent = rte_eth_tx_burst(device_, 0, mbufs.data(), packets);
    for (rte_mbuf* const mbuf : mbufs.subspan(sent)) rte_pktmbuf_free(mbuf);
    dropped_ += packets - sent;
  }

  const std::uint16_t device_;
  rte_mempool* const pool_;
  const Settings settings_;
  Engine engine_;
  BackEnds back_ends_;
  io::MacAddress mac_;
  io::LocalAddress member_, service_;
  std::optional<io::Neighbours> neighbours_;
  std::vector<RxPacket> received_;  // waiting for the shard
  std::vector<TxPacket> tx_buffers_;
  Instant poll_at_{}, join_at_{}, refresh_at_ = never;
  bool leaving_ = false, left_ = false;
  std::uint64_t forwarded_ = 0, dropped_ = 0, cycles_ = 0, poll_cycles_ = 0;
};

EngineOptions member(const Endpoint& own) {
  EngineOptions options;
  options.services = {.kv = false, .ordering = false};
  options.name = "balancer-" + io::to_text(own);  // unique per balancer
  options.seed = hash_of(own);
  options.advertise = own;
  options.ungrouped = true;
  options.meta = tags_of({{"detect", "1s"}});
  options.swim.streams = false;  // this program has no TCP stack
  options.capacity.members_max = 1024;
  // Required with a keyring. Without one, it prevents untrusted senders from forging cookies.
  STARLING_CHECK(::getentropy(options.entropy.data(), options.entropy.size()) == 0);
  options.environment = starling::io::system_environment();
  return options;
}

// Returns nullopt unless the arguments are three IPv4 endpoints.
std::optional<Settings> settings_from(std::span<char*> arguments) {
  if (arguments.size() != 3) return std::nullopt;
  const auto own = io::endpoint_from(arguments[0], 7946),
             service = io::endpoint_from(arguments[1], 0),
             seed = io::endpoint_from(arguments[2], 7946);
  for (const auto& found : {own, service, seed}) {
    const bool good = found && found->endpoint.address.bytes().size() == 4;
    if (!good || found->endpoint.port == 0) return std::nullopt;
  }
  return Settings{own->endpoint, service->endpoint, seed->endpoint};
}

const Settings on_rings{.own = {IpAddress::v4(10, 0, 0, 1), 7946},
                        .service = {IpAddress::v4(10, 0, 0, 9), 53},
                        .seed = {IpAddress::v4(10, 0, 0, 2), 7946}};

volatile std::sig_atomic_t stopped = 0;

int run(int argc, char** argv) {
  const int taken = rte_eal_init(argc, argv);
  const std::span arguments(argv + std::min(taken + 1, argc), argv + argc);
  const bool alone = arguments.size() == 1;
  const auto settings = alone ? std::optional(on_rings) : settings_from(arguments);
  if (taken < 0 || !settings || (!alone && rte_eth_dev_count_avail() == 0)) {
    std::fprintf(stderr, "dpdk_balancer [EAL ARGUMENT...] -- OWN VIRTUAL:PORT SEED\n");
    return taken < 0 || settings ? 77 : 2;  // 77: DPDK or device unavailable; 2: usage error
  }
  std::signal(SIGTERM, [](int) { stopped = 1; });
  std::signal(SIGINT, [](int) { stopped = 1; });
  rte_mempool* const pool =
      rte_pktmbuf_pool_create("packets", 8191, 256, 0, RTE_MBUF_DEFAULT_BUF_SIZE, SOCKET_ID_ANY);
  STARLING_CHECK(pool != nullptr);
  const Instant start = io::MonotonicClock::now();
  std::optional<RingLan> lan;
  if (alone) {
    const std::chrono::duration<double> lasts(std::atof(arguments[0]));
    lan.emplace(pool, settings->service, settings->seed,
                std::chrono::duration_cast<Duration>(lasts), start);
  }
  const int device = lan ? lan->make_device() : 0;
  const EngineOptions options = member(settings->own);
  auto memory = io::MappedMemory::map({.bytes = Engine::footprint(options)});
  STARLING_CHECK(device >= 0 && memory.has_value());
  auto engine = Engine::create(options, memory->bytes(), start);
  STARLING_CHECK(engine.has_value());
  Balancer balancer(static_cast<std::uint16_t>(device), pool, *settings, std::move(*engine));
  for (unsigned idle = 0; !balancer.left();) {
    const Instant real = io::MonotonicClock::now(), now = lan ? lan->time_at(real) : real;
    if (lan) lan->run_once(now, balancer.mac());
    if (stopped || (lan && lan->over(now))) balancer.leave();
    idle = balancer.run_once(now) ? 0 : idle + 1;
    if (idle > 1000 && !lan) rte_delay_us_sleep(50);  // a dedicated core would keep spinning
  }
  balancer.print();
  return lan && !lan->report_results() ? 1 : 0;
}

}  // namespace

}  // namespace starling::example

int main(int argc, char** argv) {
  return starling::example::run(argc, argv);
}
