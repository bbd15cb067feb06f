#include "agent/cells.h"

#include "agent/base/random_seed.h"
#include "agent/config/service_tag.h"
#include "agent/discovery/remote/member_lookup.h"
#include "io/advertise.h"
#include "node/member/base/address_text.h"
#include "node/member/base/go_text.h"
#include "node/order/host.h"

namespace starling::agent {

fleet::FleetOptions fleet_options(const Config& config, const Endpoint& advertise) {
  fleet::FleetOptions options{.cell = config.cell,
                              .zone = config.zone,
                              .advertise = advertise,
                              .directory = config.view == "all",
                              .sequencer = !config.sequencer.empty(),
                              .serf = config.cell_serf,
                              .subscriptions = config.subscribe,
                              .cell_size = static_cast<std::uint32_t>(config.cell_size),
                              .event_rate = static_cast<std::uint64_t>(config.fleet_event_rate),
                              .rows_max = static_cast<std::uint32_t>(config.directory_rows_max),
                              .seed = random_seed()};
  const std::vector<std::string> value_tags =
      config.service_tags.empty() ? std::vector<std::string>{"role"} : config.service_tags;
  for (const std::string& key : config.subscribe) {
    if (!key.starts_with(service_tag_prefix)) continue;
    const std::string service = key.substr(service_tag_prefix.size());
    if (!is_valid_service_name(service)) continue;
    for (const std::string& tag : value_tags) options.subscriptions.push_back(tag + "=" + service);
  }
  return options;
}

bool remove_own_addresses(std::vector<Endpoint>& endpoints, const OwnAddresses& own) {
  const auto interfaces = io::interface_addresses();
  return std::erase_if(endpoints, [&](const Endpoint& endpoint) {
           return endpoint == own.advertise || io::listens_at(own.bind, endpoint, interfaces);
         }) > 0;
}

std::string placement_error(const fleet::Call& call, const std::string& error) {
  if (call.server()) return error;
  return error + "; a seed needs -cell, the same key and label, and UDP on its gossip port";
}

Cells::Cells(Parts parts)
    : parts_(std::move(parts)),
      node_(parts_.engine.member(), parts_.backbone,
            fleet_options(parts_.config, parts_.advertise)),
      remote_changes_(
          node_.view.remote_changes.add(std::bind_front(&Cells::on_remote_change, this))) {
  parts_.engine.hooks().on_lookup = [this](Lookup& lookup) {
    lookup.done = [this, original = lookup](const Lookup::Answer& answer) {
      answer ? redirect(*answer, original) : original.done(answer);
    };
  };
  parts_.node.set_fleet(*this);
  if (parts_.node.snapshot() == nullptr) return;
  for (const std::string& address : split(parts_.node.snapshot()->recovered().contacts, ' ')) {
    if (const auto contact = numeric_endpoint(address)) node_.topology.add_seed(*contact);
  }
  expects_fleet_ = !parts_.node.snapshot()->recovered().contacts.empty();
  save_contacts_.after({});
}

// The contacts are a random sample, so only a wider sample is saved before the interval ends.
void Cells::save_contacts() {
  save_contacts_.after(std::chrono::seconds(2));
  std::set<std::string> cells;
  std::string addresses;
  for (const fleet::Contact& contact : node_.topology.current_contacts()) {
    if (contact.cell == parts_.config.cell || addresses.size() > 512) continue;
    cells.insert(contact.cell);
    addresses += format_endpoint(contact.gossip) + " ";
  }
  if (EventLoop::now() >= contacts_saved_at_ + std::chrono::minutes(5)) cells_saved_ = 0;
  if (cells.size() <= cells_saved_) return;
  cells_saved_ = cells.size();
  contacts_saved_at_ = EventLoop::now();
  parts_.node.snapshot()->set_contacts(addresses);
}

// Replaces the addresses of seeds with those of members of this cell.
void Cells::redirect(JoinTarget target, const Lookup& lookup) {
  const fleet::FleetOptions& options = node_.topology.options();
  std::vector<Endpoint> seeds = target.endpoints;
  const bool is_seed = remove_own_addresses(seeds, {parts_.bind, parts_.advertise});
  if (seeds.empty()) return lookup.done(target);
  // Bridges merge a split cell. Partition checks of all agents would overload the seeds.
  const member::MembersMirror& cell = parts_.engine.member().mirror();
  if (lookup.background && cell.living() > 1) {
    if (!options.serf) {
      for (const Endpoint& seed : seeds) node_.topology.add_seed(seed);
      return lookup.done(JoinTarget{});
    }
    // A Serf member logs an error for each placement request.
    member::MembersMirror::Walk walk;
    cell.visit_more(walk, SIZE_MAX,
                    [&](const member::MemberView& row) { std::erase(seeds, row.endpoint); });
    if (seeds.empty()) return lookup.done(target);
  }
  const auto call = placements_.emplace(placements_.end());
  *call = fleet::request_placement(
      node_.channels, options, seeds,
      [this, call, seeds, target, is_seed, done = lookup.done](const auto& placement) mutable {
        const std::unique_ptr<fleet::Call> ended = std::move(*call);
        placements_.erase(call);
        // A silent seed may start later. An agent that a seed has refused must stay out.
        if (!parts_.config.cell_serf && (placement || !ended->server())) {
          for (const Endpoint& seed : seeds) node_.topology.add_seed(seed);
        }
        if (placement) {
          on_placement(*placement, *ended->server());
          target.endpoints = placement->members;
        } else if (ended->server() || !(parts_.config.cell_serf || is_seed)) {
          return done(std::unexpected(placement_error(*ended, placement.error())));
        }
        done(target);
      });
}

void Cells::on_placement(const fleet::Placement& placement, const Endpoint& seed) {
  const Config& config = parts_.config;
  node_.topology.add_seed(seed);
  if (placement.seed_cell != config.cell) {
    node_.topology.expect_other_cells();
    expects_fleet_ = true;
  }
  if (parts_.engine.member().mirror().living() > 1) return;
  if (placement.alive == 0) {
    node_.topology.request_contacts(seed);  // the seed may fail before this cell has a bridge
    parts_.log.routine("cell").info("fleet: Starting a new cell: cell={} zone={}", config.cell,
                                    config.zone);
  } else if (std::cmp_greater_equal(placement.alive, config.cell_size) && !config.cell_serf) {
    parts_.log.refused("cell").warn(
        "fleet: Joining a full cell: cell={} members={} cell_size={}; use another cell or -cell "
        "auto",
        config.cell, placement.alive, config.cell_size);
  }
}

void Cells::on_remote_change(const events::Member& event, MemberStatus before) {
  const fleet::FleetOptions& options = node_.topology.options();
  const auto matches = [&](const std::string& subscription) {
    return fleet::has_subscribed_tag(as_text(event.meta.subspan(1)), subscription);
  };
  if (std::ranges::any_of(options.subscriptions, matches)) parts_.on_subscribed(event, before);
}

std::unique_ptr<ChunkSource> Cells::remote_members(const MembersFilteredRequest& request) {
  if (request.cell_only || directories_.stores_all()) return nullptr;
  return look_up_members(directories_, request);
}

void Cells::list(Backend::CellsDone done) {
  node_.cells.fetch([this, done = std::move(done)](const fleet::CellList::Result& cells) {
    CellsResponse response{.cell = parts_.config.cell};
    if (!cells) return done(response, cells.error());
    for (const fleet::CellInfo& cell : *cells) {
      response.cells.push_back(
          {cell.name, cell.zone, cell.summary.alive, cell.summary.failed, cell.bridges.size()});
    }
    done(response, "");
  });
}

bool Cells::removes_locally(std::string_view name) {
  const auto row = parts_.engine.member().mirror().find(name);
  // A failed sequencer keeps its topics until it has also left the backbone.
  return row && !fleet::find_tag(row->tags, order::sequencer_tag);
}

node::ViewStatus Cells::view() {
  if (node_.topology.options().directory && !node_.view.complete())
    return {.incomplete = "the directory lacks members of other cells",
            .loading = node_.view.loading(),
            .stale = true};
  return {.stale = node_.view.stale()};
}

bool Cells::is_joined() {
  joined_fleet_ |= node_.topology.connected() && node_.topology.has_cell_table() &&
                   node_.channels.context().fleet->has_remote_peers();
  return joined_fleet_;
}

void Cells::add_stats(Tags& numbers) {
  fleet::Topology& topology = node_.topology;
  numbers["cell"] = parts_.config.cell;
  numbers["cell_label"] = fleet::labels_of(parts_.config.label, topology.options()).cell;
  numbers["cell_bridge"] = topology.bridge_rank() ? "true" : "false";
  numbers["backbone_members"] =
      std::to_string(topology.backbone() ? topology.backbone()->mirror().living() : 0);
  numbers["directories"] = std::to_string(node_.roster.directories().size());
  numbers["members_stored"] = std::to_string(members().size());
}

}  // namespace starling::agent
