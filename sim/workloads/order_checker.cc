#include "sim/workloads/order_checker.h"

#include <algorithm>

namespace starling::sim {

namespace {

using DeliveryKind = order::Delivery::Kind;

std::string position_text(Position position) {
  return std::to_string(position.epoch) + "-" + std::to_string(position.counter);
}

bool in_fifo_order(Order order) {
  return order == Order::fifo || order == Order::causal;
}

}  // namespace

void OrderChecker::on_call(Call call) {
  Published published{std::move(call)};
  if (published.order == Order::causal && published.causes) {
    published.predecessors = reader(*published.causes).local.received;
  }
  for (std::size_t i = 0; i < calls_.size() && in_fifo_order(published.order); ++i) {
    if (calls_[i].publisher == published.publisher) published.predecessors.insert(i);
  }
  std::erase_if(published.predecessors,
                [&](std::size_t i) { return !in_fifo_order(calls_[i].order); });
  by_name_[published.name] = calls_.size();
  calls_.push_back(std::move(published));
}

void OrderChecker::on_outcome(Instant now, const std::string& name, const order::Outcome& outcome) {
  const std::size_t call = by_name_.at(name);
  calls_[call].refused = !outcome.error.empty() && !outcome.uncertain;
  if (!outcome.error.empty()) return;
  calls_[call].acknowledged = now;
  if (outcome.order != Order::total) {
    if (calls_[call].order == Order::total) calls_[call].acknowledged.reset();  // a fallback
  } else if (!outcome.duplicate) {
    place(call, {outcome.group, outcome.position});
  } else if (const auto first = by_place_.find({outcome.group, outcome.position});
             first != by_place_.end() && calls_[first->second].payload != calls_[call].payload) {
    problems_.push_back(name + " was acknowledged as a duplicate of another event");
  }
}

void OrderChecker::place(std::size_t call, Place at) {
  const std::size_t owner = by_place_.emplace(at, call).first->second;
  if (owner != call) {
    problems_.push_back(calls_[owner].name + " and " + calls_[call].name + " share the position " +
                        position_text(at.second));
  }
  if (!calls_[call].place) calls_[call].place = at;
}

OrderChecker::ReaderId OrderChecker::add_reader(std::string name, std::string topic,
                                                bool from_oldest) {
  readers_.push_back(
      {.name = std::move(name), .topic = std::move(topic), .from_oldest = from_oldest});
  return ReaderId{readers_.size() - 1};
}

void OrderChecker::on_listening(ReaderId id) {
  std::size_t& first = reader(id).local.first_due_call;
  first = std::min(first, calls_.size());
}

void OrderChecker::on_resume(ReaderId id, bool same_local_log) {
  reader(id).tentative.clear();
  if (!same_local_log) reader(id).local = {};
}

void OrderChecker::on_resume_named(ReaderId id, const order::Cursor& acknowledged,
                                   const order::Cursor& attempted) {
  std::map<order::GroupId, Step>& next = reader(id).next;
  next.clear();
  for (const auto& [group, position] : attempted)
    next[group] = {.from = position, .from_commit = true};
  for (const auto& [group, position] : acknowledged) next[group].floor = position;
}

void OrderChecker::on_delivery(ReaderId id, const order::Delivery& delivery,
                               const order::Cursor& cursor) {
  Reader& to = reader(id);
  if (delivery.sequenced()) step(to, delivery);
  for (const auto& [group, at] : cursor) {
    if (!to.from_oldest) to.next.try_emplace(group, Step{.floor = at, .from = at});
  }
  if (delivery.kind == DeliveryKind::gap && !delivery.sequenced()) to.local.has_gap = true;
  if (delivery.kind == DeliveryKind::voided) to.tentative.erase(std::string(delivery.name));
  if (delivery.kind != DeliveryKind::event && delivery.kind != DeliveryKind::tentative) return;

  const auto found = by_name_.find(delivery.name);
  const Published* const call = found == by_name_.end() ? nullptr : &calls_[found->second];
  if (call == nullptr || call->payload != as_text(delivery.payload) ||
      call->topic != delivery.topic || name_of(call->publisher.node) != delivery.sender ||
      !to.reads(delivery.topic)) {
    problems_.push_back(to.name + " received an unexpected event " + std::string(delivery.name));
  } else if (delivery.kind == DeliveryKind::tentative) {
    to.tentative.insert(call->name);
  } else {
    to.tentative.erase(call->name);
    if (!delivery.sequenced()) return on_local_event(to, found->second, delivery);
    place(found->second, {delivery.group, delivery.position});
    to.sequenced.insert(found->second);
  }
}

void OrderChecker::step(Reader& reader, const order::Delivery& delivery) {
  const Step first{.from = reader.from_oldest ? Position{} : delivery.position,
                   .from_oldest = reader.from_oldest};
  Step& next = reader.next.try_emplace(delivery.group, first).first->second;
  next.group = delivery.group;
  next.to = delivery.position;
  next.gap = delivery.kind == DeliveryKind::gap;
  if (next.gap && first_clean_call_ != SIZE_MAX) {
    problems_.push_back(reader.name + " received a gap after the faults");
  }
  reader.steps.push_back(next);
  next = {.floor = delivery.position, .from = delivery.position};
}

void OrderChecker::on_local_event(Reader& reader, std::size_t call,
                                  const order::Delivery& delivery) {
  Reader::Local& local = reader.local;
  const std::string what = reader.name + " received " + calls_[call].name;
  if (!local.received.insert(call).second) problems_.push_back(what + " twice");
  const bool by_time = calls_[call].order == Order::time && checks_time_order;
  std::uint64_t& timestamp = local.timestamps[calls_[call].topic];
  if (!delivery.late &&
      (local.overtaken.contains(call) || (by_time && delivery.timestamp < timestamp))) {
    problems_.push_back(what + " after an event that must follow it");
  }
  for (const std::size_t earlier : calls_[call].predecessors) {
    // A stamp names only direct dependencies, so those of an event that is missing, or that
    // precedes the join, are unknown. After a gap, timestamps stand in for them.
    const bool own = calls_[earlier].publisher == calls_[call].publisher;
    if (own || ((checks_time_order || !local.has_gap) && earlier >= local.first_due_call))
      local.overtaken.insert(earlier);
  }
  if (by_time) timestamp = std::max(timestamp, delivery.timestamp);
}

bool OrderChecker::all_passed(const std::string& name) const {
  const std::size_t call = by_name_.at(name);
  const std::optional<Place>& at = calls_[call].place;
  return at && std::ranges::all_of(readers_, [&](const Reader& reader) {
           const auto next = reader.next.find(at->first);
           return reader.retired || !reader.reads(calls_[call].topic) ||
                  (next != reader.next.end() && next->second.floor.epoch == at->second.epoch &&
                   next->second.floor >= at->second);
         });
}

OrderChecker::Problems OrderChecker::behind(order::GroupId group) const {
  Problems out;
  for (const Reader& reader : readers_) {
    const auto next = reader.next.find(group);
    if (reader.retired || next == reader.next.end()) continue;
    for (auto at = by_place_.upper_bound({group, std::max(next->second.floor, next->second.from)});
         at != by_place_.end() && at->first.first == group; ++at) {
      const Published& call = calls_[at->second];
      if (call.acknowledged && reader.reads(call.topic))
        out.push_back(reader.name + " has stopped before " + call.name);
    }
  }
  return out;
}

OrderChecker::Problems OrderChecker::missing() const {
  Problems out;
  for (const Reader& reader : readers_) {
    if (reader.retired) continue;
    for (const std::string& name : reader.tentative) {
      out.push_back(reader.name + " has neither confirmed nor voided " + name);
    }
    for (std::size_t i = 0; i < calls_.size(); ++i) {
      const Published& call = calls_[i];
      if (!reader.reads(call.topic) || reader.sequenced.contains(i) ||
          reader.local.received.contains(i))
        continue;
      // violations() finds the earlier sequenced events that a reader has skipped.
      const bool clean = i >= first_clean_call_;
      const bool due = call.order == Order::total
                           ? clean
                           : i >= reader.local.first_due_call &&
                                 (clean || (call.acknowledged && !reader.local.has_gap &&
                                            !exited_.contains(call.publisher)));
      if (due) out.push_back(reader.name + " never received " + call.name);
    }
  }
  return out;
}

void OrderChecker::check_step(const Reader& reader, const Step& step, const History& history,
                              Problems& out) const {
  if (history.forked && step.from_commit) return;  // commits may be lost
  const std::string move =
      " between " + position_text(step.from) + " and " + position_text(step.to);
  if (step.to <= step.floor &&
      (!history.forked || (step.to.epoch == step.floor.epoch && !step.gap))) {
    out.push_back(reader.name + " repeated " + position_text(step.to) + " after " +
                  position_text(step.floor));
  }
  if (step.gap && !history.forked && !history.trimmed) {
    out.push_back(reader.name + " received a gap" + move + ", but the journal is complete");
  }
  if (history.forked && (step.gap || step.from_oldest)) return;
  const Position from =
      history.forked && step.from.epoch != step.to.epoch ? Position{step.to.epoch, 0} : step.from;
  for (auto at = by_place_.upper_bound({step.group, from});
       at != by_place_.end() && at->first <= Place{step.group, step.to}; ++at) {
    const Published& call = calls_[at->second];
    if (!reader.reads(call.topic) || (at->first.second == step.to && !step.gap)) continue;
    if ((step.gap || step.from_oldest) && !history.retained.contains(call.name)) continue;
    out.push_back(reader.name + (step.gap ? " received a gap for the retained " : " skipped ") +
                  call.name + move);
  }
}

// `first` was called before `second`, and both were sequenced in one group.
void OrderChecker::check_pair(const Published& first, const Published& second,
                              const History& history, Problems& out) const {
  const Position one = first.place->second, other = second.place->second;
  if (history.forked && one.epoch != other.epoch) return;
  const bool precedes = first.publisher == second.publisher ||
                        (first.acknowledged && *first.acknowledged < second.began);
  if (precedes && other < one) out.push_back(second.name + " was sequenced before " + first.name);
  if (first.payload == second.payload && !history.forked && !history.trimmed) {
    out.push_back(second.name + " was sequenced although it has the client id of " + first.name);
  }
}

OrderChecker::Problems OrderChecker::violations(const Histories& histories) const {
  Problems out = problems_;
  for (const auto& [at, call] : by_place_) {
    if (calls_[call].refused) out.push_back(calls_[call].name + " was refused but sequenced");
    if (at != calls_[call].place && !histories.at(at.first).forked) {
      out.push_back(calls_[call].name + " was sequenced twice");
    }
  }
  for (auto first = calls_.begin(); first != calls_.end(); ++first) {
    for (auto second = first + 1; first->place && second != calls_.end(); ++second) {
      if (!second->place || second->place->first != first->place->first) continue;
      check_pair(*first, *second, histories.at(first->place->first), out);
    }
  }
  for (const Reader& reader : readers_) {
    for (const Step& step : reader.steps) check_step(reader, step, histories.at(step.group), out);
    for (const std::size_t call : reader.local.received) {
      if (calls_[call].refused)
        out.push_back(reader.name + " received the refused " + calls_[call].name);
    }
  }
  return out;
}

}  // namespace starling::sim
