#include "sim/world/node_host.h"

namespace starling::sim {

void NodeHost::read_files(Start& start, std::uint64_t wall_us) {
  using enum node::StateFile;
  Disk& disk = *start.disk;
  const auto read_at = [&](std::uint64_t offset, std::span<char> buffer) {
    return disk.content(snapshot).copy(buffer.data(), buffer.size(), offset);
  };
  node::Recovered& earlier = start.earlier =
      node::recover(read_at, {.rejoin_after_leave = start.options.rejoin_after_leave,
                              .seed = start.engine.seed,
                              .wall_us = wall_us})
          .value();
  // As SnapshotFile::open() does, drop a torn last line. That needs no space.
  const bool full = std::exchange(disk.full, false);
  const std::string& lines = disk.content(snapshot);
  disk.execute(snapshot, node::FileOp::replace, lines.substr(0, lines.rfind('\n') + 1));
  disk.full = full;
  earlier.fault = disk.execute(snapshot, node::FileOp::append_and_sync,
                               node::reserve_incarnations(earlier, start.engine.clock_incarnation));
  if (!disk.content(keyring).empty())
    start.engine.keyring = node::decode_keyring(disk.content(keyring), "").value();
  if (!disk.content(tags).empty())
    start.saved_tags = node::decode_runtime_tags(disk.content(tags), "").value();
  if (!disk.content(kv).empty()) start.saved_kv = kv::MapFile::read(disk.content(kv)).value();
}

NodeHost::Start NodeHost::prepare(World& world, NodeId id, NodeSetup setup) {
  Start start{std::move(setup)};
  node::Options& options = start.options;
  const EngineOptions machine = world.engine_options(id);
  if (options.node_name.empty()) options.node_name = machine.name;
  options.members_max =
      std::min(options.members_max, static_cast<int>(machine.capacity.members_max));
  EngineOptions& engine = start.engine =
      start.world_engine ? machine : node::engine_options(options, options.label).value();
  engine.swim.digests = machine.swim.digests;
  engine.advertise = machine.advertise;
  engine.seed = machine.seed;
  engine.entropy = machine.entropy;
  engine.keyring = machine.keyring;
  engine.compress = machine.compress;
  engine.shards = machine.shards;
  engine.environment = machine.environment;
  engine.envelope_limits = machine.envelope_limits;
  engine.capacity = machine.capacity;
  engine.capacity.members_max = static_cast<std::uint32_t>(options.members_max);
  engine.services = {.kv = start.kv, .ordering = start.ordering.has_value()};
  if (const Environment& clock = engine.environment; clock.wall_us != nullptr)
    engine.clock_incarnation = incarnation_at(clock.wall_us(clock.context, world.now()));
  if (start.disk != nullptr)
    read_files(start, simulated_wall_us(&world.clock_error(id), world.now()));
  start.tags = start.saved_tags.applied_to(options.tags);
  if (start.cell) {
    fleet::FleetOptions& role = *start.cell;
    role.automatic = role.cell == fleet::unassigned_cell;
    if (role.automatic) role.cell = node::cell_without_seeds(options, start.earlier);
    role.sequencer = start.ordering && start.ordering->journal != nullptr;
    role.label = options.label;
    role.zone = options.zone;
    role.advertise = engine.advertise;
    role.seed = engine.seed;
    role.backbone_of = [&world](const Endpoint& gossip) {
      // The second half of the ports belongs to the backbone.
      const std::size_t machines = world.links().nodes() / 2;
      const std::optional<NodeId> machine = world.links().current_node_at(gossip);
      return machine ? world.links().endpoint(node_id(index_of(*machine) % machines + machines))
                     : gossip;
    };
    start.tags[fleet::cell_tag] = role.cell;
    fleet::adapt_to_cell(role, engine);
  }
  if (start.disk != nullptr) node::restore(start.earlier, engine);
  node::FittedTags fitted = node::with_option_tags(start.tags, options).value();
  start.tags = std::move(fitted.tags);
  engine.meta = std::move(fitted.meta);
  return start;
}

NodeHost::NodeHost(World& world, NodeId id, Start start)
    : MemberHost(world, id, start.engine),
      options(std::move(start.options)),
      node({.member = member(),
            .options = options,
            .advertise = start.engine.advertise,
            .storage = start.disk,
            .earlier = std::move(start.earlier),
            .cell = start.cell && !start.cell->serf ? start.cell->cell : "",
            .discovers = start.discovers,
            .seed = start.engine.seed}),
      disk_(start.disk) {
  const EngineOptions& engine = start.engine;
  if (!start.policy.empty()) member().set_policy(member::Policy::parse(start.policy).value());
  node.tags.restore(std::move(start.tags), start.saved_tags, {});
  if (start.cell) {
    second_node = start.backbone;
    cell = std::make_unique<node::Cell>(
        node, engine, *start.cell,
        [own = engine.advertise](const Endpoint& at) { return at == own; });
  }
  if (start.kv) {
    store = std::make_unique<node::Store>(node, member::KvService::Callbacks{start.on_kv_change},
                                          std::move(start.saved_kv), engine.seed);
  }
  if (start.ordering) {
    ordered = std::make_unique<node::OrderedEvents>(node, engine, *start.ordering, start.on_ordered,
                                                    engine.seed);
  }
  node.start();
}

void NodeHost::on_event(const Event& event) {
  MemberHost::on_event(event);
  const auto* const user = event.as<events::User>();
  if (user != nullptr && (user->auxiliary || user->repeated)) return;
  for (Client* client : world_.clients()) client->on_event(node_, event);
}

void NodeHost::on_query(member::SeenQuery query) {
  for (Client* client : world_.clients()) client->on_query(node_, query);
  MemberHost::on_query(std::move(query));
}

bool NodeHost::hosts(std::string_view name) {
  const SimHostedMembers& all = world_.hosted_members();
  const auto id = node_with_name(name, world_.options().nodes + all.count());
  return id && all.is_hosted_member(*id) && all.home_of(*id) == node_;
}

NodeHost::~NodeHost() {
  if (disk_ != nullptr) disk_->drop_operations();
}

}  // namespace starling::sim
