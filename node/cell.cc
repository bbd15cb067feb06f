#include "node/cell.h"

#include "core/base/backoff.h"
#include "core/swim/tree_position.h"
#include "node/member/base/address_text.h"
#include "node/member/base/go_text.h"
#include "node/member/commands/command_error.h"
#include "node/order/host.h"

namespace starling::node {

namespace {

// Only the seeds of the agent's zone ack, and the start waits for the others.
constexpr Duration seed_roll_call_interval = std::chrono::milliseconds(50);
// The backbone may detect the failure of a bridge a second later than its cell. A large cell ends
// up with 50 requests per second.
constexpr Duration bridge_request_pause_min = std::chrono::milliseconds(125),
                   bridge_request_pause_max = std::chrono::seconds(4),
                   bridge_request_pause_per_member = std::chrono::milliseconds(20);

}  // namespace

std::optional<std::string> cell_options_error(const Options& options) {
  if (!fleet::is_valid_cell_name(options.cell))
    return "-cell must have at most 63 letters, digits, '-', '_' and '.'; not " + options.cell;
  if (options.cell == "auto") {
    if (options.zone.empty() || !fleet::is_valid_cell_name(options.zone + "-000000"))
      return "-cell auto requires a -zone of at most 56 letters, digits, '-', '_' and '.'";
    if (options.cell_serf) return "-cell-serf requires a cell name, not auto";
  }
  if (options.tags.contains(fleet::cell_tag)) return "-cell sets the tag 'cell'; rename your tag";
  if (options.protocol < 4) return "-cell requires -protocol 4 or 5";
  if (options.skip_inbound_label_check)
    return "-cell cannot be combined with skip_inbound_label_check";
  if (options.subscribe.size() > 256) return "-subscribe is given too often; use -view all";
  for (const std::string& tag : options.subscribe) {
    if (tag.empty() || tag.starts_with('=') || tag.size() > 200)
      return "-subscribe must be key or key=value with at most 200 bytes, such as svc.web; not " +
             tag;
  }
  return std::nullopt;
}

fleet::FleetOptions fleet_options_of(const Options& options) {
  return {.label = options.label,
          .cell = options.cell,
          .zone = options.zone,
          .serf = options.cell_serf,
          .subscriptions = options.subscribe,
          .cell_size = static_cast<std::uint32_t>(options.cell_size),
          .event_rate = static_cast<std::uint64_t>(options.fleet_event_rate),
          .rows_max = static_cast<std::uint32_t>(options.directory_rows_max)};
}

std::string cell_without_seeds(const Options& options, const Recovered& earlier) {
  if (fleet::is_valid_cell_name(earlier.cell) && fleet::is_assigned_in(earlier.cell, options.zone))
    return earlier.cell;
  if (options.start_join.empty() && options.retry_join.empty()) return options.zone + "-1";
  return std::string(fleet::unassigned_cell);
}

Cell::Cell(Node& node, const EngineOptions& engine, const fleet::FleetOptions& options,
           IsOwn is_own)
    : fleet(node.member(), engine, options), node_(node), is_own_(std::move(is_own)) {
  context_.redirect_join = [this](member::Lookup& lookup) {
    lookup.done = [this, original = lookup](const member::Lookup::Answer& answer) {
      answer ? redirect(*answer, original) : original.done(answer);
    };
  };
  node_.set_fleet(*this);
  fleet.request_server.lacks_majority = [this] {
    // No reply can be missing once neither the cell nor the backbone lists another live member.
    return node_.locator.lacks_majority() &&
           (node_.member().mirror().living() > 1 || !fleet.topology.siblings().empty());
  };
  if (node_.expects_peers()) fleet.topology.on_search(member::ClusterSearch::dialing);
  roles_ = fleet.topology.role_changes.add([this] { is_joined(); });  // before the peers depart
  bridges_ = fleet.topology.bridge_changes.add([this] {
    if (bridge_requests_ || !is_stranded()) return;
    bridge_requests_ = 0;
    // A new member has yet to join the bridges of its first placement.
    seek_bridge_.after(node_.member().joiner().has_joined() ? Duration{}
                                                            : fleet::Topology::start_delay);
  });
  bridge_tags_ = fleet.topology.bridge_tag_changes.add([this](const std::string& value) {
    node_.tags.generate({{fleet::bridge_tag, value}}, [this](const Error& error) {
      if (!error.empty())
        context_.log.refused("bridge tag")
            .warn("fleet: Failed to set the tag {}: {}", fleet::bridge_tag, error.text);
    });
  });
  node_.tags.fix(fleet::cell_tag);
  node_.tags.fix(std::string(zone_tag));
  if (node_.snapshot() == nullptr) return;
  if (options.directory) departures_.emplace(node_.member(), fleet.view, *node_.snapshot());
  for (const std::string& address : member::split(node_.snapshot()->recovered().contacts, ' ')) {
    if (const auto contact = member::numeric_endpoint(address))
      fleet.topology.add_seeds({*contact});
  }
  expects_fleet_ = !node_.snapshot()->recovered().contacts.empty();
  // The only member of a cell has no table to wait for.
  const auto is_self = [this](const auto& peer) { return peer.name == node_.member().name(); };
  if (expects_fleet_ && std::ranges::all_of(node_.snapshot()->recovered().nodes, is_self) &&
      node_.options().start_join.empty() && node_.options().retry_join.empty())
    fleet.topology.end_start_delay();
  save_contacts_.after({});
  contact_leaves_ = fleet.topology.contact_leaves.add([this](const Endpoint& gossip) {
    if (std::ranges::count(saved_contacts_, gossip) == 0) return;
    cells_saved_ = 0;
    save_contacts_.after({});
  });
}

// The contacts are a random sample, so only a wider sample is saved before the interval ends. A
// leave also replaces it, or the next run would draw that agent back in.
void Cell::save_contacts() {
  save_contacts_.after(std::chrono::seconds(2));
  // As in a flat cluster, the next run does not wait for peers that have left or failed.
  const member::Member* const backbone = fleet.topology.backbone();
  if (joined_fleet_ && backbone != nullptr && fleet.topology.connected() &&
      backbone->without_ack() != member::Handover::unacked) {
    cells_saved_ = 0;
    node_.snapshot()->set_contacts("");
    return;
  }
  std::set<std::string> cells;
  std::vector<Endpoint> contacts;
  std::string addresses;
  for (const fleet::Contact& contact : fleet.topology.current_contacts()) {
    if (contact.cell == fleet.topology.options().cell || addresses.size() > 512) continue;
    cells.insert(contact.cell);
    contacts.push_back(contact.gossip);
    addresses += member::format_endpoint(contact.gossip) + " ";
  }
  if (context_.host.now() >= contacts_saved_at_ + std::chrono::minutes(5)) cells_saved_ = 0;
  if (cells.size() <= cells_saved_) return;
  cells_saved_ = cells.size();
  saved_contacts_ = std::move(contacts);
  contacts_saved_at_ = context_.host.now();
  node_.snapshot()->set_contacts(addresses);
}

void Cell::request_placement(const std::vector<Endpoint>& seeds, fleet::BridgeNeed need,
                             Placed done) {
  const auto call = placements_.emplace(placements_.end());
  *call = fleet::request_placement(
      fleet.channels, fleet.topology.options(), need, seeds, [this, call, done](auto placement) {
        const std::unique_ptr<fleet::Call> ended = std::move(*call);
        placements_.erase(call);
        if (!placement && !ended->server())
          placement.error() +=
              "; a seed needs -cell, the same key and label, and UDP on its gossip port";
        done(placement, ended->server());
      });
}

// Resolves the other configured targets. A seed waits for all of them, because it may start a cell
// only if none responds. Until an own address is known, a lookup that hangs costs one second.
void Cell::collect_seeds(const member::Lookup& first, std::vector<Endpoint> seeds) {
  const auto found = std::make_shared<Seeds>(Seeds{std::move(seeds)});
  const auto resolved = [this, found](const member::Lookup::Answer& answer) {
    if (answer)
      found->all.insert(found->all.end(), answer->endpoints.begin(), answer->endpoints.end());
    if (--found->pending == 0) request_cell(found);
  };
  for (const auto* targets : {&node_.options().start_join, &node_.options().retry_join}) {
    for (const std::string& target : *targets) {
      if (target == first.target) continue;
      ++found->pending;
      context_.host.resolve(
          {.target = target, .default_port = first.default_port, .done = resolved});
    }
  }
  context_.timers.after(std::chrono::seconds(1), [this, found] {
    if (std::ranges::none_of(found->all, is_own_)) request_cell(found);
  });
  resolved(member::JoinTarget{});
}

// All seeds may be starting, so one whose peers do not respond takes the first cell of its zone.
void Cell::request_cell(const std::shared_ptr<Seeds>& seeds) {
  if (std::exchange(seeds->asked, true)) return;
  std::vector<Endpoint> others = seeds->all;
  std::ranges::sort(others);
  others.erase(std::ranges::unique(others).begin(), others.end());
  if (fleet.topology.options().directory && std::ranges::any_of(others, is_own_))
    return take_free_cell(std::move(others));
  std::erase_if(others, is_own_);
  const auto role = node_.tags.get().find(fleet::bridge_tag);
  const bool declines = role != node_.tags.get().end() && role->second == fleet::bridge_never;
  const auto need = declines ? fleet::BridgeNeed::any_cell : fleet::BridgeNeed::none;
  request_placement(others, need, [this, seeds](const auto& placement, const auto&) {
    if (placement) return enter_first_cell(placement->cell);
    if (std::ranges::any_of(seeds->all, is_own_))
      return enter_first_cell(node_.options().zone + "-1");
    resume_joins("no seed has assigned a cell: " + placement.error() +
                 "; if this agent is a seed, also list its own address");
  });
}

// Seeds that are directories take one cell each, so that no cell's failure affects them all. A roll
// call of each cell finds the seed that has it. The other seeds take the other cells, in order.
void Cell::take_free_cell(std::vector<Endpoint> seeds) {
  struct Unassigned {
    std::vector<Endpoint> seeds;
    std::set<std::size_t> cells = {};
    std::size_t roll_calls = seeds.size();  // still open
  };
  const auto left = std::make_shared<Unassigned>(seeds);
  const auto name_of = [this](std::size_t number) {
    return member::format_text("{}-{}", node_.options().zone, number);
  };
  std::erase_if(seeds, is_own_);
  for (std::size_t number = 1; number <= left->roll_calls; ++number) {
    const auto done = [=, this](const std::vector<Endpoint>& present) {
      const auto has_cell = [&](const Endpoint& seed) { return std::ranges::count(present, seed); };
      if (std::erase_if(left->seeds, has_cell) == 0) left->cells.insert(number);
      if (--left->roll_calls > 0) return;
      seed_roll_calls_.clear();
      const auto rank = std::ranges::find_if(left->seeds, is_own_) - left->seeds.begin();
      enter_first_cell(name_of(*std::next(left->cells.begin(), rank)));
    };
    seed_roll_calls_.emplace_back(
        fleet.roll_calls,
        fleet::RollCall::Options{.cell = name_of(number),
                                 .agents = seeds,
                                 .enough = seeds.size(),  // a seed may have two addresses
                                 .interval = seed_roll_call_interval,
                                 .done = done});
  }
}

void Cell::enter_cell(const std::string& cell, const Done& done) {
  fleet::FleetOptions options = fleet.topology.options();
  options.cell = cell;
  const auto on_tag = [=, this](const Error& error) {
    if (node_.tags.get().at(fleet::cell_tag) != cell) return done(error);
    fleet.topology.assign_cell(cell);
    if (node_.snapshot() != nullptr) node_.snapshot()->set_cell(cell);
    context_.log.info("fleet: Entered a cell: cell={}", cell);
    assigned.notify(cell);
    done({});
  };
  context_.commands.send(commands::SetLabel{fleet::labels_of(options).cell},
                         [=, this](const events::Done& answer) {
                           if (answer.result != CommandResult::ok)
                             return done(member::command_error(answer, ""));
                           node_.tags.generate({{fleet::cell_tag, cell}}, on_tag);
                         });
}

void Cell::enter_first_cell(const std::string& cell) {
  enter_cell(cell, std::bind_front(&Cell::resume_joins, this));
}

// A member of the backbone becomes a bridge instead.
bool Cell::is_stranded() const {
  const fleet::FleetOptions& options = fleet.topology.options();
  return options.automatic && !options.directory && !options.sequencer &&
         fleet.topology.has_cell() && fleet.topology.lacks_bridge() && node_.admit().empty();
}

// All members lose their last bridge at once, and move together. One whose first request fails may
// have been cut off, so it then stays if the backbone has a bridge of its cell.
void Cell::seek_bridge() {
  fleet::Topology& topology = fleet.topology;
  if (!is_stranded()) return bridge_requests_.reset();
  const auto on_answer = [this](const auto& placement, const auto& seed) {
    if (!is_stranded()) return bridge_requests_.reset();
    if (placement && (placement->cell != node_.tags.get().at(fleet::cell_tag) ||
                      placement->cell != fleet.topology.options().cell))
      return move_to(placement->cell);
    if (placement) return join_bridge(placement->members);
    // All known agents may have been replaced.
    for (const auto* targets : {&node_.options().start_join, &node_.options().retry_join}) {
      for (const std::string& target : *targets) {
        if (!seed) node_.member().join_loop().report_missing(target);
      }
    }
    seek_bridge_later(placement.error());
  };
  std::vector<Endpoint> agents = fleet.roster.directories();
  for (const Endpoint& agent : topology.known_agents()) {
    if (std::ranges::count(agents, agent) == 0) agents.push_back(agent);
  }
  const bool deserted = bridge_requests_ == 0u && topology.lists_departed_candidate();
  request_placement(agents, deserted ? fleet::BridgeNeed::other_cell : fleet::BridgeNeed::any_cell,
                    on_answer);
}

void Cell::join_bridge(std::vector<Endpoint> bridges) {
  // The engine reconnects to those that it lists as failed.
  member::MembersMirror::Walk walk;
  node_.member().mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    if (row.status != MemberStatus::left && fleet.topology.can_bridge(row))
      std::erase(bridges, row.endpoint);
  });
  const std::size_t attempt = *bridge_requests_;
  seek_bridge_later({});  // a dial of a failed bridge takes much longer than its detection
  std::erase_if(bridges, [this](const Endpoint& bridge) { return dialing_.contains(bridge); });
  if (bridges.empty()) return;
  const Endpoint bridge = *dialing_.insert(bridges[attempt % bridges.size()]).first;
  const auto on_done = [this, bridge,
                        cell = fleet.topology.options().cell](const events::Done& done) {
    dialing_.erase(bridge);
    if (done.result != CommandResult::ok)
      return context_.log.refused("cell move")
          .warn("fleet: Failed to join a bridge, will retry: {}", to_text(done.result));
    if (cell == fleet.topology.options().cell)
      return void(context_.commands.send(commands::Announce{}, {}));
    // The member has moved on meanwhile.
    end_peers([&](const auto& row) { return fleet::find_tag(row.tags, fleet::cell_tag) == cell; });
  };
  node_.member().joiner().dial(bridge, node_.member().join_loop().keeps_old_events(), on_done);
}

