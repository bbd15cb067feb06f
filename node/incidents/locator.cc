#include "node/incidents/locator.h"

#include <algorithm>

#include "core/swim/tree_position.h"
#include "core/swim/versions.h"
#include "node/incidents/racks.h"
#include "node/member/mirror/tag_text.h"

namespace starling::incidents {
namespace {

using namespace std::chrono_literals;
using member::format_text;

// The pause between evaluations grows with their cost.
constexpr Duration evaluation_interval = 200ms, pause_per_row = 1us, pause_per_host = 30us;
// In a minority, at least every second probe fails.
constexpr Duration no_majority_lifetime = 3 * path_report_interval;
// The hosts of a rack fail further apart if their detection time is longer.
constexpr Duration spread_per_hold = 3s;
constexpr Duration majority_lifetime = 10s;
constexpr std::size_t left_cells_max = 4096, paths_named_max = 4, unanswered_max = 5;

// Numbers the values of a tag. The empty value is 0.
struct Groups {
  std::map<std::string, std::uint32_t, std::less<>> numbers{{"", 0}};
  std::vector<std::string> names{""};

  std::uint32_t number_of(std::string_view name) {
    if (const auto known = numbers.find(name); known != numbers.end()) return known->second;
    return numbers[names.emplace_back(name)] = static_cast<std::uint32_t>(numbers.size());
  }
};

bool observes(const member::MemberView& row) {
  return (row.versions.abilities & ability_heartbeats) != 0;
}

DetectTime detect_time_for(const member::MemberView& row, member::Member& observer) {
  const SwimOptions& swim = observer.engine().options().swim;
  const std::string_view tag = member::find_tag(row.tags, detect_tag).value_or("");
  const DetectTime time = detect_time_from(tag).value_or(swim.detect_others);
  return !time.is_enforced() && observes(row) && tag.empty() ? swim.detect_default : time;
}

}  // namespace

struct Locator::Census {
  member::MembersMirror::Walk walk;
  std::vector<Host> hosts;
  std::vector<std::uint32_t> rows, members;  // of each host: its own row, and the number of all
  std::map<Endpoint, std::size_t> failed;    // the members at one address are one host
  Groups zones, racks;
  int patience = 1;            // the greatest patience_for() a failed host
  std::size_t responding = 0;  // the live hosts that are not in `silent_`

