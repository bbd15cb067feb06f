#include "sim/scenarios/operators/query_clients.h"

namespace starling::sim {

void QueryClients::send(NodeId node) {
  if (is_serf_peer(world_.options(), node)) return;
  const std::string name = member::format_text("query-{}", sent_.size());
  Sent& sent = sent_[name] = {world_.process(node), world_.now()};
  member::QueryParams params{.name = name, .payload = name, .want_acks = true};
  if (random_.chance(0.3)) params.relay_factor = 2;
  const NodeId other = node_id(random_.below(site_.machines));
  const std::uint64_t filter = random_.below(4);
  if (filter == 0) sent.targets = {other, node_id(random_.below(site_.machines))};
  for (const NodeId each : sent.targets) params.nodes.push_back(name_of(each));
  if (filter == 1)
    params.tags = {{"rack", member::format_text("^([a-r]+|\\d.*)x?{}$", site_.zone_of(other))}};
  for (const NodeId each : world_.all_nodes()) {
    if (filter > 1 || (filter == 1 && site_.zone_of(each) == site_.zone_of(other)))
      sent.targets.insert(each);
  }
  if (site_.has(Feature::policy)) member::sign_query(site_.signer(node), params);
  world_.trace().note(world_.now(), name_of(node) + " sends " + name);
  world_.report().add(Count::queries_started);
  const auto on_response = [=, this](std::string_view from, std::string_view payload) {
    if (payload != name + std::string(from)) world_.violate(Rule::unexpected_reply, node, name);
    on_reply(name, &Sent::responses, from);
  };
  const auto on_incomplete = [=, this, &sent](std::string_view cell, std::string_view reason) {
    if (site_.settled(sent.at))
      world_.violate(Rule::cell_missing, node,
                     member::format_text("{}: {}: {}", name, cell, reason));
  };
  world_.host(node)->node.send_query(
      params, node::Scope::fleet,
      {.on_ack = [=, this](std::string_view from) { on_reply(name, &Sent::acks, from); },
       .on_response = on_response,
       .on_done = [=, this] { on_end(name); },
       .on_incomplete = on_incomplete},
      [=, this](const Error& error) {
        if (!error.empty()) on_end(name);
      });
}

void QueryClients::list_keys(NodeId node) {
  if (site_.has(Feature::serf_peers)) return;
  world_.trace().note(world_.now(), name_of(node) + " lists the keys");
  world_.host(node)->node.request_keys(
      std::nullopt, "", [=, this, began = world_.now()](const auto& outcome, const Error& error) {
        if ((error.empty() && outcome.num_resp < outcome.num_nodes) ||
            (site_.settled(began) &&
             (!error.empty() || outcome.num_resp != world_.running_nodes().size())))
          world_.violate(
              Rule::reply_lost, node,
              member::format_text("{} members list their keys {}", outcome.num_resp, error.text));
      });
}

void QueryClients::on_query(NodeId node, const member::SeenQuery& query) {
  const auto sent = sent_.find(query.name);
  if (sent == sent_.end() || query.payload != query.name || !sent->second.targets.contains(node))
    return world_.violate(Rule::unexpected_query, node, query.name);
  if (!sent->second.handled.insert(world_.process(node)).second)
    world_.violate(Rule::query_twice, node, query.name);
  world_.host(node)->member().queries().respond(query.number, query.name + name_of(node),
                                                [](const Error&) {});
}

void QueryClients::on_reply(const std::string& name, std::set<NodeId> Sent::*kind,
                            std::string_view from) {
  Sent& sent = sent_[name];
  const std::optional<NodeId> member = node_with_name(from, Site::machines_max);
  const std::string text = name + " from " + std::string(from);
  if (sent.ended || !member || !sent.targets.contains(*member))
    return world_.violate(Rule::unexpected_reply, sent.sender.node, text);
  if (!(sent.*kind).insert(*member).second)
    world_.violate(Rule::reply_twice, sent.sender.node, text);
}

void QueryClients::on_end(const std::string& name) {
  Sent& sent = sent_[name];
  if (std::exchange(sent.ended, true))
    world_.violate(Rule::query_end, sent.sender.node, name + " twice");
  if (!site_.settled(sent.at)) return;
  for (const NodeId target : sent.targets) {
    if (!world_.running(target) || is_serf_peer(world_.options(), target)) continue;
    if (sent.acks.contains(target) && sent.responses.contains(target)) continue;
    world_.violate(
        sent.handled.contains(world_.process(target)) ? Rule::reply_lost : Rule::query_lost,
        sent.sender.node, name + " to " + name_of(target));
  }
}

std::optional<Violation> QueryClients::unfinished() const {
  for (const auto& [name, sent] : sent_) {
    const NodeId node = sent.sender.node;
    if (!sent.ended && world_.running(node) && world_.process(node) == sent.sender)
      return Violation{Rule::query_end, world_.now(), node, name + " never ends"};
  }
  return std::nullopt;
}

}  // namespace starling::sim
