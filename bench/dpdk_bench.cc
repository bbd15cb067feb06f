// Measures the cost of a ping and its ack over DPDK, for a starling node and for a bare echo on the
// same link.
//
//   dpdk_bench [ROUNDS [ring|memif]]        prints one JSON object
//
// "ring" runs both ends of a net_ring pair in one thread and reports rates per CPU second. "memif"
// runs two processes over net_memif, each on its own core. The echo receives a burst, swaps the
// addresses in place and sends it back, which gives the cost of the link and the client alone. The
// node is DpdkDatagrams plus a shard, measured unencrypted and with AES-128-GCM. Each round runs
// all three in sequence. Ratios are taken within a round, and all results are medians.
#include <rte_eth_ring.h>
#include <rte_pause.h>
#include <rte_ring.h>
#include <sched.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "bench/bench_node.h"
#include "bench/samples.h"
#include "core/base/percentile.h"
#include "io/clock.h"
#include "io/dpdk/datagrams.h"
#include "io/dpdk/eal.h"
#include "io/dpdk/mbuf_burst.h"
#include "wire/aead.h"

namespace starling::bench {

namespace {

using io::Device;
using io::DeviceNumber;
using io::MonotonicClock;

constexpr std::size_t burst_max = Device::burst_max;
constexpr Duration round_length = std::chrono::milliseconds(400);
const Endpoint client_at{IpAddress::v4(10, 0, 0, 1), 7946};
const Endpoint server_at{IpAddress::v4(10, 0, 0, 2), 7946};

enum class Kind : std::uint8_t { echo, clear, sealed };
constexpr std::array kinds{Kind::echo, Kind::clear, Kind::sealed};

ByteVector ping(std::uint32_t sequence, bool encrypted) {
  const ByteVector plain = encoded(Ping{
      .sequence = SequenceNumber{sequence},
      .node = "bench",
      .source = {
          .address = client_at.address.bytes(), .port = client_at.port, .node = "node-000001"}});
  return encrypted ? BenchNode::sealed(plain) : plain;
}

// Sends pings by copying prebuilt frames into new mbufs, and counts the acks.
class Client {
 public:
  Client(Device& device, Kind kind) : device_(&device) {
    for (std::uint32_t i = 0; i < burst_max; ++i) {
      const ByteVector payload = ping(123'456 + i, kind == Kind::sealed);
      ByteVector frame(io::headers_bytes(server_at.address) + payload.size());
      std::ranges::copy(payload, frame.end() - static_cast<std::ptrdiff_t>(payload.size()));
      frames_.push_back(std::move(frame));
    }
    address_to({});
  }
  // Sets the destination MAC of all frames. The client learns it from the server's ARP reply.
  void address_to(const io::MacAddress& server) {
    for (ByteVector& frame : frames_) {
      io::write_headers(frame,
                        {.source_mac = device_->mac(),
                         .destination_mac = server,
                         .source = client_at.address,
                         .destination = server_at.address,
                         .source_port = client_at.port,
                         .destination_port = server_at.port},
                        io::Checksums::software);
    }
  }
  // Sends an ARP request, from which the server also learns the client's MAC.
  void send_arp_request() {
    rte_mbuf* mbuf = rte_pktmbuf_alloc(device_->pool());
    CHECK(mbuf != nullptr);
    std::array<std::byte, io::discovery_bytes_max> buffer;
    const std::size_t bytes =
        io::write_request(buffer, {client_at.address, device_->mac()}, server_at.address);
    std::memcpy(rte_pktmbuf_append(mbuf, static_cast<std::uint16_t>(bytes)), buffer.data(), bytes);
    device_->send(std::span(&mbuf, 1));
  }
  std::size_t send() {
    std::array<rte_mbuf*, burst_max> mbufs;
    if (rte_pktmbuf_alloc_bulk(device_->pool(), mbufs.data(), burst_max) != 0) return 0;
    for (std::size_t i = 0; i < burst_max; ++i) {
      const ByteVector& frame = frames_[i];
      std::memcpy(rte_pktmbuf_append(mbufs[i], static_cast<std::uint16_t>(frame.size())),
                  frame.data(), frame.size());
    }
    const std::size_t sent = device_->send(mbufs);
    sent_ += sent;
    return sent;
  }
  // Returns the number of acks received. Learns the server's MAC from its ARP reply.
  std::size_t take() {
    std::array<rte_mbuf*, burst_max> mbufs;
    const std::size_t got = device_->receive(mbufs);
    std::size_t answers = 0;
    for (rte_mbuf* const mbuf : std::span(mbufs).first(got)) {
      const Bytes frame = io::frame_of(mbuf);
      const bool arp = io::big16(frame, 12) == io::ethertype_arp;
      if (arp && !known_) {
        address_to(io::mac_at(frame, 6));
        known_ = true;
      }
      answers += !arp;
    }
    rte_pktmbuf_free_bulk(mbufs.data(), static_cast<unsigned>(got));
    answered_ += answers;
    return answers;
  }
  bool known() const { return known_; }
  std::size_t sent() const { return sent_; }
  std::size_t answered() const { return answered_; }

 private:
  Device* device_;
  std::vector<ByteVector> frames_;
  bool known_ = false;
  std::size_t sent_ = 0, answered_ = 0;
};

template <std::size_t bytes>
void swap_bytes(std::byte* a, std::byte* b) {
  std::array<std::byte, bytes> kept;
  std::memcpy(kept.data(), a, bytes);
  std::memcpy(a, b, bytes);
  std::memcpy(b, kept.data(), bytes);
}

class Echo {
 public:
  explicit Echo(Device device) : device_(std::move(device)) {}
  void poll() {
    std::array<rte_mbuf*, burst_max> mbufs;
    const std::size_t got = device_.receive(mbufs);
    if (got == 0) return;
    for (rte_mbuf* const mbuf : std::span(mbufs).first(got)) {
      auto* const frame = rte_pktmbuf_mtod(mbuf, std::byte*);
      if (io::big16(io::frame_of(mbuf), 12) == io::ethertype_arp) {
        const Bytes request = io::frame_of(mbuf);
        std::array<std::byte, io::discovery_bytes_max> buffer;
        const std::size_t bytes = io::write_answer(buffer, {server_at.address, device_.mac()},
                                                   {client_at.address, io::mac_at(request, 6)});
        std::memcpy(frame, buffer.data(), bytes);
        continue;
      }
      swap_bytes<6>(frame, frame + 6);
      swap_bytes<4>(frame + 26, frame + 30);
      swap_bytes<2>(frame + 34, frame + 36);
    }
    device_.send(std::span(mbufs).first(got));
  }

