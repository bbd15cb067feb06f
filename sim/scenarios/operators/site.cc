#include "sim/scenarios/operators/site.h"

#include <ranges>

#include "core/base/endpoint.h"
#include "node/member/base/go_text.h"

namespace starling::sim {

WorldOptions Site::world_options(std::uint64_t seed, Features features) {
  return {.seed = seed,
          .nodes = machines_max,
          .backbones = true,
          .encrypted = true,
          .compress = false,
          .shards = features.has(Feature::shards) ? 2u : 1u,
          .short_polls = 0,
          .serf_share = features.has(Feature::serf_peers) ? 0.4 : 0,
          .starling_nodes = 3,
          .stats_interval = {},
          .checked = false,
          .traced = true};
}

Site::Site(World& world, Features its_features, Random random)
    : Client(world), features(its_features), random_(random) {
  zones = random_.between(2, 3);
  machines = random_.between(has(Feature::serf_peers) ? 4 : 2, has(Feature::cells) ? 10 : 7);
  seeds = random_.chance(0.5) ? 1 : std::min<std::size_t>(3, machines);
  // Both cells and a directory then survive the steps that concern a single node.
  if (has(Feature::cells) && has(Feature::subscriptions)) {
    zones = 2;
    machines = 8;
    seeds = 3;
  }
  world_.at_instant(world_.now() + check_interval, [this] { check(); });
}

void Site::configure(NodeId node, NodeSetup& setup) {
  node::Options& options = setup.options;
  options.tags = {{"svc.web", "80"}, {"rack", member::format_text("r{}", zone_of(node))}};
  options.rejoin_after_leave = has(Feature::rejoin);
  for (std::size_t seed = 0; seed < seeds && node != unseeded; ++seed)
    options.retry_join.push_back(name_of(node_id(seed)));
  if (has(Feature::detect) && !is_serf_peer(world_.options(), node)) options.detect = "1s";
  if (has(Feature::large_packets)) options.packet_size = 1400;
  if (has(Feature::early_reaping))
    options.reconnect_timeout = options.tombstone_timeout = early_reaping_time;
  if (has(Feature::data_dir)) setup.disk = &world_.disk(node);
  if (has(Feature::policy)) {
    setup.policy = "key site " + member::base64_encode(as_text(key_.public_key())) +
                   "\nallow site event *\nallow site query *\nallow site kv *\n"
                   "allow site sequencer *\nallow unsigned topic *\nallow unsigned keys *\n"
                   "allow unsigned event load-*\n";
  }
  if (!has(Feature::cells)) return;
  options.zone = member::format_text("z{}", zone_of(node));
  setup.cell = {.cell = std::string(fleet::unassigned_cell), .directory = is_seed(node)};
  // same_cell() requires one cell per zone, but each directory with `auto` takes its own, by the
  // rank of its address among the seeds.
  const auto shares_zone = [&](std::size_t seed) { return same_cell(node_id(0), node_id(seed)); };
  if (is_seed(node) && (index_of(node) > 0 || (seeds > 1 && has(Feature::new_address)) ||
                        std::ranges::any_of(std::views::iota(1uz, seeds), shares_zone)))
    setup.cell->cell = options.zone + "-1";
  if (!is_seed(node) && index_of(node) % 3 == 1) setup.cell->subscriptions = {"svc.web"};
}

bool Site::covers(NodeId observer, NodeId subject) const {
  return same_cell(observer, subject) || is_seed(observer) ||
         (subscribes(observer) && !withdraws_service(subject));
}

bool Site::subscribes(NodeId node) const {
  const auto runs = [this](std::size_t seed) { return world_.running(node_id(seed)); };
  return index_of(node) % 3 == 1 && std::ranges::any_of(std::views::iota(0uz, seeds), runs);
}

bool Site::lists_alive(NodeId observer, NodeId subject) const {
  const auto row = world_.host(observer)->members().find(name_of(subject));
  return row && row->status == MemberStatus::alive;
}

member::CommandSigner Site::signer(NodeId node) {
  return {.key = key_, .now_us = world_.host(node)->wall_us(), .id = random_.next()};
}

void Site::on_start(NodeId node, NodeHost&) {
  runs_[index_of(node)] = {.started = world_.now()};
  unsettle();
  if (node != unseeded) await_readiness(world_.process(node));
}

void Site::await_readiness(ProcessId process) {
  const Duration uptime = world_.now() - run(process.node).started;
  const Duration delay = std::min(std::chrono::milliseconds(1) + uptime / 8, check_interval);
  world_.at_instant(world_.now() + delay, [this, process, node = process.node] {
    if (!world_.running(node) || world_.process(node) != process) return;
    if (!world_.host(node)->ready()) return await_readiness(process);
    runs_[index_of(node)].ready = world_.now();
    world_.trace().note(world_.now(), name_of(node) + " is ready");
    readiness.notify(node);
  });
}

void Site::on_exit(NodeId node, Exit how) {
  runs_[index_of(node)].ended = world_.now();
  runs_[index_of(node)].exit = how;
  unsettle();
}

bool Site::is_established(NodeId node) const {
  return world_.running(node) && !world_.leaving(node) && run(node).started < last_settled_;
}

void Site::begin_fault(Feature kind, const std::vector<NodeId>& side) {
  sides_.push_back(side);
  ++active_faults_;
  calm_from_[kind] = Instant::max();
  unsettle();
}

bool Site::connected(NodeId one, NodeId other) const {
  if (has(Feature::serf_peers) || !same_cell(one, other)) return sides_.empty();
  return std::ranges::all_of(sides_, [&](const std::vector<NodeId>& side) {
    const auto beside = [&](NodeId node) {
      return std::ranges::count(side, node) == std::ranges::count(side, one);
    };
    int margin = 0;
    for (const NodeId node : world_.running_nodes()) {
      if (same_cell(node, one)) margin += beside(node) ? 1 : -1;
    }
    return beside(other) && margin >= 0;
  });
}

bool Site::has_majority_of_cell(NodeId node) const {
  int margin = 0;
  for (const NodeId other : world_.running_nodes()) {
    if (same_cell(node, other)) margin += minority.contains(other) ? -1 : 1;
  }
  return margin > 0 || !has(Feature::cells);
}

bool Site::calm(Instant since, Features except) const {
  return std::ranges::all_of(calm_from_, [&](const auto& fault) {
    return fault.second <= since || except.has(fault.first);
  });
}

void Site::after_spread(std::function<void()> check) {
  world_.at_instant(world_.now() + spread_time_max, [this, check, since = world_.now()] {
    if (settled(since)) check();
  });
}

std::optional<Violation> Site::disagreement() const {
  for (const NodeId observer : world_.running_nodes()) {
    const NodeHost& host = *world_.host(observer);
    if (!serves(observer) || !host.ready())
      return Violation{Rule::never_ready, world_.now(), observer, host.node.status().not_ready};
    member::Member* const backbone = host.cell ? host.cell->fleet.topology.backbone() : nullptr;
    for (const NodeId subject : world_.all_nodes()) {
      if (backbone != nullptr && world_.generation(subject) > 0 && !world_.running(subject)) {
        const auto row = backbone->mirror().find(name_of(subject));
        if (row && member::is_live_status(row->status))
          return Violation{Rule::not_converged, world_.now(), observer,
                           name_of(subject) + " is alive on the backbone"};
      }
      if (world_.generation(subject) == 0 || !covers(observer, subject)) continue;
      const auto row = host.members().find(name_of(subject));
      const MemberStatus status = row ? row->status : MemberStatus::none;
      if (world_.running(subject)
              ? status == MemberStatus::alive &&
                    same_endpoint(row->endpoint, world_.links().endpoint(subject))
              : !member::is_live_status(status))
        continue;
      return Violation{Rule::not_converged, world_.now(), observer,
                       name_of(subject) + " has the status " + std::string(to_text(status))};
    }
  }
  return std::nullopt;
}

void Site::check() {
  const Instant now = world_.now();
  world_.at_instant(now + check_interval, [this] { check(); });
  settled_at_ = has_active_fault() || disagreement() ? Instant::max() : std::min(settled_at_, now);
  if (settled(now)) {
    last_settled_ = now;
    sides_.clear();
    for (auto& [kind, from] : calm_from_) from = std::min(from, now);
  }
  checks.notify();
}

}  // namespace starling::sim
