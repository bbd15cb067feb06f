#include "node/fleet/placement.h"

#include <algorithm>
#include <cctype>

#include "core/base/endpoint.h"

namespace starling::fleet {

namespace {

// Longer than the interval between two summaries of a cell on a backbone of 3,000.
constexpr Duration placement_lifetime = std::chrono::seconds(90);
// A founder that has not appeared on the backbone within this time has probably failed.
constexpr Duration founder_lifetime = std::chrono::seconds(10);
constexpr std::size_t recent_cells_max = 4096;
// More than a call can try before its timeout.
constexpr std::size_t asked_seeds_max = 64;

// The seed with the lowest rank owns the cell.
auto rank_for(std::string_view cell) {
  return [hash = to_number(hash_name(cell))](const Endpoint& seed) {
    return hash_bytes(unmapped(seed.address).bytes(), hash + seed.port);
  };
}

std::string conflict_between(const PlacementRequest& request, const CellInfo& cell) {
  if (cell.summary.serf != request.serf) {
    return member::format_text("cell {} runs {} -cell-serf; do the same, or use another name",
                               cell.name, cell.summary.serf ? "with" : "without");
  }
  if (request.serf || cell.zone == request.zone) return "";
  return member::format_text("cell {} is in zone '{}', not '{}'; use another cell name", cell.name,
                             cell.zone, request.zone);
}

}  // namespace

bool is_valid_cell_name(std::string_view name) {
  return !name.empty() && name.size() <= 63 && std::ranges::all_of(name, [](unsigned char each) {
    return std::isalnum(each) != 0 || each == '-' || each == '_' || each == '.';
  });
}

bool is_assigned_in(std::string_view cell, std::string_view zone) {
  return cell.size() > zone.size() + 1 && cell.starts_with(zone) && cell[zone.size()] == '-' &&
         cell.find_first_not_of("0123456789", zone.size() + 1) == std::string_view::npos;
}

std::unique_ptr<Call> request_placement(Channels& channels, const FleetOptions& options,
                                        BridgeNeed need, std::vector<Endpoint> seeds,
                                        PlacementDone done) {
  const auto placement = std::make_shared<Placement>();
  PlacementRequest request{options.cell == unassigned_cell ? "" : options.cell, options.zone,
                           options.serf, options.cell_size, options.advertise};
  request.need = need;
  if (request.cell.empty()) {
    std::ranges::sort(seeds, {}, rank_for(options.zone + "-1"));
    seeds.resize(std::min(seeds.size(), asked_seeds_max));
    request.seeds = seeds;
  }
  // The seeds of a Serf cell may be Serf agents, which never respond.
  const Duration timeout = std::chrono::seconds(options.serf ? 1 : 5);
  const Duration attempts = std::ssize(seeds) * Call::attempt_interval;
  return std::make_unique<Call>(
      channels,
      Call::Options{
          .kind = ChannelKind::placement,
          .servers = std::move(seeds),
          .request = encode_fields(request),
          .failover = true,
          .accept_timeout = timeout + std::min(attempts, timeout),
          .on_response =
              [placement](Bytes response) {
                *placement = read_message<Placement>(response).value_or(Placement{});
              },
          .on_end =
              [placement, zone = options.zone, done = std::move(done)](std::string_view error) {
                if (!error.empty()) return done(std::unexpected(std::string(error)));
                if (placement->cell.empty() && !placement->seed_cell.empty()) {
                  return done(std::unexpected(
                      member::format_text("no automatic cell of zone '{}' has a bridge; start an "
                                          "agent with -cell auto there",
                                          zone)));
                }
                if (!is_valid_cell_name(placement->cell) || placement->members.empty() ||
                    placement->members.size() > Topology::bridges_per_cell + 1)
                  return done(std::unexpected("invalid response"));
                done(*placement);
              }});
}

PlacementServer::PlacementServer(Topology& topology, Channels& channels, CellList& cells,
                                 const Roster& roster, RollCalls& roll_calls)
    : topology_(topology),
      cells_(cells),
      roster_(roster),
      roll_calls_(roll_calls),
      context_(channels.context()),
      server_(
          channels,
          {.kind = ChannelKind::placement,
           .available =
               [this] { return topology_.has_cell() && cells_.waiting() < recent_cells_max; },
           .handler =
               [this](Bytes message, const std::shared_ptr<Reply>& reply) {
                 const auto request = read_message<PlacementRequest>(message);
                 if (!request || request->cell_size == 0 || request->zone.size() > 512 ||
                     request->seeds.size() > asked_seeds_max ||
                     request->need > BridgeNeed::other_cell ||
                     (request->need != BridgeNeed::none && !is_valid_cell_name(request->zone)) ||
                     !is_valid_cell_name(request->cell.empty() ? request->zone : request->cell))
                   return reply->finish("invalid request");
                 serve(*request, reply);
               }}) {}

void PlacementServer::serve(const PlacementRequest& request, const std::weak_ptr<Reply>& reply) {
  // A join within the seed's own cell does not depend on the backbone.
  if (const FleetOptions& own = topology_.options();
      request.cell == own.cell && request.need == BridgeNeed::none) {
    const CellSummary summary{.serf = own.serf, .alive = topology_.cell().mirror().living()};
    return respond(request, {{own.cell, own.zone, summary, {own.advertise}}}, *reply.lock());
  }
  cells_.fetch([this, request, reply](const CellList::Result& cells) {
    if (const auto open = reply.lock())
      cells ? respond(request, *cells, *open) : open->finish(cells.error());
  });
}

std::string PlacementServer::assign(const PlacementRequest& request,
                                    const std::vector<CellInfo>& cells) {
  const bool needs_bridge = request.need != BridgeNeed::none;
  std::map<std::string, std::uint64_t> sizes;
  for (const auto& [name, recent] : recent_) sizes[name] = recent.alive;
  std::set<std::string> with_bridges;
  for (const CellInfo& cell : cells) {
    // An unreachable cell counts as empty, so that a zone keeps its names after a power failure.
    const bool usable = conflict_between(request, cell).empty();
    if (usable && cell.bridges.empty()) continue;
    if (usable && !cell.summary.deserted && is_assigned_in(cell.name, request.zone))
      with_bridges.insert(cell.name);
    sizes[cell.name] = std::max(sizes[cell.name], usable ? cell.summary.alive : UINT64_MAX);
  }
  if (request.need == BridgeNeed::other_cell) with_bridges.erase(request.cell);
  if (needs_bridge && with_bridges.contains(request.cell)) return request.cell;
  const Instant now = context_.host.now();
  const Endpoint& own = topology_.options().advertise;
  std::set<Endpoint> seeds{{unmapped(own.address), own.port}};
  for (const auto* known : {&request.seeds, &roster_.directories()}) {
    for (const Endpoint& seed : *known) seeds.insert({unmapped(seed.address), seed.port});
  }
  const auto owns = [&](const std::string& cell) {
    const auto rank = rank_for(cell);
    return std::ranges::none_of(
        seeds, [&, own_rank = rank(own)](const Endpoint& seed) { return rank(seed) < own_rank; });
  };
  const auto has_share = [&](const std::string& cell) {
    const auto recent = recent_.find(cell);
    const std::size_t used = recent == recent_.end() ? 0 : recent->second.assigned.size();
    return (used + 1) * (seeds.size() - 1) <= request.cell_size / 4;
  };
  for (auto& [name, recent] : recent_) {
    recent.assigned.erase(recent.assigned.begin(),
                          std::ranges::upper_bound(recent.assigned, now - placement_lifetime));
  }
  sizes.try_emplace(request.zone + "-1");  // all seeds begin with the same cell
  std::string chosen;
  for (const auto& [name, size] : sizes) {
    if (size >= request.cell_size || !is_assigned_in(name, request.zone)) continue;
    if (needs_bridge && !with_bridges.contains(name)) continue;
    if ((chosen.empty() || size > sizes.at(chosen)) && (has_share(name) || owns(name)))
      chosen = name;
  }
  if (chosen.empty() && needs_bridge) {
    if (with_bridges.empty()) return "";
    chosen = std::ranges::min(with_bridges, {}, [&](const auto& name) { return sizes.at(name); });
  }
  for (unsigned number = 2; chosen.empty(); ++number) {
    const std::string name = member::format_text("{}-{}", request.zone, number);
    if (!sizes.contains(name) && owns(name)) chosen = name;
  }
  Recent& recent = recent_[chosen];
  recent.alive = sizes[chosen] + 1;
  recent.expires = now + placement_lifetime;
  if (!owns(chosen)) recent.assigned.push_back(now);
  return chosen;
}

void PlacementServer::respond(const PlacementRequest& request, const std::vector<CellInfo>& cells,
                              Reply& reply) {
  const Instant now = context_.host.now();
  std::erase_if(recent_, [&](const auto& entry) { return entry.second.expires <= now; });
  if (recent_.size() >= recent_cells_max) return reply.finish("too many new cells; retry later");
  const bool assigns = request.cell.empty() || request.need != BridgeNeed::none;
  Placement placement{.cell = assigns ? assign(request, cells) : request.cell,
                      .seed_cell = topology_.options().cell};
  if (placement.cell.empty()) {  // an error would make the requester ask all other seeds
    reply.send(encode_fields(placement));
    return reply.finish();
  }
  const auto cell = std::ranges::find(cells, placement.cell, &CellInfo::name);
  if (cell != cells.end()) placement.alive = cell->summary.alive;
  const std::string conflict = cell != cells.end() ? conflict_between(request, *cell) : "";
  if (!conflict.empty() && !cell->bridges.empty()) return reply.finish(conflict);
  const auto has_founders = [this, name = placement.cell] {
    const auto recent = recent_.find(name);
    return recent != recent_.end() && !recent->second.founders.empty() &&
           context_.host.now() < recent->second.founded + founder_lifetime;
  };
  const auto found = [this, name = placement.cell](std::vector<Endpoint> founders) {
    Recent& recent = recent_[name];
    recent.founders = std::move(founders);
    recent.founded = context_.host.now();
    recent.expires = std::max(recent.expires, recent.founded + founder_lifetime);
  };
  const bool lacks_bridges = cell != cells.end() && cell->bridges.empty();
  if (!conflict.empty() || (lacks_bridges && !request.cell.empty() && !has_founders())) {
    // The cell may be replacing its bridges, or have lost only the backbone. Only a silent one
    // starts again, or gives up its name.
    const auto done = [=, this, cell = *cell, &reply](const std::vector<Endpoint>& present) {
      if (!conflict.empty())
        return present.empty() ? respond(request, {}, reply) : reply.finish(conflict);
      if (!has_founders()) found({present.empty() ? request.gossip : present.front()});
      respond(request, {cell}, reply);
    };
    RollCall::Options options{.cell = cell->name, .agents = cell->candidates, .done = done};
    std::erase(options.agents, request.gossip);
    reply.state = std::make_shared<RollCall>(roll_calls_, std::move(options));
    return;
  }
  if (cell != cells.end() && !cell->bridges.empty()) {
    placement.members = cell->bridges;
  } else if (request.cell.empty()) {
    placement.members = {request.gossip};  // it asks again with the name
  } else {
    if (!has_founders()) found({});
    Recent& recent = recent_[placement.cell];
    placement.members = recent.founders;
    if (std::ranges::count(recent.founders, request.gossip) == 0)
      placement.members.push_back(request.gossip);
    if (placement.members.size() <= Topology::bridges_per_cell) recent.founders = placement.members;
  }
  reply.send(encode_fields(placement));
  reply.finish();
}

}  // namespace starling::fleet
