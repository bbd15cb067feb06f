#include "node/cell.h"

#include "node/member/base/address_text.h"
#include "node/member/base/go_text.h"
#include "node/order/host.h"

namespace starling::node {

std::string placement_error(const fleet::Call& call, const std::string& error) {
  if (call.server()) return error;
  return error + "; a seed needs -cell, the same key and label, and UDP on its gossip port";
}

Cell::Cell(Node& node, fleet::BackboneHost& backbone, const fleet::FleetOptions& options,
           IsOwn is_own)
    : fleet(node.member(), backbone, options), node_(node), is_own_(std::move(is_own)) {
  context_.redirect_join = [this](member::Lookup& lookup) {
    lookup.done = [this, original = lookup](const member::Lookup::Answer& answer) {
      answer ? redirect(*answer, original) : original.done(answer);
    };
  };
  node_.set_fleet(*this);
  if (node_.snapshot() == nullptr) return;
  for (const std::string& address : member::split(node_.snapshot()->recovered().contacts, ' ')) {
    if (const auto contact = member::numeric_endpoint(address)) fleet.topology.add_seed(*contact);
  }
  expects_fleet_ = !node_.snapshot()->recovered().contacts.empty();
  save_contacts_.after({});
}

// The contacts are a random sample, so only a wider sample is saved before the interval ends.
void Cell::save_contacts() {
  save_contacts_.after(std::chrono::seconds(2));
  std::set<std::string> cells;
  std::string addresses;
  for (const fleet::Contact& contact : fleet.topology.current_contacts()) {
    if (contact.cell == fleet.topology.options().cell || addresses.size() > 512) continue;
    cells.insert(contact.cell);
    addresses += member::format_endpoint(contact.gossip) + " ";
  }
  if (context_.host.now() >= contacts_saved_at_ + std::chrono::minutes(5)) cells_saved_ = 0;
  if (cells.size() <= cells_saved_) return;
  cells_saved_ = cells.size();
  contacts_saved_at_ = context_.host.now();
  node_.snapshot()->set_contacts(addresses);
}

// Replaces the addresses of seeds with those of members of this cell.
void Cell::redirect(member::JoinTarget target, const member::Lookup& lookup) {
  const fleet::FleetOptions& options = fleet.topology.options();
  std::vector<Endpoint> seeds = target.endpoints;
  const bool is_seed = std::erase_if(seeds, is_own_) > 0;
  if (seeds.empty()) return lookup.done(target);
  // Bridges merge a split cell. Partition checks of all agents would overload the seeds.
  const member::MembersMirror& cell = node_.member().mirror();
  if (lookup.background && cell.living() > 1) {
    if (!options.serf) {
      for (const Endpoint& seed : seeds) fleet.topology.add_seed(seed);
      return lookup.done(member::JoinTarget{});
    }
    // A Serf member logs an error for each placement request.
    member::MembersMirror::Walk walk;
    cell.visit_more(walk, SIZE_MAX,
                    [&](const member::MemberView& row) { std::erase(seeds, row.endpoint); });
    if (seeds.empty()) return lookup.done(target);
  }
  const auto call = placements_.emplace(placements_.end());
  *call = fleet::request_placement(
      fleet.channels, options, seeds,
      [this, call, seeds, target, is_seed, done = lookup.done](const auto& placement) mutable {
        const std::unique_ptr<fleet::Call> ended = std::move(*call);
        placements_.erase(call);
        // A silent seed may start later. An agent that a seed has refused must stay out.
        if (!fleet.topology.options().serf && (placement || !ended->server())) {
          for (const Endpoint& seed : seeds) fleet.topology.add_seed(seed);
        }
        if (placement) {
          on_placement(*placement, *ended->server());
          target.endpoints = placement->members;
        } else if (ended->server() || !(fleet.topology.options().serf || is_seed)) {
          return done(std::unexpected(placement_error(*ended, placement.error())));
        }
        done(target);
      });
}

void Cell::on_placement(const fleet::Placement& placement, const Endpoint& seed) {
  const fleet::FleetOptions& options = fleet.topology.options();
  fleet.topology.add_seed(seed);
  if (placement.seed_cell != options.cell) {
    fleet.topology.expect_other_cells();
    expects_fleet_ = true;
  }
  if (node_.member().mirror().living() > 1) return;
  if (placement.alive == 0) {
    fleet.topology.request_contacts(seed);  // the seed may fail before this cell has a bridge
    context_.log.routine("cell").info("fleet: Starting a new cell: cell={} zone={}", options.cell,
                                      options.zone);
  } else if (std::cmp_greater_equal(placement.alive, options.cell_size) && !options.serf) {
    context_.log.refused("cell").warn(
        "fleet: Joining a full cell: cell={} members={} cell_size={}; use another cell or -cell "
        "auto",
        options.cell, placement.alive, options.cell_size);
  }
}

bool Cell::removes_locally(std::string_view name) {
  const auto row = node_.member().mirror().find(name);
  // A failed sequencer keeps its topics until it has also left the backbone.
  return row && !fleet::find_tag(row->tags, order::sequencer_tag);
}

ViewStatus Cell::view() {
  if (fleet.topology.options().directory && !fleet.view.complete())
    return {.incomplete = "the directory lacks members of other cells",
            .loading = fleet.view.loading(),
            .stale = true};
  return {.stale = fleet.view.stale()};
}

bool Cell::is_joined() {
  joined_fleet_ |= fleet.topology.connected() && fleet.topology.has_cell_table() &&
                   fleet.channels.context().fleet->has_remote_peers();
  return joined_fleet_;
}

}  // namespace starling::node
