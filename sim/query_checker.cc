#include "sim/query_checker.h"

#include <algorithm>

namespace starling::sim {

bool Question::is_for(NodeId node) const {
  if (tagged && *tagged != node) return false;
  return nodes.empty() || std::ranges::find(nodes, node) != nodes.end();
}

QueryChecker::Asked* QueryChecker::find(const std::string& name) {
  const auto at = asked_.find(name);
  return at == asked_.end() ? nullptr : &at->second;
}

const QueryChecker::Asked* QueryChecker::find(const std::string& name) const {
  const auto at = asked_.find(name);
  return at == asked_.end() ? nullptr : &at->second;
}

const Question* QueryChecker::question(const std::string& name) const {
  const Asked* const asked = find(name);
  return asked == nullptr ? nullptr : &asked->question;
}

bool QueryChecker::is_over(const std::string& name) const {
  const Asked* const asked = find(name);
  return asked != nullptr && asked->over.has_value();
}

std::size_t QueryChecker::heard_by(const std::string& name) const {
  const Asked* const asked = find(name);
  if (asked == nullptr) return 0;
  return static_cast<std::size_t>(std::ranges::count_if(
      asked->parts, [](const auto& part) { return !part.second.lives.empty(); }));
}

std::size_t QueryChecker::responses(const std::string& name) const {
  const Asked* const asked = find(name);
  if (asked == nullptr) return 0;
  return static_cast<std::size_t>(std::ranges::count_if(
      asked->parts, [](const auto& part) { return part.second.response_came; }));
}

void QueryChecker::on_asked(Instant now, NodeId sender, std::uint64_t request_id,
                            const Question& question) {
  names_[request_id] = question.name;
  asked_[question.name] = {
      .question = question, .sender = sender, .life = lives_[index_of(sender)], .at = now};
}

void QueryChecker::on_command_done(Instant now, NodeId observer, const events::Done& event) {
  if (const auto name = names_.find(event.request_id); name != names_.end()) {
    find(name->second)->begun = now;
  }
  const auto bad = bad_answers_.find(event.request_id);
  if (bad == bad_answers_.end()) return;
  if (event.result == CommandResult::ok) {
    violations_.add(Rule::bad_answer_taken, now, observer, bad->second);
  }
  bad_answers_.erase(bad);
}

void QueryChecker::on_answered(Instant now, NodeId node, const std::string& name,
                               const std::string& payload) {
  Part& part = find(name)->parts[node];
  part.payloads.insert(payload);
  if (!part.answered_at) part.answered_at = now;
}

void QueryChecker::on_acknowledged(Instant now, NodeId node, const std::string& name) {
  Part& part = find(name)->parts[node];
  if (!part.acked_at) part.acked_at = now;
}

void QueryChecker::on_query(Instant now, NodeId observer, const events::Query& event) {
  const std::string name(event.name);
  Asked* const asked = find(name);
  if (asked == nullptr || asked->question.payload != as_text(event.payload) ||
      event.from != name_of(asked->sender)) {
    return violations_.add(Rule::foreign_query, now, observer, name);
  }
  // A query with a tag filter goes to every application, which evaluates the filter itself.
  const bool by_name_only = event.filter_count == 0;
  if (by_name_only != !asked->question.tagged.has_value() ||
      (by_name_only && !asked->question.is_for(observer))) {
    violations_.add(Rule::foreign_query, now, observer, name + " does not match its filters");
  }
  Part& part = asked->parts[observer];
  if (!part.lives.insert(lives_[index_of(observer)]).second) {
    violations_.add(Rule::query_twice, now, observer, name);
  }
  if (by_name_only && asked->question.want_acks && !part.acked_at) part.acked_at = now;
}

QueryChecker::Asked* QueryChecker::open_at(Instant now, NodeId observer, std::uint64_t request_id,
                                           std::string_view what) {
  const auto name = names_.find(request_id);
  Asked* const asked = name == names_.end() ? nullptr : find(name->second);
  if (asked != nullptr && asked->sender == observer && asked->life == lives_[index_of(observer)] &&
      !asked->over) {
    const Duration timeout = asked->question.timeout;
    const bool past = timeout > Duration::zero() && asked->begun && now > *asked->begun + timeout;
    if (past && what != "end" && !slow_.contains(observer)) {
      violations_.add(Rule::query_end, now, observer,
                      std::string(what) + " after the end of " + name->second);
    }
    return asked;
  }
  violations_.add(
      Rule::foreign_answer, now, observer,
      std::string(what) + " to " + (asked == nullptr ? "an unknown query" : name->second));
  return nullptr;
}

QueryChecker::Part* QueryChecker::part_of(Instant now, NodeId observer, Asked& asked,
                                          std::optional<NodeId> from, std::string_view what) {
  if (from && asked.question.is_for(*from)) return &asked.parts[*from];
  violations_.add(Rule::foreign_answer, now, observer,
                  std::string(what) + " to " + asked.question.name + " from " +
                      (from ? name_of(*from) : "an unknown member"));
  return nullptr;
}

bool QueryChecker::may_have_acked(const Asked& asked, NodeId node) const {
  const auto part = asked.parts.find(node);
  if (part != asked.parts.end() && part->second.acked_at) return true;
  // An engine acks its own query before it reports the query.
  if (node == asked.sender || slow_.contains(node)) return true;
  return std::ranges::any_of(hosts_[index_of(node)],
                             [&](NodeId host) { return may_have_acked(asked, host); });
}

void QueryChecker::on_ack(Instant now, NodeId observer, std::optional<NodeId> from,
                          const events::QueryAck& event) {
  Asked* const asked = open_at(now, observer, event.request_id, "ack");
  if (asked == nullptr) return;
  Part* const part = part_of(now, observer, *asked, from, "ack");
  if (part == nullptr) return;
  if (!asked->question.want_acks || !may_have_acked(*asked, *from)) {
    violations_.add(Rule::foreign_answer, now, observer,
                    "ack to " + asked->question.name + " that " + name_of(*from) + " never sent");
  }
  if (part->ack_came) {
    violations_.add(Rule::answer_twice, now, observer, "ack from " + name_of(*from));
  }
  part->ack_came = true;
}

void QueryChecker::on_response(Instant now, NodeId observer, std::optional<NodeId> from,
                               const events::QueryResponse& event) {
  Asked* const asked = open_at(now, observer, event.request_id, "response");
  if (asked == nullptr) return;
  Part* const part = part_of(now, observer, *asked, from, "response");
  if (part == nullptr) return;
  if (!part->payloads.contains(std::string(as_text(event.payload)))) {
    violations_.add(
        Rule::foreign_answer, now, observer,
        "response to " + asked->question.name + " that " + name_of(*from) + " never sent");
  }
  if (part->response_came) {
    violations_.add(Rule::answer_twice, now, observer, "response from " + name_of(*from));
  }
  part->response_came = true;
}

void QueryChecker::on_done(Instant now, NodeId observer, const events::QueryDone& event) {
  Asked* const asked = open_at(now, observer, event.request_id, "end");
  if (asked == nullptr) return;
  asked->over = now;
  if (!slow_.contains(observer) &&
      now < asked->begun.value_or(asked->at) + asked->question.timeout) {
    violations_.add(Rule::query_end, now, observer, asked->question.name + " ended early");
  }
}

void QueryChecker::expect_answers(Instant now, const std::string& name, Duration before_the_end) {
  const Asked* const asked = find(name);
  if (asked == nullptr || !asked->over) return;
  // The end is reported at the next tick. Replies between the deadline and that tick are too late.
  const Instant deadline = asked->begun.value_or(asked->at) + asked->question.timeout;
  const Instant last = std::min(*asked->over, deadline) - before_the_end;
  for (const auto& [node, part] : asked->parts) {
    if (!asked->question.is_for(node)) continue;
    if (part.acked_at && *part.acked_at <= last && !part.ack_came) {
      violations_.add(Rule::answer_lost, now, asked->sender,
                      "ack from " + name_of(node) + " to " + name);
    }
    if (part.answered_at && *part.answered_at <= last && !part.response_came) {
      violations_.add(Rule::answer_lost, now, asked->sender,
                      "response from " + name_of(node) + " to " + name);
    }
  }
}

std::size_t QueryChecker::unfinished(Instant now, NodeId node, Duration late) const {
  return static_cast<std::size_t>(std::ranges::count_if(asked_, [&](const auto& each) {
    const Asked& asked = each.second;
    return asked.sender == node && asked.life == lives_[index_of(node)] && !asked.over &&
           now > asked.at + asked.question.timeout + late;
  }));
}

}  // namespace starling::sim
