#include "node/fleet/incident_exchange.h"

#include <ranges>

#include "core/swim/tree_position.h"

namespace starling::fleet {
namespace {

using incidents::Incident;
using incidents::Report;
using incidents::Source;

constexpr Duration incident_step = std::chrono::milliseconds(250),
                   incident_timeout = std::chrono::seconds(1);
// By default, the backbone replaces a paused bridge long before its cell would fail it.
constexpr Duration tolerated_pause = std::chrono::seconds(4);
// The cell must learn of its isolation before the members of other cells fail.
constexpr Duration cut_off_roll_call_interval = std::chrono::milliseconds(100);
constexpr Duration incident_refresh_interval = std::chrono::seconds(20);
// A directory then forgets a cell's incidents.
constexpr Duration report_lifetime = 3 * incident_refresh_interval;
// A thousand cells with 16 failed hosts each take half of this, and are merged every 2 s.
constexpr std::size_t cell_incidents_bytes_max = 4u << 20, reporting_cells_max = 4096;
constexpr Duration merge_pause_per_byte = std::chrono::microseconds(1),
                   merge_pause_per_host = std::chrono::microseconds(100);

bool is_cut_off(const Incident& incident) {
  return incidents::kind_named(incident.kind) == incidents::Kind::cut_off;
}

bool is_local(const Incident& incident) {
  return incidents::info_of(incidents::kind_named(incident.kind)).local;
}

// Returns true if a cell's incidents name this failed host, or count some without naming them.
bool may_cover(const std::vector<Incident>& incidents, const member::MemberView& host) {
  return std::ranges::any_of(incidents, [&host](const Incident& incident) {
    using enum incidents::Kind;
    const incidents::Kind kind = incidents::kind_named(incident.kind);
    if (kind != host_down && kind > rack_down) return false;
    if (incident.subject == incidents::many_subjects) return true;
    if (kind == host_down) return incident.subject == host.name;
    if (kind == rack_down) return incident.subject == incidents::rack_name(host.tags);
    return kind != zone_down || incident.subject == find_tag(host.tags, zone_tag);
  });
}

// The hosts for which each bridge of another cell stands in a roll call.
class Weights {
 public:
  explicit Weights(Topology& topology) {
    for (const CellInfo& cell : topology.cells()) {
      if (cell.name == topology.options().cell) {
        own_ = static_cast<double>(cell.summary.hosts);
        total_ += own_;
        topology.cell().mirror().any_of({.statuses = {MemberStatus::failed}}, [&](const auto& row) {
          total_ += !incidents::is_hosted(row.versions);
          return false;
        });
        continue;
      }
      const std::span all(cell.bridges.empty() ? cell.candidates : cell.bridges);
      add(all.first(std::min<std::size_t>(all.size(), Topology::bridges_per_cell)),
          static_cast<double>(cell.summary.hosts));
    }
    if (!others_.empty()) return;
    // Without the backbone's table, half of the agent's contacts suffice.
    const std::vector<Endpoint> contacts = topology.remote_agents();
    own_ = total_ = 1;
    add(contacts, static_cast<double>(contacts.size()));
  }

  std::vector<Endpoint> agents() const {
    const auto keys = std::views::keys(others_);
    return {keys.begin(), keys.end()};
  }
  // `present` is the result of a roll call of agents(), which may have been a sample.
  bool is_majority(const std::vector<Endpoint>& present) const {
    double reached = 0;
    for (const Endpoint& agent : present) reached += others_.at(agent);
    reached *= std::max(1.0, static_cast<double>(others_.size()) / RollCall::agents_max);
    return 2 * (own_ + reached) > total_;
  }

 private:
  void add(std::span<const Endpoint> agents, double members) {
    total_ += members;
    for (const Endpoint& agent : agents)
      others_[agent] = members / static_cast<double>(agents.size());
  }

