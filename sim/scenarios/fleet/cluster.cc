#include "sim/scenarios/fleet/cluster.h"

#include <malloc.h>

#include <algorithm>
#include <utility>

#include "node/member/services/outbox.h"

namespace starling::sim {

namespace {

using namespace std::chrono_literals;

constexpr std::string_view fleet_event_name = "deploy";

// A ring eventually touches all of its pages, and each 2 MiB of address space in use takes a page
// table. Both are therefore sized to the cluster.
void fit_capacity(std::size_t members, bool default_logs, CapacityOptions& capacity) {
  capacity.members_max = static_cast<std::uint32_t>(members);
  capacity.heartbeat_targets_max = 64;
  capacity.coordinates_max = 8;
  capacity.event_slab_bytes = 64u << 10;
  capacity.event_ring_bytes = 16u << 10;
  capacity.stream_frame_bytes_max = (64u << 10) + 512 * members;
  capacity.open_queries_max = 8;
  capacity.answerable_queries_max = 16;
  const CapacityOptions defaults;
  capacity.logs_max = default_logs ? defaults.logs_max : 64;
  capacity.log_store_bytes = default_logs ? defaults.log_store_bytes : 256u << 10;
  capacity.log_ring_bytes = default_logs ? defaults.log_ring_bytes : 16u << 10;
}

// The first agent of a cell is its own `contact`.
NodeSetup setup_of(const FleetLayout& layout, std::size_t agent, std::size_t contact) {
  NodeSetup setup{.options = {.node_name = layout.name_of(agent),
                              .tags = layout.tags_of(agent),
                              .zone = layout.zone_name(agent),
                              .retry_interval = 1s,
                              .disable_auto_rejoin = true},
                  .backbone = node_id(layout.agents() + agent),
                  .kv = layout.kv};
  if (contact != agent) setup.options.retry_join = {name_of(node_id(contact))};
  if (layout.flat()) return setup;
  setup.cell = {.cell = FleetLayout::cell_name(layout.cell_of(agent)),
                .directory = layout.is_directory(agent)};
  if (layout.is_subscriber(agent)) setup.cell->subscriptions.emplace_back(FleetLayout::service_tag);
  return setup;
}

std::size_t heap_bytes_in_use() {
  const struct mallinfo2 heap = mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

}  // namespace

WorldOptions fleet_world(const FleetLayout& layout, std::uint64_t seed, std::size_t cell_members) {
  WorldOptions options;
  options.seed = seed;
  options.nodes = 2 * layout.agents();
  options.encrypted = true;
  options.checked = false;
  options.short_polls = 0;
  options.compress = layout.compress;
  options.latency.sampler = [](NodeId, NodeId, Random& source) {
    return source.between(Duration(900us), Duration(1100us));
  };
  options.adjust_engine = [=](NodeId node, EngineOptions& engine) {
    // The backbone also keeps rows for former bridges.
    const std::size_t members = index_of(node) < layout.agents()
                                    ? layout.size_of(layout.cell_of(index_of(node)))
                                    : std::min(layout.agents(), 8 * layout.cells + 64);
    fit_capacity(std::max(members, cell_members) + 16,
                 layout.default_logs && index_of(node) < layout.agents(), engine.capacity);
  };
  return options;
}

void send_fleet_event(member::Member& cell, std::string_view name, std::string_view payload) {
  std::make_shared<member::Outbox>(cell.context(), nullptr)
      ->send({.name = name, .payload = as_bytes(payload)});
  cell.commands().flush();
}

struct FleetCluster::Agent {
  Agent(World& world, NodeId id, NodeSetup setup) : host(world, id, std::move(setup)) {}
  MemberHost& cell() { return host; }
  fleet::Topology& topology() { return host.cell->fleet.topology; }
  fleet::View& view() { return host.cell->fleet.view; }

