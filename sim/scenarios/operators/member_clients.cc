#include "sim/scenarios/operators/member_clients.h"

#include "sim/scenarios/read_number.h"

namespace starling::sim {

using namespace std::chrono_literals;

void MemberClients::on_start(NodeId node, NodeHost& host) {
  Observer& observer = observers_[node];
  if (host.cell && site_.has(Feature::subscriptions)) {
    observer.remote_changes = host.cell->fleet.view.remote_changes.add(
        [this, node](events::Member row, MemberStatus before) {
          // A member that is first listed as failed has no event, but the same rules apply.
          if (before == MemberStatus::none && row.status == MemberStatus::failed)
            row.change = MemberEventKind::failed;
          on_member(node, row);
        });
  }
  const member::Tags& tags = host.node.tags.get();
  if (saved_tags_.contains(node) && (!tags.contains("v") || tags.at("v") != saved_tags_[node]))
    world_.violate(Rule::state_lost, node, "the tag v=" + saved_tags_[node]);
}

void MemberClients::on_ready(NodeId node) {
  look_up(node, Rule::ready_without_members);
  if (site_.has(Feature::serf_peers)) return;
  world_.at_instant(
      world_.now() + Site::spread_time_max, [=, this, process = world_.process(node)] {
        if (!world_.running(node) || world_.process(node) != process || world_.leaving(node) ||
            !site_.calm(site_.run(node).started))
          return;
        for (const NodeId observer : world_.running_nodes()) {
          if (site_.is_established(observer) && site_.same_cell(observer, node) &&
              !site_.lists_alive(observer, node))
            world_.violate(Rule::change_late, observer, "the join of " + name_of(node));
        }
      });
}

void MemberClients::on_exit(NodeId node, Exit) {
  observers_.erase(node);
}

void MemberClients::change_tag(NodeId node, bool has_service) {
  node::Node& inner = world_.host(node)->node;
  if (!inner.admit().empty()) return;
  member::Tags tags = inner.tags.get();
  const std::string value = tags["v"] = std::to_string(++tag_changes_);
  tags["svc.web"] = "80";
  if (!has_service && site_.withdraws_service(node)) tags.erase("svc.web");
  saved_tags_.erase(node);
  site_.after_spread([this, node, version = tag_changes_] { expect_tag(node, version); });
  ++observers_[node].open_changes;
  inner.tags.set(tags, [this, &inner, node, value](const Error& error) {
    --observers_[node].open_changes;
    if (error.empty() && site_.has(Feature::data_dir) && inner.tags.get().at("v") == value)
      saved_tags_[node] = value;
  });
}

void MemberClients::expect_tag(NodeId subject, std::uint64_t version) {
  if (site_.has(Feature::serf_peers)) return;
  for (const NodeId observer : world_.running_nodes()) {
    const auto row = world_.host(observer)->members().find(name_of(subject));
    if (!row || !site_.covers(observer, subject)) continue;
    std::uint64_t listed = 0;
    if (!read_number(fleet::find_tag(row->tags, "v").value_or(""), version, UINT64_MAX, listed))
      world_.violate(Rule::change_late, observer, "the tags of " + name_of(subject));
  }
}

std::optional<Violation> MemberClients::outdated_tags() const {
  for (const NodeId subject : world_.running_nodes()) {
    if (observers_.at(subject).open_changes > 0)
      return Violation{Rule::change_late, world_.now(), subject, "a change of tags has no result"};
    const std::string tags = member::encode_tags(world_.host(subject)->node.tags.get());
    for (const NodeId observer : world_.running_nodes()) {
      const auto row = world_.host(observer)->members().find(name_of(subject));
      const bool covered = site_.covers(observer, subject);
      if (!covered && !site_.subscribes(observer)) continue;
      if (covered || fleet::find_tag(tags, "svc.web") ? !row || row->tags != tags : row.has_value())
        return Violation{Rule::not_converged, world_.now(), observer,
                         "old tags of " + name_of(subject)};
    }
  }
  return std::nullopt;
}

void MemberClients::on_event(NodeId node, const Event& event) {
  if (const auto* const row = event.as<events::Member>()) on_member(node, *row);
}

void MemberClients::on_member(NodeId observer, const events::Member& row) {
  const std::optional<NodeId> named = node_with_name(row.name, Site::machines_max);
  if (!named) return world_.violate(Rule::unknown_name, observer, std::string(row.name));
  const NodeId subject = *named;
  std::set<NodeId>& alive = observers_[observer].alive;
  if (!row.change || row.change == MemberEventKind::update) {
    if (row.status == MemberStatus::alive && !alive.contains(subject) &&
        site_.same_cell(observer, subject))
      world_.violate(Rule::join_unreported, observer, name_of(subject));
    return;
  }
  row.change == MemberEventKind::join ? void(alive.insert(subject)) : void(alive.erase(subject));
  if (row.change == MemberEventKind::reap &&
      (site_.same_cell(observer, subject) || site_.is_seed(observer)) &&
      !site_.pruned.contains(subject) && !site_.has(Feature::early_reaping))
    world_.violate(Rule::reaped_too_early, observer, name_of(subject));
  if (row.change != MemberEventKind::failed) return;
  // Without a majority, only the suspicion timeout can fail a member.
  if (world_.now() < site_.minority_since + 3s && site_.minority.contains(observer) &&
      !site_.minority.contains(subject) && site_.has_majority_of_cell(subject) &&
      site_.is_established(subject))
    world_.violate(Rule::false_failure, observer, name_of(subject) + ", by a minority");
  if (site_.is_established(subject) && !world_.leaving(observer) &&
      site_.connected(observer, subject))
    world_.violate(Rule::false_failure, observer, name_of(subject));
  if (!site_.calm(world_.now())) return;
  const Site::Run& run = site_.run(subject);
  const bool has_left = world_.running(subject) ? world_.leaving(subject) : run.exit == Exit::leave;
  if (has_left && site_.serves(observer) && site_.run(observer).ready < run.departed &&
      !is_serf_peer(world_.options(), observer) && !is_serf_peer(world_.options(), subject))
    world_.violate(Rule::leave_as_failure, observer, name_of(subject));
}

Duration MemberClients::detection_time(NodeId observer, NodeId subject) const {
  constexpr Duration process_exit = 400ms, heartbeats = 2500ms, keepalive = 61s, swim = 90s;
  const Exit exit = site_.run(subject).exit;
  if (site_.has(Feature::serf_peers) || !site_.is_established(observer) ||
      !site_.same_cell(observer, subject))
    return swim;
  if (exit == Exit::leave) return Site::spread_time_max;
  std::size_t voters = 0, others = 0;
  for (const NodeId node : world_.all_nodes()) {
    if (world_.generation(node) > 0 && site_.same_cell(node, subject))
      ++(site_.is_established(node) ? voters : others);
  }
  if (!site_.has(Feature::detect) || voters <= others ||
      !site_.calm(site_.run(subject).ended - 2min))
    return swim;
  const bool clean = !site_.has(Feature::loss) && !site_.has(Feature::competing_traffic);
  // A restored machine lacks the connections that it had accepted since its snapshot.
  const auto resumed = site_.resumed_at.find(subject);
  if (resumed != site_.resumed_at.end() && site_.run(subject).ended < resumed->second + keepalive)
    return heartbeats;
  return exit == Exit::crash && others == 1 && clean ? process_exit : heartbeats;
}

void MemberClients::check_exits(NodeId observer) {
  for (const NodeId subject : observers_[observer].alive) {
    if (world_.running(subject)) continue;
    const Instant since = std::max(site_.run(subject).ended, site_.run(observer).started);
    if (!site_.calm(since) || world_.now() - since <= detection_time(observer, subject)) continue;
    world_.violate(Rule::crash_unreported, observer,
                   member::format_text("{} has ended {} ms ago", name_of(subject),
                                       (world_.now() - since) / 1ms));
  }
}

// An agent that does not store a member forwards the lookup to a directory.
void MemberClients::look_up(NodeId observer, Rule rule) {
  const NodeHost& host = *world_.host(observer);
  // A subscriber keeps the failed rows of another cell until a directory serves again. One that has
  // started during a fault may never have had them.
  const auto awaits_directory = [&](NodeId subject) {
    const auto serves = [this](NodeId node) {
      return site_.is_seed(node) && site_.run(node).ready <= world_.now() - Site::spread_time_max;
    };
    const auto row = world_.host(observer)->members().find(name_of(subject));
    const bool is_outdated =
        row ? row->status == MemberStatus::failed : !site_.calm(site_.run(observer).started);
    return rule == Rule::instance_missing && is_outdated && !site_.same_cell(observer, subject) &&
           !site_.is_seed(observer) && std::ranges::none_of(world_.running_nodes(), serves);
  };
  if (!site_.has(Feature::lookups) || !site_.calm(world_.now(), {Feature::backbone_blocked}) ||
      !host.ready())
    return;
  // A Serf member answers from its start, with whatever members it has.
  if (is_serf_peer(world_.options(), observer) && !site_.is_established(observer)) return;
  for (const NodeId subject : world_.running_nodes()) {
    if (!site_.is_established(subject)) continue;
    if (site_.same_cell(observer, subject) ||
        (site_.covers(observer, subject) && host.cell->fleet.view.complete())) {
      if (!site_.lists_alive(observer, subject) && !awaits_directory(subject))
        world_.violate(rule, observer, name_of(subject));
    } else if (site_.is_seed(subject) && host.cell->fleet.roster.directories().empty()) {
      world_.violate(rule, observer, "it knows no directory");
    }
  }
}

void MemberClients::check() {
  for (const NodeId node : world_.running_nodes()) {
    if (!world_.host(node)->lost.empty())
      world_.violate(Rule::unexpected_conflict, node, "it has lost its name");
    if (!site_.serves(node) || world_.leaving(node)) continue;
    check_exits(node);
    look_up(node, Rule::instance_missing);
  }
}

}  // namespace starling::sim