// The pauses have no jitter, because a member that stays behind would fail the peers that have
// moved.
void Cell::seek_bridge_later(const Error& error) {
  if (!error.empty()) {
    context_.log.refused("cell move")
        .warn("fleet: Failed to move to a cell that has a bridge, will retry: {}", error.text);
  }
  const Duration scaled = static_cast<Duration::rep>(node_.member().mirror().living()) *
                          bridge_request_pause_per_member;
  const Backoff backoff{bridge_request_pause_min, std::max(bridge_request_pause_max, scaled)};
  seek_bridge_.after(backoff.delay((*bridge_requests_)++));
}

// The new cell would fail the live peers that this member passed on, and take the rows of the
// others for evidence about their later runs.
void Cell::move_to(const std::string& cell) {
  fleet.topology.assign_cell(cell);
  fleet.view.on_cell_changed();
  bridge_requests_ = 1;  // the rows of an earlier stay say nothing about this cell
  enter_cell(cell, [this](const Error& error) {
    error.empty() ? seek_bridge_.after({}) : seek_bridge_later(error);
  });
  end_peers([](const member::MemberView&) { return true; });
}

void Cell::end_peers(const std::function<bool(const member::MemberView&)>& ends) {
  member::MembersMirror::Walk walk;
  node_.member().mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    if (ends(row))
      context_.commands.send(commands::ForceLeave{.name = row.name, .prune = true, .ended = true},
                             {});
  });
}

