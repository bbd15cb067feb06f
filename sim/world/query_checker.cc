#include "sim/world/query_checker.h"

#include <algorithm>

namespace starling::sim {

bool QuerySpec::is_for(NodeId node) const {
  if (tagged && *tagged != node) return false;
  return nodes.empty() || std::ranges::find(nodes, node) != nodes.end();
}

QueryChecker::SentQuery* QueryChecker::find(const std::string& name) {
  const auto at = sent_.find(name);
  return at == sent_.end() ? nullptr : &at->second;
}

const QueryChecker::SentQuery* QueryChecker::find(const std::string& name) const {
  const auto at = sent_.find(name);
  return at == sent_.end() ? nullptr : &at->second;
}

const QuerySpec* QueryChecker::spec_of(const std::string& name) const {
  const SentQuery* const sent = find(name);
  return sent == nullptr ? nullptr : &sent->spec;
}

bool QueryChecker::is_over(const std::string& name) const {
  const SentQuery* const sent = find(name);
  return sent != nullptr && sent->over.has_value();
}

std::size_t QueryChecker::received_by(const std::string& name) const {
  const SentQuery* const sent = find(name);
  if (sent == nullptr) return 0;
  return static_cast<std::size_t>(std::ranges::count_if(
      sent->parts, [](const auto& part) { return !part.second.generations.empty(); }));
}

std::size_t QueryChecker::responses(const std::string& name) const {
  const SentQuery* const sent = find(name);
  if (sent == nullptr) return 0;
  return static_cast<std::size_t>(std::ranges::count_if(
      sent->parts, [](const auto& part) { return part.second.response_received; }));
}

void QueryChecker::on_sent(Instant now, NodeId sender, std::uint64_t request_id,
                           const QuerySpec& spec) {
  names_[request_id] = spec.name;
  sent_[spec.name] = {
      .spec = spec, .sender = sender, .generation = generations_[index_of(sender)], .at = now};
}

void QueryChecker::on_command_done(Instant now, NodeId observer, const events::Done& event) {
  if (const auto name = names_.find(event.request_id); name != names_.end()) {
    find(name->second)->begun = now;
  }
  const auto bad = invalid_responses_.find(event.request_id);
  if (bad == invalid_responses_.end()) return;
  if (event.result == CommandResult::ok) {
    violations_.add(Rule::invalid_response_accepted, now, observer, bad->second);
  }
  invalid_responses_.erase(bad);
}

void QueryChecker::on_responded(Instant now, NodeId node, const std::string& name,
                                const std::string& payload) {
  Part& part = find(name)->parts[node];
  part.payloads.insert(payload);
  if (!part.responded_at) part.responded_at = now;
}

void QueryChecker::on_acknowledged(Instant now, NodeId node, const std::string& name) {
  Part& part = find(name)->parts[node];
  if (!part.acked_at) part.acked_at = now;
}

void QueryChecker::on_query(Instant now, NodeId observer, const events::Query& event) {
  const std::string name(event.name);
  SentQuery* const sent = find(name);
  if (sent == nullptr || sent->spec.payload != as_text(event.payload) ||
      event.from != name_of(sent->sender)) {
    return violations_.add(Rule::unexpected_query, now, observer, name);
  }
  // A query with a tag filter goes to every application, which evaluates the filter itself.
  const bool by_name_only = event.filter_count == 0;
  if (by_name_only != !sent->spec.tagged.has_value() ||
      (by_name_only && !sent->spec.is_for(observer))) {
    violations_.add(Rule::unexpected_query, now, observer, name + " does not match its filters");
  }
  Part& part = sent->parts[observer];
  if (!part.generations.insert(generations_[index_of(observer)]).second) {
    violations_.add(Rule::query_twice, now, observer, name);
  }
  if (by_name_only && sent->spec.want_acks && !part.acked_at) part.acked_at = now;
}

QueryChecker::SentQuery* QueryChecker::open_at(Instant now, NodeId observer,
                                               std::uint64_t request_id, std::string_view what) {
  const auto name = names_.find(request_id);
  SentQuery* const sent = name == names_.end() ? nullptr : find(name->second);
  if (sent != nullptr && sent->sender == observer &&
      sent->generation == generations_[index_of(observer)] && !sent->over) {
    const Duration timeout = sent->spec.timeout;
    const bool past = timeout > Duration::zero() && sent->begun && now > *sent->begun + timeout;
    if (past && what != "end" && !slow_.contains(observer)) {
      violations_.add(Rule::query_end, now, observer,
                      std::string(what) + " after the end of " + name->second);
    }
    return sent;
  }
  violations_.add(
      Rule::unexpected_reply, now, observer,
      std::string(what) + " to " + (sent == nullptr ? "an unknown query" : name->second));
  return nullptr;
}

QueryChecker::Part* QueryChecker::part_of(Instant now, NodeId observer, SentQuery& sent,
                                          std::optional<NodeId> from, std::string_view what) {
  if (from && sent.spec.is_for(*from)) return &sent.parts[*from];
  violations_.add(Rule::unexpected_reply, now, observer,
                  std::string(what) + " to " + sent.spec.name + " from " +
                      (from ? name_of(*from) : "an unknown member"));
  return nullptr;
}

bool QueryChecker::may_have_acked(const SentQuery& sent, NodeId node) const {
  const auto part = sent.parts.find(node);
  if (part != sent.parts.end() && part->second.acked_at) return true;
  // The ack may precede its record here: an engine acks its own query before it reports the query,
  // and a slow application drains the report late.
  if (node == sent.sender || slow_.contains(node)) return true;
  return std::ranges::any_of(hosts_[index_of(node)],
                             [&](NodeId host) { return may_have_acked(sent, host); });
}

void QueryChecker::on_ack(Instant now, NodeId observer, std::optional<NodeId> from,
                          const events::QueryAck& event) {
  SentQuery* const sent = open_at(now, observer, event.request_id, "ack");
  if (sent == nullptr) return;
  Part* const part = part_of(now, observer, *sent, from, "ack");
  if (part == nullptr) return;
  if (!sent->spec.want_acks || !may_have_acked(*sent, *from)) {
    violations_.add(Rule::unexpected_reply, now, observer,
                    "ack to " + sent->spec.name + " that " + name_of(*from) + " never sent");
  }
  if (part->ack_received) {
    violations_.add(Rule::reply_twice, now, observer, "ack from " + name_of(*from));
  }
  part->ack_received = true;
}

void QueryChecker::on_response(Instant now, NodeId observer, std::optional<NodeId> from,
                               const events::QueryResponse& event) {
  SentQuery* const sent = open_at(now, observer, event.request_id, "response");
  if (sent == nullptr) return;
  Part* const part = part_of(now, observer, *sent, from, "response");
  if (part == nullptr) return;
  if (!part->payloads.contains(std::string(as_text(event.payload)))) {
    violations_.add(Rule::unexpected_reply, now, observer,
                    "response to " + sent->spec.name + " that " + name_of(*from) + " never sent");
  }
  if (part->response_received) {
    violations_.add(Rule::reply_twice, now, observer, "response from " + name_of(*from));
  }
  part->response_received = true;
}

void QueryChecker::on_done(Instant now, NodeId observer, const events::QueryDone& event) {
  SentQuery* const sent = open_at(now, observer, event.request_id, "end");
  if (sent == nullptr) return;
  sent->over = now;
  if (!slow_.contains(observer) && now < sent->begun.value_or(sent->at) + sent->spec.timeout) {
    violations_.add(Rule::query_end, now, observer, sent->spec.name + " ended early");
  }
}

void QueryChecker::expect_replies(Instant now, const std::string& name, Duration before_the_end) {
  const SentQuery* const sent = find(name);
  if (sent == nullptr || !sent->over) return;
  // The end is reported at the next tick. Replies between the deadline and that tick are too late.
  const Instant deadline = sent->begun.value_or(sent->at) + sent->spec.timeout;
  const Instant last = std::min(*sent->over, deadline) - before_the_end;
  for (const auto& [node, part] : sent->parts) {
    if (!sent->spec.is_for(node)) continue;
    if (part.acked_at && *part.acked_at <= last && !part.ack_received) {
      violations_.add(Rule::reply_lost, now, sent->sender,
                      "ack from " + name_of(node) + " to " + name);
    }
    if (part.responded_at && *part.responded_at <= last && !part.response_received) {
      violations_.add(Rule::reply_lost, now, sent->sender,
                      "response from " + name_of(node) + " to " + name);
    }
  }
}

std::size_t QueryChecker::unfinished(Instant now, NodeId node, Duration late) const {
  return static_cast<std::size_t>(std::ranges::count_if(sent_, [&](const auto& each) {
    const SentQuery& sent = each.second;
    return sent.sender == node && sent.generation == generations_[index_of(node)] && !sent.over &&
           now > sent.at + sent.spec.timeout + late;
  }));
}

}  // namespace starling::sim
