#include "sim/order_checker.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

namespace starling::sim {

namespace {

using Outcome = OrderedCall::Outcome;

std::string name_of(std::string_view sender, std::string_view payload) {
  return "'" + std::string(payload) + "' from " + std::string(sender);
}
std::string name_of(const OrderedCall& call) {
  return name_of(call.member, call.payload);
}

}  // namespace

void OrderChecker::published(OrderedCall call) {
  ++calls_;
  std::vector<OrderedCall>& calls = topics_[call.topic].calls;
  calls.push_back(std::move(call));
}

void OrderChecker::ordered(const OrderedDelivery& delivery) {
  ++deliveries_;
  const Member& member = members_[delivery.member];
  topics_[delivery.topic].delivered[delivery.member].push_back({.generation = member.generation,
                                                                .resets = member.resets,
                                                                .id = delivery.id,
                                                                .after = {},
                                                                .sender = delivery.sender,
                                                                .payload = delivery.payload});
}

void OrderChecker::gap(const OrderedGap& gap) {
  ++gaps_;
  const Member& member = members_[gap.member];
  topics_[gap.topic].delivered[gap.member].push_back({.generation = member.generation,
                                                      .resets = member.resets,
                                                      .id = gap.before,
                                                      .after = gap.after,
                                                      .sender = {},
                                                      .payload = {}});
}

void OrderChecker::running_since(const std::string& name, std::uint64_t since_us) {
  Member& member = members_[name];
  if (std::exchange(member.since, since_us)) {
    ++member.generation;
    ++member.resets;
  }
}

// Checks one topic.
class OrderChecker::TopicCheck {
 public:
  TopicCheck(const std::string& name, const Topic& topic, std::vector<std::string>& broken)
      : name_(name), topic_(topic), broken_(broken) {}

  void calls() {
    for (const OrderedCall& call : topic_.calls) {
      if (!by_content_.try_emplace({call.member, call.payload}, &call).second) {
        report(name_of(call) + " was published twice, so its deliveries are ambiguous");
      }
      if (call.outcome != Outcome::acknowledged) continue;
      if (call.id == 0) report(name_of(call) + " was acknowledged without an id");
      const auto [entry, is_new] = events_.try_emplace(call.id, &call);
      if (!is_new) {
        report(name_of(call) + " and " + name_of(*entry->second) + " have the same id " +
               std::to_string(call.id));
      }
    }
    ids_grow_with_time();
  }

  // Checks that each delivered event was published and has the same id on all members.
  void contents() {
    std::map<const OrderedCall*, std::uint64_t> ids;
    for (const auto& [id, call] : events_) ids.emplace(call, id);
    for (const auto& [member, all] : topic_.delivered) {
      for (const Delivery& delivered : all) {
        if (delivered.after) continue;
        const std::string what = member + " delivered " +
                                 name_of(delivered.sender, delivered.payload) + " as " +
                                 text(delivered.id);
        const auto call = by_content_.find({delivered.sender, delivered.payload});
        if (call == by_content_.end()) {
          report(what + ", but it was never published");
          continue;
        }
        if (call->second->outcome == Outcome::refused) {
          report(what + ", but it was refused");
          continue;
        }
        const std::uint64_t id = ids.try_emplace(call->second, delivered.id).first->second;
        if (id != delivered.id) {
          report(what + ", but its id is " + text(id));
          continue;
        }
        const OrderedCall* const known =
            events_.try_emplace(delivered.id, call->second).first->second;
        if (known != call->second) report(what + ", but that id belongs to " + name_of(*known));
      }
    }
  }

  void member(const std::string& name, const Member& member) {
    static const std::vector<Delivery> nothing;
    const auto found = topic_.delivered.find(name);
    const std::vector<Delivery>& all = found == topic_.delivered.end() ? nothing : found->second;
    order(name, all);
    for (std::uint32_t resets = 0; resets <= member.resets; ++resets) {
      completeness(name, all, resets,
                   resets == member.resets ? member.since : std::optional<std::uint64_t>());
    }
  }

 private:
  static std::string text(std::uint64_t id) { return std::to_string(id); }
  void report(const std::string& what) { broken_.push_back("topic '" + name_ + "': " + what); }