  void add(const member::MemberView& row, const Locator& locator) {
    const bool has_failed = row.status == MemberStatus::failed, hosted = is_hosted(row.versions);
    if (!has_failed && (hosted || !member::is_live_status(row.status))) return;
    const auto tag = [&](std::string_view key) {
      return member::find_tag(row.tags, key).value_or("");
    };
    if (has_failed && locator.left_cells_.contains(tag("cell"))) return;
    responding += !has_failed && !locator.silent_.contains(row.name);
    const std::size_t index =
        has_failed ? failed.try_emplace(row.endpoint, hosts.size()).first->second : hosts.size();
    if (index == hosts.size()) {
      hosts.push_back({.failed = true});
      rows.push_back(*locator.member_.mirror().row_of(row.name));
      members.push_back(0);
    }
    ++members[index];
    if (hosted) return;
    const bool by_cell = locator.options_.source == Source::backbone;
    const std::string_view zone = tag(zone_tag);
    const std::string rack = by_cell ? std::string(tag("cell")) : rack_name(row.tags);
    if (members[index] > 1) rows[index] = *locator.member_.mirror().row_of(row.name);
    if (has_failed) patience = std::max(patience, locator.patience_for(row));
    hosts[index] = {
        .id = host_id(row.name),
        // A cell is only a part of its zone.
        .zone = by_cell || locator.context_.fleet == nullptr ? zones.number_of(zone) : 0,
        .rack = racks.number_of(rack),
        .failed = has_failed,
        .observes = observes(row),
        .observed = static_cast<bool>(detect_time_for(row, locator.member_))};
  }
};

Locator::Locator(member::Member& member, List& list, Options options)
    : member_(member), list_(list), options_(options) {
  member.attach(*this);
}

TraceSet Locator::traces() {
  using enum TraceKind;
  TraceSet all = 0;
  for (const TraceKind kind :
       {path_degraded, path_recovered, path_narrow, quorum_result, quorum_short, heartbeat_failed,
        suspect_timed_out, probe_failed, process_ended, heartbeat_resumed, dry_run_failure,
        host_failed, member_dead})
    all |= trace_bit(kind);
  return all;
}

void Locator::on_member(const events::Member& event) {
  if (event.change == MemberEventKind::failed && options_.source == Source::cluster) {
    const auto cause = causes_.extract(std::string(event.name));
    list_.add_failure(event.name, cause ? cause.mapped() : "reported by a peer");
  }
  if (event.change == MemberEventKind::join) on_response(event.name);
  if (event.change == MemberEventKind::leave && silent_.erase(std::string(event.name)) > 0)
    schedule();
  if (options_.source == Source::backbone) track_left_cells(event);
  if (event.status == MemberStatus::failed || has_findings_ || census_) schedule();
}

void Locator::track_left_cells(const events::Member& event) {
  const bool leaves = event.change == MemberEventKind::leave;
  if (!leaves && event.change != MemberEventKind::failed) return;
  const std::string cell(
      member::find_tag(member_.mirror().find(event.name)->tags, "cell").value_or(""));
  left_cells_.erase(cell);
  if (leaves && left_cells_.size() < left_cells_max) left_cells_.insert(cell);
}

void Locator::on_trace(const events::Trace& trace) {
  gossip_.on_trace(trace);
  const auto note = [&](std::string cause) {
    if (causes_.size() == Report::history_max) causes_.clear();
    causes_.try_emplace(std::string(trace.name), std::move(cause));
  };
  const Instant now = context_.host.now();
  switch (trace.kind) {
    case TraceKind::path_degraded:
      if (trace.text == to_text(PathState::unreachable)) on_no_majority(trace.name);
      return;
    case TraceKind::quorum_result:
      if (trace.text == to_text(QuorumResult::alive)) return on_response(trace.name);
      if (trace.text == to_text(QuorumResult::gone)) return on_verdict(trace);
      // After a mass failure, a member of the majority runs out of probes, and so has no replies.
      if (trace.text == to_text(QuorumResult::no_majority) ||
          (trace.number == 0 && now >= majority_at_ + majority_lifetime))
        on_no_majority(trace.name);
      return;
    case TraceKind::heartbeat_failed:
      on_verdict(trace);
      return note("it stopped acking heartbeats");
    case TraceKind::suspect_timed_out:
      if (now < no_majority_until_) on_no_majority(trace.name);
      return note("it did not refute a suspicion");
    case TraceKind::probe_acked:
    case TraceKind::probe_stream_acked:
      if (member_.engine().options().plain_memberlist()) on_plain_probe(trace.name, true);
      return;
    case TraceKind::probe_failed:
      if (member_.engine().options().plain_memberlist()) on_plain_probe(trace.name, false);
      if (now < no_majority_until_) no_majority_until_ = now + no_majority_lifetime;
      return;
    case TraceKind::process_ended:
      note("its process exited");
      [[fallthrough]];
    case TraceKind::heartbeat_resumed:
    case TraceKind::dry_run_failure:
      return on_response(trace.name);
    case TraceKind::host_failed:
      return note("its host stopped responding");
    case TraceKind::member_dead:
      if (trace.from != member_.name() && silent_.erase(std::string(trace.name)) > 0) schedule();
      return note(format_text("declared dead by {}", trace.from));
    default:
      return;
  }
}

// The incident starts at once, because the failure of that peer may be the next event.
void Locator::on_no_majority(std::string_view silent) {
  const auto row = member_.mirror().find(silent);
  if (!row || row->status != MemberStatus::alive || is_hosted(row->versions) || !member_.stays())
    return;
  if (!isolated_ && is_supported(silent)) return;
  silent_.emplace(silent);
  no_majority_until_ = context_.host.now() + no_majority_lifetime;
  if (!std::exchange(isolated_, true))
    list_.set(options_.source, {isolation("")}, 1, options_.hold_min);
  schedule();
}

// Memberlist mode has no quorum probes.
void Locator::on_plain_probe(std::string_view name, bool acked) {
  if (acked) {
    unanswered_.clear();
    no_majority_until_ = Instant::min();
    return isolated_ ? schedule() : void();
  }
  if (unanswered_.size() < unanswered_max) unanswered_.emplace(name);
  if (unanswered_.size() >= std::min(unanswered_max, member_.mirror().living() - 1))
    on_no_majority(name);
}

void Locator::on_verdict(const events::Trace& trace) {
  if (trace.number == 0) return on_no_majority(trace.name);  // a pair has no voter
  majority_at_ = context_.host.now();
  no_majority_until_ = Instant::min();
  on_response(trace.name);
}

void Locator::on_response(std::string_view name) {
  if (silent_.empty() || silent_.erase(std::string(name)) == 0) return;
  no_majority_until_ = Instant::min();
  schedule();
}

std::string_view Locator::own_cell() const {
  const auto own = member_.mirror().find(member_.name());
  if (!own || (options_.source == Source::cluster && context_.fleet == nullptr)) return "";
  return member::find_tag(own->tags, "cell").value_or("");
}

Incident Locator::isolation(std::string_view evidence) const {
  const std::string text = format_text("at least half of its peers do not respond{}", evidence);
  Incident incident = options_.source == Source::backbone
                          ? make_incident(Kind::cut_off, own_cell(), text)
                          : make_incident(Kind::isolated, member_.name(), text);
  if (options_.source == Source::backbone) return incident;  // Source::bridges counts the cell
  incident.members = {member_.name()};
  incident.affected = 1;
  return incident;
}

void Locator::schedule() {
  changed_ = true;
  evaluate_.at(std::max(next_evaluation_, context_.host.now()));
}

void Locator::evaluate() {
  if (!census_) {
    census_ = std::make_shared<Census>();
    changed_ = false;
    if (context_.host.now() >= no_majority_until_) {
      std::erase_if(silent_, [this](const std::string& name) {
        return member_.mirror().find(name).value_or(member::MemberView{}).status !=
               MemberStatus::failed;
      });
    }
  }
  const member::MembersMirror& mirror = member_.mirror();
  if (mirror.visit_more(census_->walk, member::MembersMirror::rows_per_poll,
                        [this](const member::MemberView& row) { census_->add(row, *this); }))
    return evaluate_.after({});
  next_evaluation_ = context_.host.now() + evaluation_interval + mirror.rows() * pause_per_row +
                     std::ssize(census_->hosts) * pause_per_host;
  conclude(*std::exchange(census_, nullptr));
  if (changed_) schedule();
}

void Locator::conclude(const Census& census) {
  const std::vector<DegradedPath> paths = gossip_.degraded();
  Evidence evidence{census.hosts, paths, gossip_.key_max()};
  if (options_.source == Source::backbone) {  // it still lists the bridges that were replaced
    evidence.group_hosts_min = 1;
    evidence.failed_percent_min = 100;
  }
  std::vector<Incident> incidents;
  std::string lost_zones;
  explained_.clear();
  for (const Finding& finding : localize(evidence)) {
    describe(census, finding, incidents);
    if (finding.kind == Kind::zone_down)
      lost_zones.append(lost_zones.empty() ? "; silent zones: " : ", ")
          .append(census.zones.names[finding.subject]);
    for (const Finding::Path& path : finding.degraded) {
      if (finding.kind < Kind::host_lossy ||
          (finding.kind == Kind::host_lossy && finding.subject != path.target))
        explained_.insert(sample_key(census.hosts[path.observer].id, census.hosts[path.target].id));
    }
  }
  const bool lacks_majority = context_.host.now() < no_majority_until_;
  if (lacks_majority) evaluate_.at(no_majority_until_);
  isolated_ =
      isolated_ && !silent_.empty() && (lacks_majority || silent_.size() >= census.responding);
  has_findings_ = isolated_ || !census.failed.empty() || !paths.empty();
  if (isolated_) incidents = {isolation(lost_zones)};
  std::vector<Endpoint> cut_off;
  for (const DegradedPath& path : paths) {
    if (path.observer != path.target || isolated_) continue;
    const auto host = std::ranges::find(census.hosts, path.target, &Host::id);
    if (host != census.hosts.end())
      cut_off.push_back(
          row_of(census, static_cast<std::size_t>(host - census.hosts.begin())).endpoint);
  }
  on_cut_off(cut_off);  // first, because it may continue an isolation that ends here
  list_.set(options_.source, std::move(incidents), census.patience, options_.hold_min);
}

member::MemberView Locator::row_of(const Census& census, std::size_t host) const {
  member::MemberView found;
  member::MembersMirror::Walk walk(census.rows[host]);
  member_.mirror().visit_more(walk, 1, [&](const member::MemberView& row) { found = row; });
  return found;
}

int Locator::patience_for(const member::MemberView& row) const {
  if (options_.source != Source::backbone && rack_name(row.tags).empty() &&
      member::find_tag(row.tags, zone_tag).value_or("").empty())
    return 1;
  const DetectTime time = detect_time_for(row, member_);
  const Duration spread =
      time.is_enforced() ? time.within : 30 * member_.engine().options().swim.probe_interval;
  return static_cast<int>(spread / spread_per_hold) + 1;
}

bool Locator::explains(std::string_view observer, std::string_view member) const {
  return explained_.contains(sample_key(host_id(observer), host_id(member)));
}

void Locator::describe(const Census& census, const Finding& finding,
                       std::vector<Incident>& out) const {
  const auto name_of = [&](std::uint32_t host) { return std::string(row_of(census, host).name); };
  const bool backbone = options_.source == Source::backbone;
  std::vector<std::uint32_t> affected = finding.failed;
  std::string evidence =
      !affected.empty()
          ? format_text("{} of {} {} have failed", affected.size(), finding.total,
                        backbone             ? "bridges"
                        : own_cell().empty() ? "hosts"
                                             : format_text("hosts in cell {}", own_cell()))
      : finding.total > 0 ? format_text("{} of {} paths", finding.degraded.size(), finding.total)
                          : format_text("{} in total", finding.degraded.size());
  for (std::size_t named = 0; const auto& [observer, target, state] : finding.degraded) {
    if (named++ < paths_named_max) {
      evidence +=
          format_text("{} {} -> {} {}", named == 1 ? ":" : ",", name_of(observer), name_of(target),
                      state == PathState::healthy ? "narrow" : to_text(state));
    }
    for (const std::uint32_t end : {observer, target}) {
      if (std::ranges::count(affected, end) == 0) affected.push_back(end);
    }
  }
  const auto select = [&](std::uint32_t Host::*group) {
    if (!finding.failed.empty()) return;
    affected.clear();
    for (std::uint32_t host = 0; host < census.hosts.size(); ++host) {
      if (census.hosts[host].*group == finding.subject) affected.push_back(host);
    }
  };
  const auto add = [&](Kind kind, std::string_view subject) {
    Incident& incident = out.emplace_back(make_incident(kind, subject, evidence));
    std::map<std::uint32_t, std::uint64_t> cells;  // the largest size that a bridge has published
    for (const std::uint32_t host : affected) {
      std::uint64_t members = census.members[host];
      if (backbone) {
        std::uint64_t& counted = cells[census.hosts[host].rack];
        members = std::max(counted, options_.cell_size(row_of(census, host))) - counted;
        counted += members;
      }
      incident.affected += members;
      if (incident.members.size() < Incident::members_max)
        incident.members.push_back(name_of(host));
    }
  };
  const std::vector<std::string>& zones = census.zones.names;
  switch (finding.kind) {
    case Kind::zone_down:
    case Kind::zone_lossy:
      select(&Host::zone);
      return add(finding.kind, zones[finding.subject]);
    case Kind::rack_down:
    case Kind::rack_lossy:
      select(&Host::rack);
      return add(!backbone                ? finding.kind
                 : finding.failed.empty() ? Kind::cell_lossy
                                          : Kind::cell_down,
                 census.racks.names[finding.subject]);
    case Kind::link_down:
    case Kind::link_lossy: {
      const auto [first, second] = std::minmax(zones[finding.subject], zones[finding.other_zone]);
      return add(finding.kind, format_text("{} and {}", first, second));
    }
    case Kind::host_lossy:
      affected = {finding.subject};
      return backbone ? void() : add(finding.kind, name_of(finding.subject));
    case Kind::host_down:
      if (backbone) return;
      evidence.clear();
      if (finding.failed.size() > subjects_max) return add(finding.kind, many_subjects);
      for (const std::uint32_t host : finding.failed) {
        const std::vector<Failure>& failures = list_.report().failures;
        const auto failure = std::ranges::find(failures, name_of(host), &Failure::member);
        evidence = failure == failures.end() ? "it is listed as failed" : failure->cause;
        affected = {host};
        add(finding.kind, name_of(host));
      }
      return;
    default:
      if (backbone || own_cell().empty())
        return add(finding.kind, backbone ? "backbone" : "cluster");
      if (finding.kind == Kind::network_lossy) return add(Kind::cell_lossy, own_cell());
      return add(finding.kind, format_text("cell {}", own_cell()));
  }
}

}  // namespace starling::incidents