void Cell::resume_joins(const Error& error) {
  for (const auto& [target, lookup] : std::exchange(awaiting_cell_, {}))
    error.empty() ? redirect(target, lookup) : lookup.done(std::unexpected(error.text));
}

// Replaces the addresses of seeds with those of members of this cell.
void Cell::redirect(member::JoinTarget target, const member::Lookup& lookup) {
  if (!fleet.topology.has_cell()) {
    awaiting_cell_.emplace_back(target, lookup);
    if (awaiting_cell_.size() == 1) collect_seeds(lookup, target.endpoints);
    return;
  }
  const fleet::FleetOptions& options = fleet.topology.options();
  std::vector<Endpoint> seeds = target.endpoints;
  const bool is_seed = std::erase_if(seeds, is_own_) > 0;
  if (seeds.empty()) return lookup.done(target);
  // Bridges merge a split cell. Partition checks of all agents would overload the seeds.
  const member::MembersMirror& cell = node_.member().mirror();
  if (lookup.background && cell.living() > 1 && !fleet.topology.lacks_bridge()) {
    if (!options.serf) {
      add_seeds(seeds, lookup.target);
      return lookup.done(member::JoinTarget{});
    }
    // A Serf member logs an error for each placement request.
    member::MembersMirror::Walk walk;
    cell.visit_more(walk, SIZE_MAX,
                    [&](const member::MemberView& row) { std::erase(seeds, row.endpoint); });
    if (seeds.empty()) return lookup.done(target);
  }
  const auto on_answer = [this, &options, seeds, target, is_seed, lookup](
                             const auto& placement, const auto& seed) mutable {
    // A silent seed may start later. An agent that a seed has refused must stay out.
    if (!options.serf && (placement || !seed)) add_seeds(seeds, lookup.target);
    if (placement) {
      if (options.serf) add_seeds({*seed}, lookup.target);
      on_placement(*placement, *seed);
      target.endpoints = placement->members;
    } else if (seed || !(options.serf || is_seed)) {
      return lookup.done(std::unexpected(placement.error()));
    }
    lookup.done(target);
  };
  request_placement(seeds, fleet::BridgeNeed::none, on_answer);
}