  NodeHost host;
  member::CallbackHandle remote_changes;
};

FleetCluster::FleetCluster(const FleetLayout& layout, std::uint64_t seed)
    : layout_(layout),
      world_(fleet_world(layout, seed)),
      meter_(world_, [this](NodeId node) { return zone_of_node(node); }),
      checker_(layout),
      agents_(layout.agents()) {}

FleetCluster::~FleetCluster() = default;

void FleetCluster::launch(std::size_t agent, std::size_t contact) {
  checker_.on_start(agent);
  Agent& process = *(agents_[agent] = std::make_unique<Agent>(world_, node_id(agent),
                                                              setup_of(layout_, agent, contact)));
  if (!layout_.flat()) {
    process.remote_changes =
        process.view().remote_changes.add([this, agent](const events::Member& row, MemberStatus) {
          checker_.on_remote_member(agent, row);
        });
  }
  process.cell().event_hook = [this, agent](const Event& event) {
    if (const auto* row = event.as<events::Member>()) checker_.on_member(agent, *row);
    if (const auto* user = event.as<events::User>(); user && user->name == fleet_event_name) {
      checker_.on_delivery(agent, as_text(user->payload));
    }
  };
}

std::string FleetCluster::backbone_progress() {
  std::size_t fewest = running_engines() - agents_.size(), most = 0;
  for (const auto& agent : agents_) {
    member::Member* const backbone = agent->topology().backbone();
    if (backbone == nullptr) continue;
    fewest = std::min(fewest, backbone->mirror().living());
    most = std::max(most, backbone->mirror().living());
  }
  return member::format_text(
      "  bridges list {} to {} backbone members; a directory lists {} agents", fewest, most,
      agents_.front()->view().members().living());
}

void FleetCluster::launch_cells(std::size_t begin, std::size_t end, const TraceSink& progress) {
  for (std::size_t position = 0; position < layout_.cell_size; ++position) {
    for (std::size_t cell = begin; cell < end && position < layout_.size_of(cell); ++cell) {
      const std::size_t first = layout_.first_of(cell);
      launch(first + position, first);
    }
    world_.run_until(world_.now() + 1ms);
    if (position % 200 == 199) progress(member::format_text("  {} agents run", running_agents()));
  }
}

bool FleetCluster::form(const TraceSink& progress) {
  // Until its joins have been broadcast, an agent needs about a fifth more memory. A large
  // fleet therefore starts in shrinking batches.
  constexpr std::size_t last_batch_agents = 8'000;
  std::size_t cell = 0;
  while (layout_.agents() - layout_.first_of(cell) > last_batch_agents &&
         layout_.cells - cell > 1) {
    const std::size_t end = cell + (layout_.cells - cell) * 2 / 3;
    launch_cells(std::exchange(cell, end), end, progress);
    world_.run_until(world_.now() + 5s);
    progress(member::format_text("  {} agents run", running_agents()));
  }
  launch_cells(cell, layout_.cells, progress);
  if (!await(60s, 100ms, [this] { return cells_converged(); })) return false;
  if (layout_.flat()) return true;
  for (std::size_t agent = 0; agent < agents_.size(); ++agent) {
    agents_[agent]->topology().add_seeds({endpoint_of(node_id(0))});
  }
  for (int second = 0; second < 60; ++second) {
    if (await(1s, 100ms, [this] { return converged(); })) return true;
    progress(backbone_progress());
  }
  return false;
}

void FleetCluster::start(std::size_t agent) {
  std::size_t contact = layout_.first_of(layout_.cell_of(agent));
  const std::size_t end = contact + layout_.size_of(layout_.cell_of(agent));
  while (contact < end && !running(contact)) ++contact;
  launch(agent, contact < end ? contact : agent);
  if (!layout_.flat()) agents_[agent]->topology().add_seeds({endpoint_of(node_id(0))});
}

void FleetCluster::power_off(std::size_t agent) {
  checker_.set_down(agent, true);
  // The links go down first, so that the processes cannot close their streams.
  world_.stop(node_id(agent), true);
  world_.stop(backbone_node(agent), true);
  agents_[agent].reset();
}

std::size_t FleetCluster::release_memory(std::size_t agent) {
  const std::size_t pages = world_.machine(node_id(agent)).resident_bytes() +
                            world_.machine(backbone_node(agent)).resident_bytes();
  const std::size_t heap = heap_bytes_in_use();
  power_off(agent);
  return pages + heap - std::min(heap, heap_bytes_in_use());
}

void FleetCluster::isolate(std::size_t zone) {
  std::vector<std::uint8_t> sides;
  for (const NodeId node : world_.all_nodes()) sides.push_back(zone_of_node(node) == zone);
  world_.links().split(0, std::move(sides));
}

void FleetCluster::send_event(std::size_t agent) {
  const std::string payload = checker_.add_event();
  if (!layout_.flat()) {
    send_fleet_event(agents_[agent]->cell().member(), fleet_event_name, payload);
    return;
  }
  agents_[agent]->cell().member().commands().send(
      commands::UserEvent{.name = fleet_event_name, .payload = as_bytes(payload)}, {});
}

std::optional<Duration> FleetCluster::await(Duration limit, Duration step,
                                            const std::function<bool()>& done) {
  const Instant begin = world_.now();
  while (!done()) {
    if (world_.now() - begin >= limit) return std::nullopt;
    world_.run_until(world_.now() + step);
  }
  return world_.now() - begin;
}

std::size_t FleetCluster::running_agents() const {
  return agents_.size() -
         static_cast<std::size_t>(std::count(agents_.begin(), agents_.end(), nullptr));
}

std::size_t FleetCluster::running_engines() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(world_.all_nodes(), [&](NodeId node) { return world_.running(node); }));
}