 private:
  Device device_;
};

// A node on a DPDK transport, polled in the same way as by run_shard().
class Server {
 public:
  Server(DeviceNumber device, bool encrypted) : node_({.sealed = encrypted}) {
    auto created = io::DpdkDatagrams::create({}, server_at, device, std::nullopt, counters_);
    CHECK(created.has_value());
    transport_ = std::move(*created);
  }
  ~Server() {
    transport_->release(std::span(rx_).first(held_));
    for (TxPacket& tx_buffer : std::span(tx_).first(lent_)) tx_buffer.bytes = 0;
    transport_->send(std::span(tx_).first(lent_));
  }
  void poll() {
    held_ += transport_->receive(std::span(rx_).subspan(held_));
    lent_ += transport_->borrow(std::span(tx_).subspan(lent_));
    const PollResult result = node_.shard().poll(MonotonicClock::now(), std::span(rx_).first(held_),
                                                 std::span(tx_).first(lent_));
    transport_->send(std::span(tx_).first(result.tx_count));
    transport_->release(std::span(rx_).first(result.rx_consumed));
    std::shift_left(tx_.begin(), tx_.begin() + static_cast<std::ptrdiff_t>(lent_),
                    static_cast<std::ptrdiff_t>(result.tx_count));
    lent_ -= result.tx_count;
    std::shift_left(rx_.begin(), rx_.begin() + static_cast<std::ptrdiff_t>(held_),
                    static_cast<std::ptrdiff_t>(result.rx_consumed));
    held_ -= result.rx_consumed;
  }