// As in a flat cluster, only a configured target is sought again after it has left.
void Cell::add_seeds(const std::vector<Endpoint>& seeds, const std::string& target) {
  const bool configured = std::ranges::count(node_.options().start_join, target) > 0 ||
                          std::ranges::count(node_.options().retry_join, target) > 0;
  fleet.topology.add_seeds(seeds, configured ? target : "");
}

void Cell::on_placement(const fleet::Placement& placement, const Endpoint& seed) {
  const fleet::FleetOptions& options = fleet.topology.options();
  if (placement.seed_cell != options.cell) {
    fleet.topology.expect_other_cells();
    expects_fleet_ = true;
  }
  if (node_.member().mirror().living() > 1) return;
  if (placement.alive <= 1 && placement.members.front() == options.advertise)
    fleet.topology.end_start_delay();
  if (placement.alive == 0) {
    new_cell_ = true;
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

bool Cell::notify_directories(std::optional<fleet::LeaveAnnouncement>& notice, bool is_due) {
  if (!notice)
    notice.emplace(fleet.channels, node_.member().name(), fleet.topology.options().advertise,
                   fleet.roster.directories());
  if (!is_due && !notice->finished(context_.host.now())) return false;
  fleet.view.hand_over_leaves(notice->is_acked());
  return true;
}

// A directory reports a leave only once the cell has, and may have crashed since its first ack.
bool Cell::finish_leave() {
  if (!leave_) return true;
  if (leave_->is_acked() &&
      !notify_directories(repeated_leave_, repeated_leave_ && repeated_leave_->is_acked()))
    return false;
  return !fleet.view.relayed_leaves.is_handing_over();
}

bool Cell::force_leave(const std::string& name, bool prune, const Done& done) {
  const auto row = node_.member().mirror().find(name);
  // A failed sequencer keeps its topics until it has also left the backbone. A member that has left
  // may since have failed in another cell.
  const bool is_local =
      row && row->status != MemberStatus::left && !fleet::find_tag(row->tags, order::sequencer_tag);
  is_local ? fleet.requests.force_leave_at_directories(name, prune)
           : fleet.requests.force_leave(name, prune, done, !fleet.view.remembered(name).empty());
  return !is_local;
}

ViewStatus Cell::view() {
  if (fleet.topology.options().directory && !fleet.view.complete())
    return {.incomplete = "the directory lacks members of other cells",
            .loading = fleet.view.loading(),
            .stale = true};
  return {.stale = fleet.view.stale()};
}

// In a flat cluster, an established peer would list them as failed. Serf members ignore roll calls.
bool Cell::rules_out(std::vector<Endpoint> peers) {
  fleet::Topology& topology = fleet.topology;
  if (topology.options().serf || topology.backbone() == nullptr) return false;
  if (!saved_peers_call_) {
    const auto count = static_cast<std::uint16_t>(std::min<std::size_t>(peers.size(), UINT16_MAX));
    const auto done = [this](const std::vector<Endpoint>& present) {
      if (!present.empty()) saved_peers_call_.reset();
    };
    saved_peers_call_.emplace(fleet.roll_calls,
                              fleet::RollCall::Options{.cell = topology.options().cell,
                                                       .agents = std::move(peers),
                                                       .called_max = count,
                                                       .enough = count,
                                                       .done = done});
  }
  const auto is_listed = [this](const Endpoint& sibling) {
    return node_.member().join_loop().has_peer_at(sibling);
  };
  return saved_peers_call_->has_ended() && topology.connected() &&
         topology.lists_other_cell(MemberStatus::alive) &&
         std::ranges::all_of(topology.siblings(), is_listed);
}

bool Cell::is_joined() {
  if (joined_fleet_) return true;
  // A directory that was alone takes the first other cell for a new one, and stays complete.
  const bool loads_rows = fleet.topology.options().directory && fleet.view.complete() &&
                          fleet.view.stale() && fleet.view.unreachable_cells().empty();
  // A seed that has founded a backbone can meet the fleet before the rest of its own cell.
  const bool lacks_siblings = node_.member().join_monitor().state() == member::JoinState::alone &&
                              !fleet.topology.siblings().empty();
  joined_fleet_ = fleet.topology.connected() && fleet.topology.has_cell_table() &&
                  fleet.channels.context().fleet->has_remote_peers() && !loads_rows &&
                  !lacks_siblings;
  return joined_fleet_;
}

}  // namespace starling::node
