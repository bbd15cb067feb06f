#include "core/engine/engine.h"

#include "core/shard/shard_impl.h"

namespace starling {

namespace {

// Returns the options of one shard. Its table holds an equal share of the members plus slack,
// because hashing distributes them unevenly.
EngineOptions shard_options(const EngineOptions& options) {
  EngineOptions shard = effective_options(options);
  if (options.shards == 1) return shard;
  // The default must derive from the node's members_max, not from the shard's share.
  shard.capacity.coordinates_max = options.coordinates_max();
  const std::uint32_t share = options.capacity.members_max / options.shards;
  const std::uint32_t slack = share / 8 + 1024;
  shard.capacity.members_max = std::min(options.capacity.members_max, share + slack);
  // Node-wide limits are divided among the shards.
  const std::uint64_t gossip = options.swim.gossip_bytes_per_second_max;
  shard.swim.gossip_bytes_per_second_max = (gossip + options.shards - 1) / options.shards;
  return shard;
}

}  // namespace

std::size_t Engine::footprint(const EngineOptions& options) {
  const EngineOptions shard = shard_options(options);
  const std::size_t one = round_up(ShardImpl::footprint(shard), cache_line_bytes) +
                          ring_footprint(options.capacity.event_ring_bytes) +
                          ring_footprint(options.capacity.log_ring_bytes) +
                          2 * ring_footprint(options.capacity.command_ring_bytes);
  std::size_t shared = LogReader::footprint();
  if (options.shards > 1) {
    shared += NodeView::footprint(options.shards, options.capacity.hosted_max) +
              SerfEndpoints::footprint(options.capacity.members_max) +
              KnownAlives::footprint(options.capacity.members_max) +
              shard_queues_footprint(options.shards, options.capacity.shard_queue_bytes);
  }
  // Slack for aligning a block that does not start on a cache line. The arena's small allocations
  // are at the end, and touch the fewest pages if that is a page boundary.
  return round_up(options.shards * one + shared + 4 * cache_line_bytes, small_page_bytes);
}

std::uint32_t Engine::member_index_limit(const EngineOptions& options) {
  return options.shards * shard_options(options).capacity.members_max;
}

std::expected<Engine, std::string> Engine::create(const EngineOptions& options, MutableBytes memory,
                                                  Instant start, Workspace* workspace) {
  if (std::optional<std::string> error = validate(options)) {
    return std::unexpected(*std::move(error));
  }
  const std::size_t need = footprint(options);
  if (memory.size() < need) {
    return std::unexpected("engine requires " + std::to_string(need) + " bytes of memory, given " +
                           std::to_string(memory.size()));
  }
  Arena arena(memory);
  const EngineOptions shard_option = shard_options(options);
  Engine engine;
  engine.has_wall_clock_ = options.environment.wall_us != nullptr;
  engine.member_index_limit_ = member_index_limit(options);
  std::vector<ShardQueues> shard_queues(1);
  if (options.shards > 1) {
    engine.view_ = std::make_unique<NodeView>(arena, options.shards, options.capacity.hosted_max);
    engine.view_->known.emplace(arena, options.capacity.members_max, known_alives_key(options));
    engine.view_->serf_endpoints.emplace(arena, options.capacity.members_max);
    shard_queues = make_shard_queues(arena, options.shards, options.capacity.shard_queue_bytes);
  }
  std::vector<RingReader> event_readers, log_readers;
  for (std::uint32_t shard = 0; shard < options.shards; ++shard) {
    auto [event_writer, event_reader] = make_ring(arena, options.capacity.event_ring_bytes);
    auto [command_writer, command_reader] = make_ring(arena, options.capacity.command_ring_bytes);
    auto [user_event_writer, user_event_reader] =
        make_ring(arena, options.capacity.command_ring_bytes);
    auto [log_writer, log_reader] = make_ring(arena, options.capacity.log_ring_bytes);
    ShardPlacement placement{.id = ShardId{static_cast<std::uint8_t>(shard)},
                             .shards = options.shards,
                             .view = engine.view_.get(),
                             .queues = std::move(shard_queues[shard]),
                             .workspace = workspace};
    engine.impls_.push_back(
        std::make_unique<ShardImpl>(arena, shard_option, start,
                                    ShardRings{.events = EventWriter(std::move(event_writer)),
                                               .logs = std::move(log_writer),
                                               .commands = std::move(command_reader),
                                               .user_events = std::move(user_event_reader)},
                                    std::move(placement)));
    engine.shards_.emplace_back(*engine.impls_.back());
    event_readers.push_back(std::move(event_reader));
    log_readers.push_back(std::move(log_reader));
    // Only shard 0 receives commands; the other command rings stay empty.
    if (shard == 0) {
      engine.commands_ =
          std::make_unique<CommandWriter>(std::move(command_writer), std::move(user_event_writer));
    }
  }
  engine.events_ = std::make_unique<EventReader>(std::move(event_readers),
                                                 LogReader(arena, std::move(log_readers)));
  return engine;
}

void Engine::set_consumer_lag(bool lags) {
  // Pairs with the load in note_consumed().
  impls_.front()->view().logs.consumer_lags.store(lags, std::memory_order_relaxed);
}

void Engine::pause_peer_logs(bool paused) {
  // Pairs with the load in deliver_log().
  impls_.front()->view().logs.peers_paused.store(paused, std::memory_order_relaxed);
}

ClusterTime Engine::cluster_time(Instant now, std::uint64_t wall_us) const {
  return has_wall_clock_ ? impls_.front()->view().clock.read(now, wall_us) : ClusterTime{wall_us};
}

std::uint32_t Engine::run() const {
  // Pairs with the store in replace_reverted_run().
  return impls_.front()->view().logs.run.load(std::memory_order_relaxed);
}

const EngineOptions& Engine::options() const {
  return impls_.front()->options();
}

std::uint64_t Engine::log_events(bool fleet) const {
  // Pairs with the store in close_packet().
  return impls_.front()->view().logs.own_events[fleet].load(std::memory_order_relaxed);
}

Instant Engine::joined_at() const {
  // Pairs with the store in SenderLogs::on_join().
  return Instant(Duration(impls_.front()->view().logs.joined_at.load(std::memory_order_relaxed)));
}

Engine::~Engine() = default;
Engine::Engine(Engine&&) noexcept = default;
Engine& Engine::operator=(Engine&&) noexcept = default;

}  // namespace starling