FleetCluster::Usage FleetCluster::usage(std::size_t agent) const {
  Usage sum;
  for (const NodeId node : {node_id(agent), backbone_node(agent)}) {
    sum.bytes += meter_.sent(node).bytes;
    sum.cross_zone_bytes += meter_.sent(node).cross_zone_bytes;
    sum.polls += world_.machine(node).polls();
  }
  return sum;
}

bool FleetCluster::cells_converged() {
  for (std::size_t agent = 0; agent < agents_.size(); ++agent) {
    const std::size_t expected = layout_.size_of(layout_.cell_of(agent));
    if (agents_[agent]->cell().mirror.living() != expected) return false;
  }
  return true;
}

bool FleetCluster::view_converged(std::size_t agent, std::size_t backbone_size) {
  Agent& process = *agents_[agent];
  member::Member* const backbone = process.topology().backbone();
  if (backbone ? backbone->mirror().living() != backbone_size : bridge_rank(agent).has_value())
    return false;
  if (!layout_.is_directory(agent) && !layout_.is_subscriber(agent)) return true;
  std::size_t expected = 0;
  for (std::size_t other = 0; other < agents_.size(); ++other) {
    expected += layout_.is_directory(agent) || layout_.has_service(other) ||
                layout_.cell_of(other) == layout_.cell_of(agent);
  }
  return process.view().complete() && !process.view().stale() &&
         process.view().members().living() == expected && unreachable_cells(agent) == 0;
}

bool FleetCluster::converged() {
  if (!cells_converged()) return false;
  const std::size_t backbone_size = running_engines() - agents_.size();
  for (std::size_t agent = 0; !layout_.flat() && agent < agents_.size(); ++agent) {
    if (!view_converged(agent, backbone_size)) return false;
  }
  return true;
}

fleet::Node& FleetCluster::fleet_node(std::size_t agent) {
  return agents_[agent]->host.cell->fleet;
}

NodeHost& FleetCluster::host(std::size_t agent) {
  return agents_[agent]->host;
}

FleetRole FleetCluster::role(std::size_t agent) {
  if (layout_.is_directory(agent)) return FleetRole::directory;
  if (world_.running(backbone_node(agent))) return FleetRole::bridge;
  return layout_.is_subscriber(agent) ? FleetRole::subscriber : FleetRole::ordinary;
}

std::optional<unsigned> FleetCluster::bridge_rank(std::size_t agent) {
  return layout_.flat() ? std::nullopt : agents_[agent]->topology().bridge_rank();
}

bool FleetCluster::lists_as_failed(std::size_t observer, std::size_t subject) {
  Agent& process = *agents_[observer];
  const member::MembersMirror& members =
      layout_.flat() ? process.host.mirror : process.view().members();
  const auto row = members.find(layout_.name_of(subject));
  return row && row->status == MemberStatus::failed;
}

std::size_t FleetCluster::unreachable_cells(std::size_t directory) {
  return agents_[directory]->view().unreachable_cells().size();
}

}  // namespace starling::sim