 private:
  io::TransportCounters counters_;
  BenchNode node_;
  std::unique_ptr<io::DpdkDatagrams> transport_;
  std::array<RxPacket, 64> rx_;
  std::array<TxPacket, 2 * Shard::tx_buffers_preferred> tx_;
  std::size_t held_ = 0, lent_ = 0;
};

// Calls use(server) with an Echo or a Server, depending on `kind`.
template <class Use>
void with_server(DeviceNumber device, Kind kind, Use&& use) {
  if (kind == Kind::echo) {
    auto opened = Device::open(device, {});
    CHECK(opened.has_value());
    Echo echo(std::move(*opened));
    use(echo);
  } else {
    Server server(device, kind == Kind::sealed);
    use(server);
  }
}

// Returns the calling thread's CPU time, which other load does not distort.
Duration cpu_time() {
  timespec time{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

// The time base of a rate.
enum class Per : std::uint8_t { cpu_second, second };

// Returns acks per second. `between` polls the server if it runs in the same thread.
double measure(Client& client, std::size_t window, Per per, const std::function<void()>& between) {
  const auto reading = [&] {
    return per == Per::second ? MonotonicClock::now().time_since_epoch() : cpu_time();
  };
  const Instant deadline = MonotonicClock::now() + std::chrono::seconds(5);
  for (int attempts = 0; !client.known(); ++attempts) {
    if (MonotonicClock::now() > deadline) return 0;
    if (attempts % 1000 == 0) client.send_arp_request();
    between();
    client.take();
  }
  std::size_t answered = 0;
  Instant began = MonotonicClock::now(), now = began, quiet = began;
  Duration from = reading();
  bool warm = false;
  std::size_t in_flight = 0;
  while (now - began < round_length) {
    for (int i = 0; i < 64; ++i) {
      if (in_flight + burst_max <= window) in_flight += client.send();
      between();
      const std::size_t got = client.take();
      in_flight -= std::min(in_flight, got);
      answered += got;
      if (got > 0) quiet = now;
    }
    now = MonotonicClock::now();
    // Stop waiting for pings that a full ring dropped.
    if (now - quiet > std::chrono::milliseconds(20)) in_flight = 0, quiet = now;
    if (!warm && now - began > round_length / 8) {
      warm = true;
      answered = 0;
      began = now;
      from = reading();
    }
  }
  return static_cast<double>(answered) / std::chrono::duration<double>(reading() - from).count();
}

double ring_round(DeviceNumber client_device, DeviceNumber server_device, Kind kind) {
  auto device = Device::open(client_device, {});
  CHECK(device.has_value());
  double rate = 0;
  with_server(server_device, kind, [&](auto& server) {
    Client client(*device, kind);
    rate = measure(client, burst_max, Per::cpu_second, [&] { server.poll(); });
    // Drain the rings for the next measurement.
    for (int i = 0; i < 64; ++i) server.poll(), client.take();
  });
  return rate;
}

void pin(unsigned core) {
  cpu_set_t cores;
  CPU_ZERO(&cores);
  CPU_SET(core, &cores);
  ::sched_setaffinity(0, sizeof cores, &cores);
}

using Rates = std::array<std::vector<double>, kinds.size()>;

bool ring_part(int rounds, Rates& rates) {
  if (!io::start_eal("")) return false;
  std::array<rte_ring*, 2> rings;
  for (std::size_t i = 0; i < rings.size(); ++i) {
    rings[i] = rte_ring_create(("bench" + std::to_string(i)).c_str(), 1024, SOCKET_ID_ANY,
                               RING_F_SP_ENQ | RING_F_SC_DEQ);
    if (rings[i] == nullptr) return false;
  }
  const int a = rte_eth_from_rings("a", &rings[0], 1, &rings[1], 1, 0);
  const int b = rte_eth_from_rings("b", &rings[1], 1, &rings[0], 1, 0);
  if (a < 0 || b < 0) return false;
  for (int round = 0; round < rounds; ++round) {
    for (const Kind kind : kinds) {
      rates[static_cast<std::size_t>(kind)].push_back(
          ring_round(DeviceNumber{static_cast<std::uint16_t>(a)},
                     DeviceNumber{static_cast<std::uint16_t>(b)}, kind));
    }
  }
  return true;
}

std::string memif(const char* role, const std::string& socket) {
  return "--vdev=net_memif0,role=" + std::string(role) + ",id=0,socket=" + socket +
         ",socket-abstract=no,rsize=10";
}

DeviceNumber only_device() {
  const auto device = Device::first_free(false);
  CHECK(device.has_value());
  return *device;
}

// Runs in a child process and serves until killed.
[[noreturn]] void memif_server(const std::string& socket, Kind kind) {
  if (!io::start_eal(memif("server", socket))) ::_exit(1);
  pin(1);
  with_server(only_device(), kind, [](auto& server) {
    for (;;) server.poll();
  });
  ::_exit(1);
}

double memif_client(const std::string& socket, Kind kind) {
  // Wait for the server, because the driver tries to connect only once, at device start.
  const Instant deadline = MonotonicClock::now() + std::chrono::seconds(10);
  while (!std::filesystem::exists(socket)) {
    if (MonotonicClock::now() > deadline) return 0;
    ::usleep(1'000);
  }
  if (!io::start_eal(memif("client", socket))) return 0;
  pin(0);
  auto device = Device::open(only_device(), {});
  if (!device) return 0;
  Client client(*device, kind);
  return measure(client, 256, Per::second, [] { rte_pause(); });
}

// Runs `work` in a child process and returns its result, or 0 if the child fails.
double in_a_process(const std::function<double()>& work) {
  std::array<int, 2> ends;
  CHECK(::pipe(ends.data()) == 0);
  const pid_t child = ::fork();
  CHECK(child >= 0);
  if (child == 0) {
    const double result = work();
    ::_exit(::write(ends[1], &result, sizeof result) == sizeof result ? 0 : 1);
  }
  ::close(ends[1]);
  double result = 0;
  if (::read(ends[0], &result, sizeof result) != sizeof result) result = 0;
  ::close(ends[0]);
  ::waitpid(child, nullptr, 0);
  return result;
}

void memif_part(int rounds, Rates& rates) {
  std::string directory = "/tmp/dpdk_bench_XXXXXX";
  CHECK(::mkdtemp(directory.data()) != nullptr);
  for (int round = 0; round < rounds; ++round) {
    for (const Kind kind : kinds) {
      const std::string socket = directory + "/memif.sock";
      const pid_t server = ::fork();
      CHECK(server >= 0);
      if (server == 0) memif_server(socket, kind);
      rates[static_cast<std::size_t>(kind)].push_back(
          in_a_process([&] { return memif_client(socket, kind); }));
      ::kill(server, SIGKILL);
      ::waitpid(server, nullptr, 0);
      std::filesystem::remove(socket);
    }
  }
  std::filesystem::remove_all(directory);
}

std::string json(const char* name, const Rates& rates) {
  const auto ratios = [&](Kind kind) {
    std::vector<double> all;
    for (std::size_t i = 0; i < rates[0].size(); ++i) {
      if (rates[0][i] > 0) all.push_back(rates[static_cast<std::size_t>(kind)][i] / rates[0][i]);
    }
    return median(std::move(all));
  };
  std::array<char, 512> text;
  std::snprintf(text.data(), text.size(),
                "\"%s\": {\"rounds\": %zu, \"echo_per_second\": %.0f, \"clear_per_second\": %.0f, "
                "\"sealed_per_second\": %.0f, \"clear_to_echo\": %.3f, \"sealed_to_echo\": %.3f}",
                name, rates[0].size(), median(rates[0]), median(rates[1]), median(rates[2]),
                ratios(Kind::clear), ratios(Kind::sealed));
  return text.data();
}

int run(int rounds, std::string_view part) {
  std::string text;
  // memif runs first because it forks, and an initialized EAL does not survive a fork.
  if (part != "ring") {
    Rates rates;
    memif_part(rounds, rates);
    text = json("memif", rates);
  }
  if (part != "memif") {
    Rates rates;
    pin(0);
    if (!ring_part(rounds, rates)) {
      std::fprintf(stderr, "dpdk_bench: failed to initialize the EAL or the ring devices\n");
      return 77;
    }
    text = json("ring", rates) + (text.empty() ? "" : ", " + text);
  }
  std::printf("{%s}\n", text.c_str());
  return 0;
}

}  // namespace

}  // namespace starling::bench

int main(int argc, char** argv) {
  return starling::bench::run(argc > 1 ? std::max(1, std::atoi(argv[1])) : 5,
                              argc > 2 ? argv[2] : "");
}