  std::map<Endpoint, double> others_;
  double own_ = 0, total_ = 0;
};

}  // namespace

IncidentExchange::IncidentExchange(Topology& topology, Channels& channels, Roster& roster,
                                   RollCalls& roll_calls, const FleetVote& vote, View& view,
                                   incidents::List& list, incidents::Locator& cell_locator)
    : topology_(topology),
      channels_(channels),
      roster_(roster),
      roll_calls_(roll_calls),
      vote_(vote),
      view_(view),
      list_(list),
      cell_locator_(cell_locator),
      report_server_(channels, {.kind = ChannelKind::incidents,
                                .calls_max = 64,
                                .available = [this] { return topology_.has_backbone_table(); },
                                .handler = [this](Bytes, const auto& reply) { serve(*reply); }}),
      cell_server_(channels, {.kind = ChannelKind::cell_incidents,
                              .available = [this] { return topology_.options().directory; },
                              .handler = [this](Bytes request,
                                                const auto& reply) { receive(request, *reply); }}) {
  backbone_ = topology.backbone_changes.add([this](member::Member* backbone) {
    locator_ = nullptr;
    if (backbone == nullptr) return list_.set(Source::backbone, {});
    member::Member& cell = topology_.cell();
    const bool has_time =
        detect_time_from(find_tag(cell.mirror().find(cell.name())->tags, detect_tag).value_or(""))
            .has_value();
    locator_ = std::make_unique<incidents::Locator>(
        *backbone, list_,
        incidents::Locator::Options{
            .source = Source::backbone,
            .seed = topology_.options().seed + 1,
            .hold_min = has_time ? Duration{} : tolerated_pause,
            .cell_size = [this](const member::MemberView& row) {
              const std::string_view name = find_tag(row.tags, cell_tag).value_or("");
              return view_.recount(name, {.alive = summary_of(row).alive}).alive;
            }});
    locator_->is_supported = [this](std::string_view name) {
      return vote_.on_backbone() && vote_.on_backbone()->supports(name);
    };
    publish_.after(incident_timeout);
    share_.after(incident_timeout);
  });
  if (topology.options().directory) {
    racks_.emplace(view.members(), [this] { merge_.after(merge_pause_); });
    expired_ = view.cell_expired.add([this] {
      merge_.after(merge_pause_);
      if (locator_) locator_->schedule();  // the cell's bridges may be inherited rows
    });
    list.judge = std::bind_front(&incidents::Racks::judge, &*racks_);
  }
  cell_locator.is_supported = std::bind_front(&FleetVote::Observer::supports, &vote.in_cell());
  cell_locator.on_cut_off = std::bind_front(&IncidentExchange::on_cut_off, this);
  changes_ = list.changes.add([this](const Incident& incident) {
    if (locator_ && is_cut_off(incident)) share_.after({});
    if (locator_) publish_.at(published_at_ + incident_step);
  });
  rows_ = topology.cell().mirror().changes().add([this](const auto& change) {
    if (change.event.change != MemberEventKind::join || !may_be_cut_off()) return;
    backbone_call_ = nullptr;  // a partition may have ended
    share_.after({});
  });
  confirmed_ = view.confirmed_failures.add([this](std::uint32_t index) {
    member::MembersMirror::Walk walk(index);
    view_.members().visit_more(
        walk, 1, [this](const member::MemberView& row) { cell_locator_.on_response(row.name); });
  });
  failures_ = view.remote_changes.add([this](const events::Member& row, MemberStatus before) {
    if (racks_ && locator_) locator_->on_cell_size();
    if (racks_ && (row.status == MemberStatus::failed || before == MemberStatus::failed))
      merge_.after(incident_timeout);
    if (row.change == MemberEventKind::failed && member::is_live_status(before))
      list_.add_failure(row.name, "reported from another cell");
  });
}

IncidentExchange::~IncidentExchange() {
  cell_locator_.on_cut_off = [](auto) {};
  cell_locator_.is_supported = [](auto) { return false; };
  list_.judge = nullptr;
}

// The successor of a failed bridge may never get the backbone's table.
bool IncidentExchange::may_be_cut_off() const {
  if (!locator_) return false;
  if (std::ranges::any_of(list_.open(Source::backbone), is_cut_off)) return true;
  return topology_.is_joining() && topology_.knows_other_cells() &&
         topology_.cell().mirror().any_of({.statuses = {MemberStatus::failed}},
                                          [](const auto&) { return true; });
}

// The cell is not cut off if most members' bridges respond on the gossip port, or if a directory
// reaches most members.
void IncidentExchange::share_cut_off() {
  const auto share = [this](bool cut_off) {
    backbone_call_ = nullptr;
    majority_call_ = nullptr;
    cell_locator_.share_cut_off(cut_off);
  };
  if (locator_ && (topology_.is_joining() || std::ranges::any_of(list_.report().open, is_cut_off)))
    share_.after(incident_timeout);
  if (!may_be_cut_off()) return share(false);
  if (backbone_call_) return;
  const Weights weights(topology_);
  backbone_call_ = std::make_unique<RollCall>(
      roll_calls_,
      RollCall::Options{.cell = {},
                        .agents = weights.agents(),
                        .enough = RollCall::agents_max,
                        .interval = cut_off_roll_call_interval,
                        .done = [share, weights](const std::vector<Endpoint>& present) {
                          share(!weights.is_majority(present));
                        }});
  Call::Options call = vote_.majority_call();
  call.on_end = [share](std::string_view error) {
    if (error.empty()) share(false);
  };
  majority_call_ = std::make_unique<Call>(channels_, std::move(call));
}

// A single bridge may itself be cut off from its cell's uplink.
void IncidentExchange::on_cut_off(std::span<const Endpoint> reporters) {
  const std::vector<Endpoint> bridges =
      reporters.empty() ? std::vector<Endpoint>() : topology_.bridges();
  const auto count = std::ranges::count_if(
      bridges, [&](const Endpoint& bridge) { return std::ranges::count(reporters, bridge) > 0; });
  if (2 * count <= std::ssize(bridges)) return list_.set(Source::bridges, {});
  Incident incident =
      make_incident(incidents::Kind::cut_off, topology_.options().cell,
                    member::format_text("{} of {} bridges report it", count, bridges.size()));
  incident.members = {topology_.cell().name()};
  incident.affected = topology_.cell().mirror().living();
  Incident isolation =
      make_incident(incidents::Kind::isolated, topology_.cell().name(), "its cell is cut off");
  isolation.members = incident.members;
  isolation.affected = 1;
  // After a partition, the other side briefly receives the old reports.
  list_.set(Source::bridges, {isolation, incident}, 1,
            incidents::info_of(incidents::Kind::cut_off).hold);
}

void IncidentExchange::publish() {
  if (!locator_) return;
  publish_.after(incident_timeout);
  if (!topology_.is_first_bridge()) return void(published_ = {});
  CellIncidents own{topology_.options().cell, list_.open(Source::cluster)};
  // An empty report ends that of an earlier first bridge, whose findings a new agent lacks at
  // first.
  if (own.open.empty() && published_.first.empty() &&
      topology_.tenure() < incident_refresh_interval)
    return;
  if (std::ranges::any_of(own.open, is_local))
    own.open = {make_incident(incidents::Kind::cell_split, own.cell, own.open.front().summary)};
  while (own.open.size() > Report::history_max ||
         encode_fields(own).size() > Call::message_bytes_max) {
    own.open.pop_back();
    context_.log.refused("limit:fleet_incidents").warn("fleet: Too many incidents to send all");
  }
  const std::pair next(encode_fields(own), roster_.directories());
  const Instant now = context_.host.now();
  if (next == published_ && (own.open.empty() || now < published_at_ + incident_refresh_interval))
    return;
  // No directory still has an older report.
  if (next.first == published_.first && own.open.empty() && now >= published_at_ + report_lifetime)
    return;
  if (next.first != published_.first || !own.open.empty()) published_at_ = now;
  published_ = next;
  publications_.clear();
  const auto retry = [this](std::string_view error) {
    if (!error.empty()) published_.second.clear();
  };
  for (const Endpoint& directory : next.second) {
    publications_.emplace_back(channels_, Call::Options{.kind = ChannelKind::cell_incidents,
                                                        .servers = {directory},
                                                        .request = next.first,
                                                        .on_end = retry});
  }
}

void IncidentExchange::receive(Bytes request, Reply& reply) {
  auto message = read_message<CellIncidents>(request);
  if (!message || std::ranges::any_of(message->open, is_local))
    return reply.finish("invalid request");
  cells_.erase(message->cell);
  std::size_t bytes = request.size();
  for (const auto& [cell, received] : cells_) bytes += received.bytes;
  if (cells_.size() == reporting_cells_max || bytes > cell_incidents_bytes_max) {
    context_.log.refused("limit:fleet_incidents").warn("fleet: Too many cells have incidents");
  } else if (message->cell != topology_.options().cell && !message->open.empty()) {
    cells_[message->cell] = {std::move(message->open), context_.host.now(), request.size()};
  }
  merge_pause_ = incident_step + static_cast<int>(bytes) * merge_pause_per_byte;
  merge_.after(merge_pause_);
  reply.finish();
}

void IncidentExchange::merge_cells() {
  std::erase_if(cells_, [now = context_.host.now()](const auto& entry) {
    return now >= entry.second.at + report_lifetime;
  });
  std::vector<Incident> all;
  std::map<std::string, std::string_view, std::less<>> unreported;  // the evidence, by name
  // A cell whose last bridge has left cannot report its failed hosts.
  for (const std::string& cell :
       locator_ ? locator_->left_cells() : std::set<std::string, std::less<>>()) {
    for (const std::string& name : view_.failed_in_silent_cell(cell)) {
      cells_.erase(cell);
      unreported[name] = "its cell has no bridge";
    }
  }
  // A bridge that has started since a failure cannot report it either.
  const std::vector<View::FailedHost> hosts = view_.failed_hosts();
  int patience = 1;
  for (const View::FailedHost& host : hosts) {
    const auto report = cells_.find(std::string(host.cell));
    if (host.retained || (report != cells_.end() && may_cover(report->second.open, host.row)))
      continue;
    unreported.try_emplace(std::string(host.row.name), "it is listed as failed");
    if (host.age < report_lifetime)
      patience = std::max(patience, cell_locator_.patience_for(host.row));
  }
  if (!unreported.empty() || !hosts.empty())
    merge_.after(2 * incident_timeout + merge_pause_ + std::ssize(hosts) * merge_pause_per_host);
  // The bridge that has reported a host may no longer be able to report its return.
  const auto has_ended = [this](const Incident& incident) {
    const auto row = view_.members().find(incident.subject);
    return incidents::kind_named(incident.kind) == incidents::Kind::host_down && row &&
           row->status != MemberStatus::failed;
  };
  for (const auto& [cell, received] : cells_)
    std::ranges::remove_copy_if(received.open, std::back_inserter(all), has_ended);
  for (const auto& [name, evidence] : unreported) {
    all.push_back(make_incident(incidents::Kind::host_down, name, std::string(evidence)));
    all.back().members = {name};
    all.back().affected = 1;
  }
  racks_->judge(all);  // before many hosts become one incident
  // One more hold time lets the report of a cell, which names the cause, arrive first.
  list_.set(Source::other_cells, std::move(all), patience + 1);
  list_.update();
  if (!cells_.empty()) merge_.after(incident_refresh_interval);
}

// Each response is a report with a single entry, so that it fits in a message.
void IncidentExchange::serve(Reply& reply) const {
  const Report& own = list_.report();
  const auto send = [&](const Report& part) { reply.send(encode_fields(part)); };
  for (const Incident& incident : own.open) {
    if (!is_local(incident)) send({.open = {incident}});
  }
  for (const Incident& incident : own.ended) {
    if (!is_local(incident)) send({.ended = {incident}});
  }
  for (const incidents::Failure& failure : own.failures) send({.failures = {failure}});
  reply.finish();
}

void IncidentExchange::fetch(Done done) {
  if (topology_.options().directory) return done(list_.report());
  waiting_.push_back(std::move(done));
  if (!call_) ask(true);
}

// Without a directory, a bridge still has the incidents of the backbone.
void IncidentExchange::ask(bool directories) {
  const auto remote = std::make_shared<Report>();
  if (!directories)
    remote->incomplete = "no directory responds, so the hosts and racks of other cells are omitted";
  const auto add = [remote](Bytes response) {
    const Report part = read_message<Report>(response).value_or(Report{});
    std::ranges::copy(part.open, std::back_inserter(remote->open));
    std::ranges::copy(part.ended, std::back_inserter(remote->ended));
    std::ranges::copy(part.failures, std::back_inserter(remote->failures));
  };
  const auto end = [=, this](std::string_view error) {
    if (!error.empty() && directories) return ask(false);
    if (!error.empty() && !locator_)
      remote->incomplete = "no directory or bridge responds, so other cells are omitted";
    finish(*remote);
  };
  call_ = std::make_unique<Call>(
      channels_, Call::Options{.kind = ChannelKind::incidents,
                               .servers = directories ? roster_.directories() : topology_.bridges(),
                               .accept_timeout = incident_timeout,
                               .response_timeout = incident_timeout,
                               .on_response = add,
                               .on_end = end});
}

void IncidentExchange::finish(Report remote) {
  call_ = nullptr;
  // The directory has the whole of an incident, and this member the cause of a failure in its cell.
  Report own = list_.report();
  std::erase_if(own.open, [&](const Incident& part) {
    if (!part.is_about_failed_hosts() || part.members.empty()) return false;
    const auto row = topology_.cell().mirror().find(part.members.front());
    return row && std::ranges::any_of(remote.open, [&](const Incident& whole) {
             return whole.is_about_failed_hosts() &&
                    (whole.subject == row->name || whole.subject == incidents::many_subjects ||
                     whole.subject == incidents::rack_name(row->tags));
           });
  });
  std::swap(own.failures, remote.failures);
  remote.merge(own);
  for (const Done& done : std::exchange(waiting_, {})) done(remote);
}

}  // namespace starling::fleet
