#include "sim/scenarios/operators/member_clients.h"

namespace starling::sim {

using namespace std::chrono_literals;

void MemberClients::on_start(NodeId node, NodeHost& host) {
  Observer& observer = observers_[node];
  if (host.cell && site_.has(Feature::subscriptions)) {
    observer.remote_changes = host.cell->fleet.view.remote_changes.add(
        [this, node](const events::Member& row, MemberStatus) { on_member(node, row); });
  }
  const member::Tags& tags = host.node.tags.get();
  if (saved_tags_.contains(node) && (!tags.contains("v") || tags.at("v") != saved_tags_[node]))
    world_.violate(Rule::state_lost, node, "the tag v=" + saved_tags_[node]);
}

void MemberClients::on_exit(NodeId node, Exit) {
  observers_.erase(node);
}

void MemberClients::change_tag(NodeId node) {
  node::Node& inner = world_.host(node)->node;
  if (!inner.admit().empty()) return;
  member::Tags tags = inner.tags.get();
  const std::string value = tags["v"] = std::to_string(++tag_changes_);
  saved_tags_.erase(node);
  inner.tags.set(tags, [this, &inner, node, value](const Error& error) {
    if (error.empty() && site_.has(Feature::data_dir) && inner.tags.get().at("v") == value)
      saved_tags_[node] = value;
  });
}

std::optional<Violation> MemberClients::outdated_tags() const {
  for (const NodeId subject : world_.running_nodes()) {
    const std::string tags = member::encode_tags(world_.host(subject)->node.tags.get());
    for (const NodeId observer : world_.running_nodes()) {
      const auto row = world_.host(observer)->members().find(name_of(subject));
      if (site_.covers(observer, subject) && (!row || row->tags != tags))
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
  if (!row.change || row.change == MemberEventKind::update) return;
  const std::optional<NodeId> named = node_with_name(row.name, Site::machines_max);
  if (!named) return world_.violate(Rule::unknown_name, observer, std::string(row.name));
  const NodeId subject = *named;
  std::set<NodeId>& alive = observers_[observer].alive;
  row.change == MemberEventKind::join ? void(alive.insert(subject)) : void(alive.erase(subject));
  if (row.change == MemberEventKind::reap && site_.same_cell(observer, subject) &&
      !site_.pruned.contains(subject))
    world_.violate(Rule::reaped_too_early, observer, name_of(subject));
  if (row.change != MemberEventKind::failed) return;
  // Without a majority, only the suspicion timeout can fail a member.
  if (world_.now() < site_.minority_since + 3s && site_.minority.contains(observer) &&
      !site_.minority.contains(subject) && site_.is_established(subject))
    world_.violate(Rule::false_failure, observer, name_of(subject) + ", by a minority");
  if (!site_.calm(world_.now())) return;
  if (site_.is_established(subject) && !world_.leaving(observer))
    world_.violate(Rule::false_failure, observer, name_of(subject));
  const Site::Run& run = site_.run(subject);
  const bool has_left = world_.running(subject) ? world_.leaving(subject) : run.exit == Exit::leave;
  if (has_left && site_.is_established(observer) && !is_serf_peer(world_.options(), observer) &&
      !is_serf_peer(world_.options(), subject))
    world_.violate(Rule::leave_as_failure, observer, name_of(subject));
}

Duration MemberClients::detection_time(NodeId observer, NodeId subject) const {
  constexpr Duration heartbeats = 2500ms, swim = 90s;
  std::size_t voters = 0, others = 0;
  for (const NodeId node : world_.all_nodes()) {
    if (world_.generation(node) > 0 && site_.same_cell(node, subject))
      ++(site_.is_established(node) ? voters : others);
  }
  const bool fast = site_.has(Feature::detect) && !site_.has(Feature::serf_peers) &&
                    voters > others && site_.is_established(observer) &&
                    site_.same_cell(observer, subject) &&
                    site_.calm(site_.run(subject).ended - 2min);
  return fast ? heartbeats : swim;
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
  if (!site_.has(Feature::lookups) || !site_.calm(world_.now(), {Feature::backbone_blocked}) ||
      !host.ready())
    return;
  for (const NodeId subject : world_.running_nodes()) {
    if (!site_.is_established(subject)) continue;
    if (site_.same_cell(observer, subject) ||
        (site_.covers(observer, subject) && host.cell->fleet.view.complete())) {
      if (!site_.lists_alive(observer, subject)) world_.violate(rule, observer, name_of(subject));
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