  // Compares each call with the greatest id that was acknowledged before the call began.
  void ids_grow_with_time() {
    std::vector<const OrderedCall*> by_begin, by_end;
    for (const OrderedCall& call : topic_.calls) {
      if (call.outcome == Outcome::acknowledged) by_begin.push_back(&call);
    }
    by_end = by_begin;
    std::ranges::stable_sort(by_begin, {}, &OrderedCall::begin_us);
    std::ranges::stable_sort(by_end, {}, &OrderedCall::end_us);
    const OrderedCall* greatest = nullptr;
    auto ended = by_end.begin();
    for (const OrderedCall* const call : by_begin) {
      for (; ended != by_end.end() && (*ended)->end_us < call->begin_us; ++ended) {
        if (greatest == nullptr || (*ended)->id > greatest->id) greatest = *ended;
      }
      if (greatest == nullptr || greatest->id <= call->id) continue;
      report(name_of(*call) + " has id " + text(call->id) + ", but " + name_of(*greatest) +
             ", acknowledged before it was published, has id " + text(greatest->id));
    }
  }

  // Checks that ids increase within each run of the member.
  void order(const std::string& name, const std::vector<Delivery>& all) {
    std::uint32_t generation = 0;
    std::uint64_t last = 0;
    std::set<std::uint64_t> delivered_in_run;
    for (const Delivery& delivered : all) {
      if (std::exchange(generation, delivered.generation) != delivered.generation) {
        last = 0;
        delivered_in_run.clear();
      }
      if (delivered.after) {
        last = std::max(last, delivered.id - std::min<std::uint64_t>(delivered.id, 1));
        continue;
      }
      if (!delivered_in_run.insert(delivered.id).second) {
        report(name + " delivered " + text(delivered.id) + " twice");
      } else if (delivered.id <= last) {
        report(name + " delivered " + text(delivered.id) + " after " + text(last));
      }
      last = std::max(last, delivered.id);
    }
  }

  // Checks that there is no hole between the first and the last delivery, and that every required
  // event was delivered.
  void completeness(const std::string& name, const std::vector<Delivery>& all, std::uint32_t resets,
                    std::optional<std::uint64_t> since) {
    std::set<std::uint64_t> has;
    std::map<std::uint64_t, std::uint64_t> gaps;  // maps a gap's `after` to its greatest `before`
    for (const Delivery& delivered : all) {
      if (delivered.resets != resets) continue;
      if (delivered.after) {
        std::uint64_t& before = gaps[*delivered.after];
        before = std::max(before, delivered.id);
      } else {
        has.insert(delivered.id);
      }
    }
    std::uint64_t covered = 0;  // lower ids are covered by the gaps seen so far
    auto gap = gaps.begin();
    for (const auto& [id, call] : events_) {
      for (; gap != gaps.end() && gap->first < id; ++gap) covered = std::max(covered, gap->second);
      if (id < covered || has.contains(id)) continue;
      if (!has.empty() && id > *has.begin() && id < *has.rbegin()) {
        const auto next = has.upper_bound(id);
        report(name + " delivered " + text(*std::prev(next)) + " and " + text(*next) +
               ", but skipped " + name_of(*call) + " with id " + text(id) + " without a gap");
      } else if (since && call->outcome == Outcome::acknowledged && call->begin_us >= *since) {
        report(name + " never delivered " + name_of(*call) + ", which was acknowledged as " +
               text(id));
      }
    }
  }

  const std::string& name_;
  const Topic& topic_;
  std::vector<std::string>& broken_;
  std::map<std::pair<std::string_view, std::string_view>, const OrderedCall*> by_content_;
  std::map<std::uint64_t, const OrderedCall*> events_;  // all sequenced events, by id
};

std::vector<std::string> OrderChecker::broken() const {
  std::vector<std::string> broken;
  for (const auto& [name, topic] : topics_) {
    TopicCheck check(name, topic, broken);
    check.calls();
    check.contents();
    for (const auto& [member, state] : members_) check.member(member, state);
  }
  return broken;
}

}  // namespace starling::sim
