#include "node/fleet/late_failures.h"

namespace starling::fleet {

LateFailures::LateFailures(member::Context& context, RollCalls& roll_calls, Release release)
    : context_(context),
      roll_calls_(roll_calls),
      release_(std::move(release)),
      call_(context, [this] { call_rolls(); }) {}

bool LateFailures::hold(const FeedRow& row) {
  if (rows_.size() == rows_max && !holds(row.name)) {
    context_.log.refused("limit:late_failures")
        .warn("fleet: Too many members have failed during an outage of the feed to check each");
    return false;
  }
  Row& held =
      rows_.try_emplace(std::string(row.name), Row{.until = context_.host.now() + hold_time})
          .first->second;
  held = {encode_fields(row), std::string(find_tag(row.tags, cell_tag).value_or("")), row.endpoint,
          held.until};
  call_.after({});
  return true;
}

std::set<std::string> LateFailures::cells() const {
  std::set<std::string> all;
  for (const auto& [name, row] : rows_) all.insert(row.cell);
  return all;
}

void LateFailures::drop(std::string_view name) {
  if (const auto row = rows_.find(name); row != rows_.end()) rows_.erase(row);
}

// Each roll call takes all its rounds, which paces the next one.
void LateFailures::call_rolls() {
  std::map<std::string, std::vector<std::string>> cells;
  for (const auto& [name, row] : rows_) {
    if (!calls_.contains(row.cell)) cells[row.cell].push_back(name);
  }
  for (const auto& [cell, names] : cells) {
    std::vector<Endpoint> agents;
    for (const std::string& name : names) agents.push_back(rows_.at(name).at);
    const auto done = [this, cell, names](const std::vector<Endpoint>& present) {
      calls_.erase(cell);
      call_.after({});
      finish(names, {present.begin(), present.end()});
    };
    calls_.try_emplace(cell, roll_calls_,
                       RollCall::Options{.cell = RollCall::ever_in(cell),
                                         .agents = agents,
                                         .called_max = static_cast<std::uint16_t>(agents.size()),
                                         .enough = agents.size() + 1,
                                         .done = done});
  }
}

void LateFailures::finish(const std::vector<std::string>& called,
                          const std::set<Endpoint>& present) {
  for (const std::string& name : called) {
    const auto held = rows_.find(name);
    if (held == rows_.end() ||
        (present.contains(held->second.at) && context_.host.now() < held->second.until))
      continue;
    const std::string encoded = std::move(rows_.extract(held).mapped().encoded);
    if (const auto row = read_message<FeedRow>(as_bytes(encoded))) release_(*row);
  }
}

}  // namespace starling::fleet
