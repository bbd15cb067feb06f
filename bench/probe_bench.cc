// Measures how many members one core can probe. One engine holds a table of a million other
// members. The results are probes per second, the time to probe every member once (a sweep), and
// the time until killed members are suspected and declared dead. Prints one JSON object.
//
//   probe_bench [--transport memory|uring|sockets] [--members N] [--hosted N] [--kills N]
//               [--seconds S]
//
// An engine with H hosted members sends H probes per one-second interval. A single responder acks
// for all other members:
// - `memory`: the responder is a second thread behind a pair of rings. Time is virtual and advances
//   by the probe spacing, so the result is the CPU time needed for one second of probes.
// - `uring`, `sockets`: the responder is a second process with one UDP socket, and time is real.
//   Each member has its own address in 127.64.0.0/12, and IP_PKTINFO sets the ack's source.
//
// TCP fallback pings are disabled. A killed member simply stops responding.
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

#include "bench/probe_peers.h"
#include "bench/samples.h"
#include "core/base/rng.h"
#include "core/engine/engine.h"
#include "io/mapped_memory.h"
#include "io/open.h"
#include "io/thread/run_shard.h"
#include "wire/base/check.h"
#include "wire/compound.h"

namespace starling::bench {

namespace {

using namespace std::chrono_literals;
using io::MonotonicClock;

const Endpoint own{IpAddress::v4(127, 100, 0, 1), 7947};

struct ProbeBenchOptions {
  std::string transport = "memory";
  std::uint32_t members = 1'000'000;
  std::uint32_t hosted = 100'000;
  std::uint32_t kills = 100;
  double seconds = 50;  // time limit after the first sweep
};

EngineOptions options_of(const ProbeBenchOptions& settings) {
  EngineOptions options;
  options.name = "watcher";
  options.advertise = own;
  options.seed = 1;
  options.compress = false;
  options.traces = trace_bit(TraceKind::suspect_started);
  options.swim.push_pull_interval = Duration::zero();
  options.swim.stream_pings = false;
  options.serf.coordinates = false;
  options.capacity.members_max = settings.members + settings.hosted + 1;
  options.capacity.hosted_max = settings.hosted;
  options.capacity.event_ring_bytes = 1u << 26;
  // Keep the broadcast queue small. Otherwise a million joins would be piggybacked on every ping
  // for minutes, unlike in a stable cluster.
  options.capacity.queue_slab_bytes = 1u << 20;
  for (std::uint32_t i = 1; i < settings.hosted; ++i) {
    std::array<char, 32> name;
    const int length = std::snprintf(name.data(), name.size(), "watcher-%u", i);
    options.hosted.push_back({std::string(name.data(), static_cast<std::size_t>(length)), own, {}});
  }
  return options;
}

double thread_seconds() {
  timespec now{};
  CHECK(::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now) == 0);
  return static_cast<double>(now.tv_sec) + 1e-9 * static_cast<double>(now.tv_nsec);
}

double seconds_of(Duration duration) {
  return std::chrono::duration<double>(duration).count();
}

double percentile(std::vector<double>& values, double part) {
  if (values.empty()) return -1;
  std::ranges::sort(values);
  return values[std::min(values.size() - 1,
                         static_cast<std::size_t>(part * static_cast<double>(values.size())))];
}

// The probing engine and the detection times collected from its events.
class ProbingNode {
 public:
  ProbingNode(const ProbeBenchOptions& settings, Shared& shared)
      : settings_(settings), shared_(shared), options_(options_of(settings)) {
    auto memory = io::MappedMemory::map({.bytes = Engine::footprint(options_), .huge_pages = true});
    CHECK(memory.has_value());
    memory_ = std::move(*memory);
    auto engine = Engine::create(options_, memory_.bytes(), MonotonicClock::now());
    if (!engine) std::fprintf(stderr, "probe_bench: %s\n", engine.error().c_str());
    CHECK(engine.has_value());
    engine_.emplace(std::move(*engine));
    tx_buffers_.resize(4 * Shard::tx_buffers_preferred);
    buffers_.resize(tx_buffers_.size() * options_.tx_buffer_bytes());
    for (std::size_t i = 0; i < tx_buffers_.size(); ++i) {
      tx_buffers_[i].buffer = MutableBytes(buffers_).subspan(i * options_.tx_buffer_bytes(),
                                                             options_.tx_buffer_bytes());
    }
  }

