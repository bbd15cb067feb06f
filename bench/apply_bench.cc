// Measures how fast a node applies gossip to a table of a million members, with one shard and with
// two shards on separate threads. Each packet holds 20 alive messages about known or new members.
//
//   apply_bench [--members N] [--new-members N] [--rounds N]
//
// Each shard receives an equal share of the packets, as it would from the kernel. It forwards
// alives that belong to the other shard as shard messages, and a phase ends when those have been
// applied too. A third thread drains the events. Rates are reported per second of the busiest
// shard's CPU time (`per_core_second`), which other load does not affect, and per second of
// wall-clock time. Prints one JSON object with the medians over the rounds and the ratio of two
// shards to one.
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <thread>
#include <vector>

#include "bench/samples.h"
#include "core/engine/engine.h"
#include "io/clock.h"
#include "io/mapped_memory.h"
#include "wire/base/check.h"

namespace starling::bench {

namespace {

using namespace std::chrono_literals;
using io::MonotonicClock;

constexpr std::uint32_t alives_per_packet = 20;
// Below the overload threshold. Half of the alives in this many packets also fit into the shard
// messages that the other shard handles per poll.
constexpr std::size_t packets_per_poll = 50;
// Limits how far one shard runs ahead, so that no shard messages are dropped while the other is
// descheduled.
constexpr std::uint64_t polls_ahead_max = 4;
const Endpoint sender{IpAddress::v4(10, 0, 0, 1), 7946};

struct ApplyOptions {
  std::uint32_t members = 1'000'000;
  std::uint32_t new_members = 200'000;
  int rounds = 3;
};

double thread_seconds() {
  timespec now{};
  CHECK(::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now) == 0);
  return static_cast<double>(now.tv_sec) + 1e-9 * static_cast<double>(now.tv_nsec);
}

double median(std::vector<double> values) {
  std::ranges::sort(values);
  return values.empty() ? 0 : values[values.size() / 2];
}

// Returns packets that name each of the members first..first+count-1 once, in random order.
std::vector<ByteVector> packets_about(std::uint32_t first, std::uint32_t count) {
  std::vector<std::uint32_t> numbers = shuffled(count);
  for (std::uint32_t& number : numbers) number += first;
  std::vector<ByteVector> packets;
  for (std::size_t at = 0; at < numbers.size(); at += alives_per_packet) {
    const std::size_t some = std::min<std::size_t>(alives_per_packet, numbers.size() - at);
    packets.push_back(compound_of_alives(std::span(numbers).subspan(at, some), 1));
  }
  return packets;
}

struct Rates {
  double core = 0, clock = 0;  // alives per second of CPU time and of wall-clock time
};

class ShardedBench {
 public:
  ShardedBench(std::uint32_t shards, const ApplyOptions& settings)
      : options_(options_of(shards, settings)) {
    auto memory = io::MappedMemory::map({.bytes = Engine::footprint(options_), .huge_pages = true});
    CHECK(memory.has_value());
    memory_ = std::move(*memory);
    auto engine = Engine::create(options_, memory_.bytes(), now_);
    CHECK(engine.has_value());
    engine_.emplace(std::move(*engine));
    drainer_ = std::thread([this] {
      while (!stop_.load(std::memory_order_relaxed)) {
        if (engine_->events().drain(100'000, [](const Event&) {}) == 0) ::usleep(500);
      }
    });
  }
  ~ShardedBench() {
    if (drainer_.joinable()) end();
  }

  Rates receive(std::span<const ByteVector> packets) {
    const std::uint32_t shards = options_.shards;
    std::vector<std::atomic<std::uint64_t>> polls(shards), finished(shards);
    std::vector<double> busy(shards);
    std::vector<std::thread> threads;
    const Instant began = MonotonicClock::now();
    for (std::uint32_t i = 0; i < shards; ++i) {
      threads.emplace_back([&, i] {
        const std::size_t share = packets.size() / shards;
        busy[i] = run_shard_phase(i, packets.subspan(i * share, share), polls, finished);
      });
    }
    for (std::thread& thread : threads) thread.join();
    const double clock = std::chrono::duration<double>(MonotonicClock::now() - began).count();
    const auto alives = static_cast<double>(packets.size() * alives_per_packet);
    return {.core = alives / *std::ranges::max_element(busy), .clock = alives / clock};
  }

  // Checks that no shard message was dropped and that the table holds `members` rows. The engine is
  // unusable afterwards.
  void end_with(std::uint64_t members) {
    end();
    CHECK(engine_->commands().send({1, commands::Stats{}}));
    std::optional<Stats> stats;
    TxBuffers tx_buffers(options_);
    for (int attempt = 0; attempt < 1'000 && !stats; ++attempt) {
      now_ += 1us;
      for (Shard& shard : engine_->shards()) shard.poll(now_, {}, tx_buffers.packets);
      engine_->events().drain(100'000, [&](const Event& event) {
        if (const auto* answer = event.as<events::Stats>()) stats = answer->stats;
      });
    }
    CHECK(stats.has_value());
    CHECK(stats->counters.shard_messages_dropped == 0);
    CHECK(stats->nodes == members);
  }

 private:
  struct TxBuffers {
    explicit TxBuffers(const EngineOptions& options)
        : packets(2 * Shard::tx_buffers_preferred),
          buffers(packets.size() * options.tx_buffer_bytes()) {
      const std::size_t space = options.tx_buffer_bytes();
      for (std::size_t i = 0; i < packets.size(); ++i) {
        packets[i].buffer = MutableBytes(buffers).subspan(i * space, space);
      }
    }
    std::vector<TxPacket> packets;
    std::vector<std::byte> buffers;
  };

  static EngineOptions options_of(std::uint32_t shards, const ApplyOptions& settings) {
    EngineOptions options;
    options.name = "bench";
    options.advertise = {IpAddress::v4(127, 0, 0, 1), 7946};
    options.seed = 1;
    options.shards = shards;
    options.compress = false;
    options.traces = 0;
    options.swim.probe_interval = Duration::zero();
    options.swim.gossip_interval = Duration::zero();
    options.swim.push_pull_interval = Duration::zero();
    CapacityOptions& capacity = options.capacity;
    capacity.members_max = settings.members + settings.new_members + 1;
    capacity.streams_max = 4;
    capacity.stream_frame_bytes_max = 1u << 20;
    capacity.queue_slab_bytes = 64u << 20;
    // Small enough that each shard has wrapped its ring before the new members arrive. A
    // long-running node takes no page faults there.
    capacity.event_ring_bytes = 1u << 24;
    capacity.shard_queue_bytes = 1u << 22;
    return options;
  }

  // Polls one shard until all shards have consumed their packets and no shard messages remain.
  // Returns the CPU seconds spent in poll().
  double run_shard_phase(std::uint32_t me, std::span<const ByteVector> packets,
                         std::vector<std::atomic<std::uint64_t>>& polls,
                         std::vector<std::atomic<std::uint64_t>>& finished) {
    Shard& shard = engine_->shards()[me];
    TxBuffers tx_buffers(options_);
    std::vector<RxPacket> rx;
    double busy = 0;
    Instant now = now_ + 1s;
    const auto poll = [&] {
      now += 1us;
      const double began = thread_seconds();
      const PollResult result = shard.poll(now, rx, tx_buffers.packets);
      busy += thread_seconds() - began;
      CHECK(result.rx_consumed == rx.size());
    };
    const auto slowest_shard_polls = [&] {
      std::uint64_t slowest = UINT64_MAX;
      for (std::size_t i = 0; i < polls.size(); ++i) {
        if (finished[i].load(std::memory_order_acquire) == 0) {
          slowest = std::min(slowest, polls[i].load(std::memory_order_acquire));
        }
      }
      return slowest;
    };
    for (std::size_t at = 0; at < packets.size(); at += packets_per_poll) {
      while (polls[me].load(std::memory_order_relaxed) > slowest_shard_polls() + polls_ahead_max) {
        std::this_thread::yield();
      }
      rx.clear();
      for (const ByteVector& packet :
           packets.subspan(at, std::min(packets_per_poll, packets.size() - at))) {
        rx.push_back({.from = sender, .bytes = packet, .user_data = 0});
      }
      poll();
      polls[me].fetch_add(1, std::memory_order_release);
    }
    rx.clear();
    finished[me].store(1, std::memory_order_release);
    // Other shards can send shard messages to this one until they have finished too.
    for (;;) {
      const bool all = std::ranges::all_of(
          finished, [](const auto& of) { return of.load(std::memory_order_acquire) != 0; });
      if (shard.has_shard_messages()) {
        poll();
      } else if (all) {
        return busy;
      } else {
        std::this_thread::yield();
      }
    }
  }

  void end() {
    stop_.store(true);
    drainer_.join();
    now_ += 1h;
  }

  EngineOptions options_;
  Instant now_{1s};
  io::MappedMemory memory_;
  std::optional<Engine> engine_;
  std::atomic<bool> stop_{false};
  std::thread drainer_;
};

int run(const ApplyOptions& settings) {
  const std::vector<ByteVector> known = packets_about(0, settings.members);
  const std::vector<ByteVector> new_members = packets_about(settings.members, settings.new_members);
  struct Measurements {
    std::vector<double> known_core, known_clock, new_core, new_clock;
  };
  std::array<Measurements, 2> measurements;
  std::vector<double> ratio_known, ratio_new;
  for (int round = 0; round < settings.rounds; ++round) {
    for (const std::uint32_t shards : {1u, 2u}) {
      ShardedBench node(shards, settings);
      node.receive(known);
      const Rates of_known = node.receive(known);
      const Rates of_new = node.receive(new_members);
      node.end_with(1 + settings.members + settings.new_members);
      Measurements& of = measurements[shards - 1];
      of.known_core.push_back(of_known.core);
      of.known_clock.push_back(of_known.clock);
      of.new_core.push_back(of_new.core);
      of.new_clock.push_back(of_new.clock);
    }
    ratio_known.push_back(measurements[1].known_core.back() / measurements[0].known_core.back());
    ratio_new.push_back(measurements[1].new_core.back() / measurements[0].new_core.back());
  }
  std::printf("{\"members\": %u, \"new_members\": %u, \"rounds\": %d", settings.members,
              settings.new_members, settings.rounds);
  for (std::size_t i = 0; i < measurements.size(); ++i) {
    const Measurements& of = measurements[i];
    std::printf(
        ",\n \"shards_%zu\": {\"known_per_core_second\": %.0f, \"known_per_wall_second\": %.0f, "
        "\"new_per_core_second\": %.0f, \"new_per_wall_second\": %.0f}",
        i + 1, median(of.known_core), median(of.known_clock), median(of.new_core),
        median(of.new_clock));
  }
  std::printf(",\n \"ratio_known\": %.2f, \"ratio_new\": %.2f}\n", median(ratio_known),
              median(ratio_new));
  return 0;
}

}  // namespace

}  // namespace starling::bench

int main(int argc, char** argv) {
  starling::bench::ApplyOptions settings;
  // Round down so that each shard receives whole packets.
  const auto number = [](const char* text) {
    const auto requested = static_cast<std::uint32_t>(std::max(1L, std::strtol(text, nullptr, 10)));
    return std::max(40u, requested / 40 * 40);
  };
  for (int i = 1; i + 1 < argc; i += 2) {
    const std::string_view flag = argv[i];
    if (flag == "--members") settings.members = number(argv[i + 1]);
    if (flag == "--new-members") settings.new_members = number(argv[i + 1]);
    if (flag == "--rounds") settings.rounds = std::max(1, std::atoi(argv[i + 1]));
  }
  return starling::bench::run(settings);
}
