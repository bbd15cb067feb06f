#include "tools/swarm/engine_plan.h"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/rng.h"
#include "core/engine/engine.h"
#include "io/environment.h"
#include "tools/swarm/event_tally.h"

namespace starling::agent::swarm {
namespace {

// Spare capacity for hosted members and for table rows.
constexpr std::uint32_t slack = 64;

// Measured with 16 engines and 10^4 and 10^5 members: the cost per row, rounded up, and the
// resident memory of an empty engine.
constexpr std::uint64_t bytes_per_row = 260;
constexpr std::uint64_t bytes_per_engine = 12u << 20;
constexpr std::uint64_t bytes_per_hosted_member = 320;

// Returns the size of the gossip queue: small, but enough for the largest step. Bootstrap queues an
// update for every member, although push/pull has already delivered them. A small queue drops most
// of these redundant updates.
std::size_t queue_bytes(const SwarmOptions& options) {
  constexpr std::size_t bytes_per_update = 128;
  constexpr std::size_t updates_min = 1'024;
  constexpr std::size_t updates_max = 65'536;
  std::size_t updates = updates_min;
  for (const ScenarioStep& step : options.steps)
    updates = std::max<std::size_t>(updates, step.count);
  return std::min(updates, updates_max) * bytes_per_update;
}

}  // namespace

EngineOptions engine_options(const SwarmOptions& options, const SwimOptions& swim,
                             const SerfOptions& serf, std::uint32_t index) {
  const Population population(options.members, options.engines);
  EngineOptions engine;
  engine.name = MemberName(population.first_of(index)).text();
  engine.advertise = engine_endpoint(index);
  engine.meta = no_tags;
  // Each engine needs its own seed.
  engine.seed = options.seed * 1'000'003 + index + 1;
  Rng(engine.seed ^ 0x656e'7472'6f70'7900).fill(engine.entropy);
  engine.environment = io::system_environment();
  engine.compress = options.compress;
  engine.traces = EventTally::traces;
  engine.swim = swim;
  engine.serf = serf;
  if (options.encrypt) {
    // The key need not be secret here, only identical in all engines.
    std::array<std::byte, 32> key;
    Rng(options.seed).fill(key);
    if (const auto made = AesKey::from(key)) (void)engine.keyring.add(*made);
  }
  CapacityOptions& capacity = engine.capacity;
  capacity.members_max = options.members + slack;
  capacity.hosted_max = population.first_of(index + 1) - population.first_of(index) + slack;
  // Enough for the bootstrap exchanges and some TCP fallback pings.
  capacity.streams_max = 16;
  capacity.streams_per_source_max = 16;  // all engines connect from one machine
  // The few engines are spread unevenly over the hash ring, so one engine can be the observer of
  // half of all members.
  capacity.heartbeat_targets_max =
      std::min(options.members + slack, CapacityOptions::heartbeat_targets_upper);
  capacity.queue_slab_bytes = queue_bytes(options);
  capacity.event_slab_bytes = 1u << 20;
  capacity.event_ring_bytes = 1u << 20;
  capacity.command_ring_bytes = 64u << 10;
  // Each engine has one log, and a step's events are small.
  capacity.log_store_bytes = 4u << 20;
  capacity.log_ring_bytes = 256u << 10;
  capacity.logs_max = 2 * options.engines + slack;
  return engine;
}

io::TransportOptions transport_options(const SwarmOptions& options, const EngineOptions& engine) {
  io::TransportOptions transport;
  transport.bind = engine.advertise;
  transport.choice = options.transport == SwarmTransport::uring ? io::TransportChoice::uring
                                                                : io::TransportChoice::sockets;
  transport.tx_buffer_bytes = engine.tx_buffer_bytes();
  // All peers use the same buffer size.
  transport.datagram_bytes_max = transport.tx_buffer_bytes;
  transport.send_slots = 256;
  transport.streams_max = engine.capacity.streams_max;
  transport.long_lived_max = engine.capacity.streams_max;
  return transport;
}

std::uint64_t memory_needed(const SwarmOptions& options) {
  const std::uint64_t rows = std::uint64_t{options.members} * options.engines;
  return rows * bytes_per_row + std::uint64_t{options.engines} * bytes_per_engine +
         std::uint64_t{options.members} * bytes_per_hosted_member;
}

std::optional<std::string> validate_memory(const SwarmOptions& options, std::uint64_t available) {
  const bool given = options.memory_bytes_max > 0;
  if (!given && available == 0) return std::nullopt;
  const std::uint64_t limit = given ? options.memory_bytes_max : available / 10 * 9;
  const std::uint64_t needed = memory_needed(options);
  if (needed <= limit) return std::nullopt;
  const auto gib = [](std::uint64_t bytes) { return static_cast<double>(bytes) / (1u << 30); };
  return fmt::format(
      "{} members on {} engines need about {:.1f} GiB ({} bytes per member per engine), but {} "
      "{:.1f} GiB; use fewer engines",
      options.members, options.engines, gib(needed), bytes_per_row,
      given ? "-limit-memory allows" : "90 % of free memory is", gib(limit));
}

}  // namespace starling::agent::swarm