  // Adds all members to the table at a single instant, so that no timer fires meanwhile.
  void fill(Instant now) {
    std::vector<RxPacket> rx;
    std::vector<ByteVector> packets;
    for (std::uint32_t number = 0; number < settings_.members;) {
      packets.clear();
      rx.clear();
      for (int packet = 0; packet < 60 && number < settings_.members; ++packet) {
        std::array<std::byte, 8'192> buffer;
        CompoundBuilder builder(buffer);
        for (int i = 0; i < 20 && number < settings_.members; ++i, ++number) {
          const Sample sample(number);
          Alive alive = sample.alive(1);
          const IpAddress address = address_of(number);
          alive.address = address.bytes();
          CHECK(builder.add(encoded(alive)));
        }
        const Bytes bytes = builder.finish();
        packets.emplace_back(bytes.begin(), bytes.end());
      }
      for (const ByteVector& packet : packets) {
        rx.push_back({.from = {address_of(0), member_port}, .bytes = packet, .user_data = 0});
      }
      poll(now, rx);
      drain(now);
    }
  }

  PollResult poll(Instant now, std::span<const RxPacket> rx) {
    return engine_->shard().poll(now, rx, tx_buffers_);
  }
  void drain(Instant now) {
    engine_->events().drain(1'000'000, [&](const Event& event) {
      const auto* const trace = event.as<events::Trace>();
      const auto* const member = event.as<events::Member>();
      const bool suspected = trace != nullptr && trace->kind == TraceKind::suspect_started;
      const bool failed = member != nullptr && member->change == MemberEventKind::failed;
      if (!suspected && !failed) return;
      const auto victim = victims_.find(std::string(failed ? member->name : trace->name));
      if (victim == victims_.end()) {
        ++false_positives_;
        return;
      }
      if (!victim->second)
        (failed ? dead_after_ : suspected_after_).push_back(seconds_of(now - killed_at_));
      if (failed) victim->second = true;
    });
  }

  void kill_some(Instant now) {
    killed_at_ = now;
    Rng rng(11);
    while (victims_.size() < settings_.kills) {
      const auto number = static_cast<std::uint32_t>(rng.below(settings_.members));
      victims_.emplace(std::string(Sample(number).name()), false);
      shared_.killed[number].store(1, std::memory_order_relaxed);
    }
  }
  bool all_found() const { return dead_after_.size() >= victims_.size(); }
  bool all_suspected() const { return suspected_after_.size() >= victims_.size(); }
  Shard& shard() { return engine_->shard(); }
  std::span<TxPacket> tx_buffers() { return tx_buffers_; }

  void print_detection() {
    std::printf(
        ",\n \"killed\": %zu, \"suspected\": %zu, \"suspected_after_s\": {\"p50\": %.2f, \"max\": "
        "%.2f},\n \"declared_dead\": %zu, \"dead_after_s\": {\"p50\": %.2f, \"max\": %.2f}, "
        "\"false_positives\": %zu",
        victims_.size(), suspected_after_.size(), percentile(suspected_after_, 0.5),
        percentile(suspected_after_, 1), dead_after_.size(), percentile(dead_after_, 0.5),
        percentile(dead_after_, 1), false_positives_);
  }

