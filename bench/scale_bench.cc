// Benchmarks the operations whose cost grows with the table, at 10,000 to a million members.
//
//   meson configure build -Dbench=true; ninja -C build bench/scale_bench; build/bench/scale_bench
//
// Works directly on a ShardState in untouched memory and drains the event ring as an application
// would. Members have 16-byte names and one of eight 32-byte tag sets. Counters:
//   B_per_member  resident memory of the whole node (/proc/self/statm) divided by the members,
//                 including the fixed parts such as the event ring and the broadcast queue
//   longest_us    the longest single step of the operation, during which the shard is blocked
#include <unistd.h>

#include <fstream>
#include <memory>

#include "bench/counters.h"
#include "bench/samples.h"
#include "core/api/event_reader.h"
#include "core/engine/memory_budget.h"
#include "core/gossip/gossip.h"
#include "core/membership/membership.h"
#include "core/node/shard_state.h"
#include "core/shard/components.h"
#include "core/swim/versions.h"
#include "io/mapped_memory.h"
#include "wire/base/check.h"

namespace starling::bench {
namespace {

using namespace std::chrono_literals;

std::size_t resident_bytes() {
  std::ifstream statm("/proc/self/statm");
  std::size_t pages_all = 0, pages_resident = 0;
  statm >> pages_all >> pages_resident;
  return pages_resident * static_cast<std::size_t>(sysconf(_SC_PAGESIZE));
}

double microseconds(std::int64_t began) {
  return static_cast<double>(cpu_nanoseconds() - began) / 1000;
}

// A member whose name, address and tags are derived from its number.
class Member {
 public:
  explicit Member(std::uint32_t number) {
    for (std::uint32_t at = 16, rest = number; at > 7; rest /= 10) {
      name_[--at] = static_cast<char>('0' + rest % 10);
    }
    tags_.back() = static_cast<char>('0' + number % 8);
    for (std::size_t i = 0; i < 3; ++i) {
      address_[i + 1] = static_cast<std::byte>(number >> (8 * (2 - i)));
    }
    address_[0] = std::byte{10};
  }
  std::string_view name() const { return {name_.data(), name_.size()}; }
  Alive alive(std::uint32_t incarnation) const {
    return {.incarnation = Incarnation{incarnation},
            .node = name(),
            .address = address_,
            .port = 7946,
            .meta = as_bytes({tags_.data(), tags_.size()}),
            .versions = versions_};
  }

 private:
  std::array<char, 16> name_{'m', 'e', 'm', 'b', 'e', 'r', '-'};
  std::array<char, 32> tags_{'r', 'o', 'l', 'e', '=', 'w', 'e', 'b', ',', 'z', 'o', 'n', 'e', '='};
  std::array<std::byte, 4> address_;
  VersionNumbers versions_ = write_versions(Versions{});
};

class World {
 public:
  explicit World(std::uint32_t members_max) : options_(options_for(members_max)) {
    resident_before_ = resident_bytes();
    const std::size_t ring = ring_footprint(options_.capacity.event_ring_bytes);
    const std::uint32_t timers = Components::timer_count(options_);
    auto memory = io::MappedMemory::map({.bytes = ShardState::footprint(options_, timers) +
                                                  Components::footprint(options_) +
                                                  ring_footprint(4096) + ring + 4096});
    CHECK(memory.has_value());
    memory_ = std::move(*memory);
    arena_.emplace(memory_.bytes());
    auto [writer, reader] = make_ring(*arena_, options_.capacity.event_ring_bytes);
    reader_ = std::make_unique<EventReader>(std::move(reader));
    node_ = std::make_unique<ShardState>(*arena_, options_, now, EventWriter(std::move(writer)),
                                         ShardPlacement{}, timers);
    components_ = std::make_unique<Components>(*arena_, *node_, options_, now,
                                               make_ring(*arena_, 4096).first);
    node_->log_listener = nullptr;  // the broadcast tree is not measured here
    buffers_.resize(tx_buffers_.size() * options_.tx_buffer_bytes());
    for (std::size_t i = 0; i < tx_buffers_.size(); ++i) {
      tx_buffers_[i].buffer = MutableBytes(buffers_).subspan(i * options_.tx_buffer_bytes(),
                                                             options_.tx_buffer_bytes());
    }
    CHECK(host(*components_->membership, now, {options_.name, options_.advertise, {}}) ==
          HostError::none);
  }
  Components& components() { return *components_; }
  ShardState* operator->() { return node_.get(); }