 private:
  const ProbeBenchOptions& settings_;
  Shared& shared_;
  EngineOptions options_;
  io::MappedMemory memory_;
  std::optional<Engine> engine_;
  std::vector<std::byte> buffers_;
  std::vector<TxPacket> tx_buffers_;
  std::unordered_map<std::string, bool> victims_;  // true once declared dead
  Instant killed_at_{};
  std::vector<double> suspected_after_, dead_after_;
  std::size_t false_positives_ = 0;
};

// ---- memory transport ---------------------------------------------------------------------------

// Advances time in steps of about 60 probes, a typical burst that stays below the overload
// threshold.
int run_memory(const ProbeBenchOptions& settings, Shared& shared) {
  io::MappedMemory memory =
      std::move(*io::MappedMemory::map({.bytes = 2 * ring_footprint(1u << 22) + 4096}));
  Arena arena(memory.bytes());
  RingLink link(arena);
  ProbingNode prober(settings, shared);
  Instant now = MonotonicClock::now();
  prober.fill(now);
  std::thread other([&] { answer_through(link, shared); });

  constexpr std::size_t burst = 60;
  const Duration step =
      Duration(1'000'000'000LL * static_cast<std::int64_t>(burst)) / settings.hosted;
  double engine_seconds = 0;
  std::uint64_t in_flight = 0, sent = 0;
  std::vector<ByteVector> answers(burst);
  std::vector<RxPacket> rx;
  const auto advance = [&] {
    now += step;
    // Wait for the responses to packets sent two steps ago, as on a fast network.
    while (in_flight > 2 * burst && link.responses.second.empty()) std::this_thread::yield();
    do {
      rx.clear();
      std::size_t used = 0;
      in_flight -= link.responses.second.drain(burst, [&](Bytes record) {
        if (record.size() == sizeof(std::uint32_t)) return;
        std::uint32_t number = 0;
        std::memcpy(&number, record.data(), sizeof number);
        ByteVector& answer = answers[used++];
        answer.assign(record.begin() + sizeof number, record.end());
        rx.push_back({.from = {address_of(number), member_port}, .bytes = answer, .user_data = 0});
      });
      const double began = thread_seconds();
      const PollResult result = prober.poll(now, rx);
      engine_seconds += thread_seconds() - began;
      CHECK(result.rx_consumed == rx.size());
      for (const TxPacket& packet : prober.tx_buffers().first(result.tx_count)) {
        const std::uint32_t number = number_of(packet.to.address.bytes());
        const MutableBytes buffer = link.requests.first.claim(sizeof number + packet.bytes);
        CHECK(!buffer.empty());
        std::memcpy(buffer.data(), &number, sizeof number);
        std::memcpy(buffer.data() + sizeof number, packet.buffer.data(), packet.bytes);
        link.requests.first.commit();
        ++in_flight;
        ++sent;
      }
      prober.drain(now);
    } while (in_flight > 4 * burst);
  };
  // The sweep starts with the first probe. The first two intervals drain the broadcast queue.
  const Instant began = now;
  while (now - began < 2s) advance();
  const Instant warm = now;
  const double engine_before = engine_seconds;
  const std::uint64_t sent_before = sent;
  const Instant clock_before = MonotonicClock::now();
  while (shared.probed.load(std::memory_order_relaxed) < settings.members && now - began < 300s) {
    advance();
  }
  const double seconds = seconds_of(now - warm);
  const double cpu = engine_seconds - engine_before;
  const auto probes = static_cast<double>(sent - sent_before);
  std::printf(
      "{\"transport\": \"memory\", \"members\": %u, \"hosted\": %u,\n \"probes_per_second\": %.0f, "
      "\"engine_seconds_per_second\": %.3f, \"engine_ns_per_probe\": %.0f, "
      "\"probes_per_core_second\": %.0f, \"probes_per_wall_second\": %.0f,\n \"sweep_s\": %.2f, "
      "\"probed\": %u",
      settings.members, settings.hosted, probes / seconds, cpu / seconds, cpu * 1e9 / probes,
      probes / cpu, probes / seconds_of(MonotonicClock::now() - clock_before),
      seconds_of(now - began), shared.probed.load());
  prober.kill_some(now);
  const Instant killed_at = now;
  while (!prober.all_found() && seconds_of(now - killed_at) < settings.seconds) advance();
  prober.print_detection();
  std::printf("}\n");
  shared.stop.store(true);
  other.join();
  return 0;
}

// ---- kernel transports --------------------------------------------------------------------------

int run_sockets(const ProbeBenchOptions& settings, Shared& shared) {
  const pid_t child = ::fork();
  CHECK(child >= 0);
  if (child == 0) {
    ::alarm(300);
    answer_socket(shared);
  }
  ProbingNode prober(settings, shared);
  auto opened =
      io::open_transport({.bind = own,
                          .choice = settings.transport == "uring" ? io::TransportChoice::uring
                                                                  : io::TransportChoice::sockets});
  if (!opened) {
    std::fprintf(stderr, "probe_bench: %s\n", opened.error().c_str());
    ::kill(child, SIGKILL);
    return 1;
  }
  prober.fill(MonotonicClock::now());
  std::atomic<bool> stop = false;
  struct Lap {
    Instant at;
    std::uint64_t pings;
    double cpu;
  };
  // Everything below runs on the shard's thread, after each poll.
  const auto lap = [&] {
    return Lap{MonotonicClock::now(), shared.pings.load(std::memory_order_relaxed),
               thread_seconds()};
  };
  const Lap began = lap();
  std::optional<Lap> warm, swept;
  std::thread ticker([&] {
    while (!stop.load()) {
      ::usleep(20'000);
      opened->transport->wake();
    }
  });
  // Wraps the shard so that progress is checked after every poll, even one that reports no event.
  struct Driven {
    Shard& shard;
    std::function<void(Instant)> after;
    PollResult poll(Instant now, std::span<const RxPacket> rx, std::span<TxPacket> tx) {
      const PollResult result = shard.poll(now, rx, tx);
      after(now);
      return result;
    }
    std::span<const StreamOp> take_stream_ops() { return shard.take_stream_ops(); }
    void on_stream(Instant now, const StreamEvent& event) { shard.on_stream(now, event); }
    bool accepts_stream_events() const { return shard.accepts_stream_events(); }
    bool has_shard_messages() const { return shard.has_shard_messages(); }
    MutableBytes take_idle_memory() { return shard.take_idle_memory(); }
  } driven{prober.shard(), [&](Instant now) {
             prober.drain(now);
             if (!warm && now - began.at > 2s) {
               warm = lap();
             }
             const std::uint32_t probed = shared.probed.load(std::memory_order_relaxed);
             const bool late = now - began.at > 120s;
             if (warm && !swept && (probed >= settings.members || late)) {
               swept = lap();
               prober.kill_some(now);
             }
             const bool over =
                 swept && (prober.all_found() || seconds_of(now - swept->at) > settings.seconds);
             if (over) stop.store(true);
           }};
  io::run_shard(driven, *opened->transport, stop, [] {});
  ticker.join();
  const double seconds = seconds_of(swept->at - warm->at);
  const auto probes = static_cast<double>(swept->pings - warm->pings);
  const double cpu = swept->cpu - warm->cpu;
  std::printf(
      "{\"transport\": \"%s\", \"members\": %u, \"hosted\": %u,\n \"probes_per_second\": %.0f, "
      "\"core_seconds_per_second\": %.3f, \"cpu_us_per_probe\": %.2f, \"sweep_s\": %.2f, "
      "\"probed\": %u",
      settings.transport.c_str(), settings.members, settings.hosted, probes / seconds,
      cpu / seconds, cpu * 1e6 / probes, seconds_of(swept->at - began.at), shared.probed.load());
  prober.print_detection();
  std::printf("}\n");
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  return 0;
}

}  // namespace

}  // namespace starling::bench

int main(int argc, char** argv) {
  using namespace starling::bench;
  ProbeBenchOptions settings;
  const auto number = [](const char* text) {
    return static_cast<std::uint32_t>(std::max(1L, std::strtol(text, nullptr, 10)));
  };
  for (int i = 1; i + 1 < argc; i += 2) {
    const std::string_view flag = argv[i];
    if (flag == "--transport") settings.transport = argv[i + 1];
    if (flag == "--members") settings.members = std::min(members_limit, number(argv[i + 1]));
    if (flag == "--hosted") settings.hosted = number(argv[i + 1]);
    if (flag == "--kills") settings.kills = number(argv[i + 1]);
    if (flag == "--seconds") settings.seconds = number(argv[i + 1]);
  }
  settings.kills = std::min(settings.kills, settings.members / 10);
  void* const mapping =
      ::mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  CHECK(mapping != MAP_FAILED);
  Shared& shared = *new (mapping) Shared;
  return settings.transport == "memory" ? run_memory(settings, shared)
                                        : run_sockets(settings, shared);
}