  // Simulates the start of a poll: tx buffers are available and the event ring has been drained.
  void begin_poll() {
    node_->out.lend(tx_buffers_);
    while (reader_->drain(100'000, [](const Event&) {}) > 0) {
    }
    node_->report.flush(now, node_->members, node_->serf, [](Slot) {});
  }
  void fill(std::uint32_t members) {
    for (std::uint32_t i = 0; i < members; ++i) {
      if (i % 1024 == 0) begin_poll();
      apply_alive(*components_->membership, now, Member(i).alive(1), {});
    }
    begin_poll();
    CHECK(node_->nodes() == members + 1);
  }
  void kill(std::uint32_t members) {
    for (std::uint32_t i = 0; i < members; ++i) {
      if (i % 1024 == 0) begin_poll();
      apply_dead(
          *components_->membership, now,
          {.incarnation = Incarnation{1}, .node = Member(i).name(), .from = "another-member"}, 0);
    }
    begin_poll();
  }
  std::size_t resident() const { return resident_bytes() - resident_before_; }
  std::size_t budget_member_bytes() const { return budget_of(options_).member_bytes(); }

  Instant now{1s};

 private:
  static EngineOptions options_for(std::uint32_t members_max) {
    EngineOptions options;
    options.name = "bench";
    options.advertise = {IpAddress::v4(127, 0, 0, 1), 7946};
    options.seed = 1;
    options.compress = false;
    options.capacity.members_max = members_max;
    options.capacity.streams_max = 4;
    options.capacity.stream_frame_bytes_max = 1u << 20;
    return options;
  }

  EngineOptions options_;
  std::size_t resident_before_ = 0;
  io::MappedMemory memory_;
  std::optional<Arena> arena_;
  std::unique_ptr<EventReader> reader_;
  std::unique_ptr<ShardState> node_;
  std::unique_ptr<Components> components_;
  std::vector<std::byte> buffers_;
  std::array<TxPacket, 128> tx_buffers_;
};

std::uint32_t members_of(const benchmark::State& state) {
  return static_cast<std::uint32_t>(state.range(0));
}

void start(benchmark::State& state) {
  for (auto _ : state) {
    World world(members_of(state) + 1);
    state.counters["resident_MB"] = static_cast<double>(world.resident()) / 1e6;
  }
}

void insert(benchmark::State& state) {
  PartMeter meter(state, members_of(state));
  for (auto _ : state) {
    World world(members_of(state) + 1);
    meter.begin();
    world.fill(members_of(state));
    meter.end();
    state.counters["resident_MB"] = static_cast<double>(world.resident()) / 1e6;
    state.counters["B_per_member"] =
        static_cast<double>(world.resident()) / static_cast<double>(members_of(state));
    state.counters["B_budget"] = static_cast<double>(world.budget_member_bytes());
  }
}

void counting(benchmark::State& state) {
  World world(members_of(state) + 1);
  world.fill(members_of(state));
  for (auto _ : state) benchmark::DoNotOptimize(world->serf.counts());
}

// Scans the 4096 buckets one at a time, as building a digest would.
void bucket_scan(benchmark::State& state) {
  World world(members_of(state) + 1);
  world.fill(members_of(state));
  double longest = 0;
  PartMeter meter(state, members_of(state) + 1);
  for (auto _ : state) {
    std::uint32_t seen = 0;
    std::uint64_t sum = 0;
    meter.begin();
    for (std::size_t bucket = 0; bucket < bucket_count; ++bucket) {
      const std::int64_t began = cpu_nanoseconds();
      world->members.for_each_in_buckets(
          Bucket{static_cast<std::uint16_t>(bucket)}, 1, [&](Slot slot) {
            ++seen;
            sum +=
                to_number(world->members.hash(slot)) + to_number(world->members.incarnation(slot));
          });
      longest = std::max(longest, microseconds(began));
    }
    meter.end();
    benchmark::DoNotOptimize(sum);
    CHECK(seen == members_of(state) + 1);
  }
  state.counters["longest_us"] = longest;
}

void erase(benchmark::State& state) {
  PartMeter meter(state, members_of(state));
  for (auto _ : state) {
    World world(members_of(state) + 1);
    world.fill(members_of(state));
    const std::uint32_t end = to_number(world->members.slots_end());
    meter.begin();
    for (std::uint32_t slot = 1; slot < end; ++slot) world->members.erase(Slot{slot});
    meter.end();
    CHECK(world->members.size() == 1);
  }
}

void probe_ticks(benchmark::State& state) {
  World world(members_of(state) + 1);
  world.fill(members_of(state));
  double longest = 0;
  for (auto _ : state) {
    const std::int64_t began = cpu_nanoseconds();
    const auto next = world->peers.next(
        world->rng, [](Slot) { return false; },
        [&] { reap_nodes(*world.components().membership, world.now); });
    longest = std::max(longest, microseconds(began));
    benchmark::DoNotOptimize(next);
  }
  state.counters["longest_us"] = longest;
}

// Reaps a table whose members are all dead and expired in both layers. This empties the node list,
// Serf's lists and the rows.
void reap_all(benchmark::State& state) {
  double longest_node_list = 0, longest_serf = 0;
  PartMeter meter(state, members_of(state));
  for (auto _ : state) {
    World world(members_of(state) + 1);
    world.fill(members_of(state));
    world.kill(members_of(state));
    world.now += 48h;
    meter.begin();
    reap_nodes(*world.components().membership, world.now);
    while (world->nodes() > 1) {
      world.begin_poll();
      const std::int64_t began = cpu_nanoseconds();
      reap_more_nodes(*world.components().membership, world.now);
      longest_node_list = std::max(longest_node_list, microseconds(began));
      if (!world->peers.sweeping()) world->peers.start_sweep();
    }
    while (world->serf.counts().total > 1) {
      world.begin_poll();
      const std::int64_t began = cpu_nanoseconds();
      reap_tick(*world.components().membership, world.now);
      longest_serf = std::max(longest_serf, microseconds(began));
    }
    meter.end();
    world.begin_poll();
    CHECK(world->members.size() == 1);
  }
  state.counters["longest_us"] = std::max(longest_node_list, longest_serf);
}

// Applies 1,000 updates/s for a minute of virtual time. Reports the queue length every 10 s.
void churn(benchmark::State& state) {
  for (auto _ : state) {
    World world(members_of(state) + 1);
    world.fill(members_of(state));
    // Start with an empty queue, without the broadcasts left by fill().
    world->broadcasts.prune(0);
    Rng rng(5);
    double longest = 0;
    std::uint32_t deepest = 0, incarnation = 2;
    GossipState& gossip = *world.components().gossip;
    const TimerLayout& timers = world.components().timers;
    const std::uint64_t bytes_before = world->counters.bytes_out;
    const std::uint64_t dropped_before = world->broadcasts.dropped();
    for (int ms = 0; ms < 60'000; ++ms) {
      world.now += 1ms;
      world.begin_poll();
      apply_alive(*world.components().membership, world.now,
                  Member(rng.below(members_of(state))).alive(incarnation++), {});
      const std::int64_t began = cpu_nanoseconds();
      world->wheel.advance(world.now, [&](TimerId id) {
        if (id >= TimerId{timers.gossip} && id < TimerId{timers.membership}) {
          on_timer(gossip, world.now, id);
        }
        return true;
      });
      arm_gossip(gossip, world.now);
      longest = std::max(longest, microseconds(began));
      deepest = std::max(deepest, world->broadcasts.size());
      if (ms % 10'000 == 9'999) {
        state.counters["queued_at_" + std::to_string((ms + 1) / 1000) + "s"] =
            world->broadcasts.size();
      }
    }
    state.counters["queued_max"] = deepest;
    state.counters["dropped"] = static_cast<double>(world->broadcasts.dropped() - dropped_before);
    state.counters["MB_per_s"] =
        static_cast<double>(world->counters.bytes_out - bytes_before) / 60e6;
    state.counters["longest_us"] = longest;
  }
}

void sized(const char* what, void (*function)(benchmark::State&), int iterations, bool manual) {
  for (const std::int64_t members : {10'000, 100'000, 1'000'000}) {
    const std::string name = std::string("scale_") + what;
    auto* benchmark = benchmark::RegisterBenchmark(name.c_str(), function)->Arg(members);
    if (manual) benchmark->UseManualTime();
    if (iterations > 0) benchmark->Iterations(iterations);
    benchmark->Unit(benchmark::kMicrosecond);
  }
}

const bool registered = [] {
  sized("start", start, 3, false);
  sized("insert", insert, 1, true);
  sized("counting", counting, 0, false);
  sized("bucket_scan", bucket_scan, 3, true);
  sized("erase", erase, 1, true);
  sized("probe_ticks", probe_ticks, 2'000'000, false);
  sized("reap_all", reap_all, 1, true);
  sized("churn_1000_per_second", churn, 1, false);
  return true;
}();

}  // namespace
}  // namespace starling::bench
