#include "node/fleet/fleet_majority.h"

#include <algorithm>

namespace starling::fleet {

namespace {

constexpr Duration majority_recheck_interval = std::chrono::seconds(1);
// Per roll call, so that lookups wait for at most a few milliseconds.
constexpr std::size_t verdict_changes_max = 1024;

}  // namespace

FleetMajority::FleetMajority(member::Member& cell, RollCalls& calls, Callbacks callbacks)
    : cell_(cell),
      host_(cell.context().host),
      calls_(calls),
      callbacks_(std::move(callbacks)),
      check_(cell.context(), [this] { check(); }) {
  cell.attach(*this);
}

void FleetMajority::on_trace(const events::Trace& trace) {
  if (trace.kind == TraceKind::process_ended) exited_.emplace(trace.name);
}

void FleetMajority::on_member(const events::Member& event) {
  if (!exited_.empty()) exited_.erase(std::string(event.name));
}

void FleetMajority::add(std::string_view name) {
  if (exited_.contains(name)) return;
  lacks_voters_ &= !failures_.empty();
  pending_ += failures_.emplace(name, Failure{host_.now()}).second;
  check_.after({});
}

void FleetMajority::retain(std::string_view name) {
  remove(name);
  failures_.emplace(name, Failure{host_.now(), Verdict::retained, true});
  check_.after(majority_recheck_interval);
}

void FleetMajority::forget_directory() {
  for (auto& [name, failure] : failures_) failure.by_directory = false;
}

void FleetMajority::remove(std::string_view name) {
  const auto found = failures_.find(name);
  if (found == failures_.end()) return;
  pending_ -= found->second.verdict == Verdict::pending;
  failures_.erase(found);
}

FleetMajority::Verdict FleetMajority::verdict(std::string_view name) const {
  const auto found = failures_.find(name);
  return found == failures_.end() ? Verdict::confirmed : found->second.verdict;
}

void FleetMajority::poll(Polled done) {
  lacks_voters_ &= !failures_.empty();
  polls_.push_back(std::move(done));
  check_.after({});
}

void FleetMajority::check() {
  if (call_ || (failures_.empty() && polls_.empty())) return;
  Voters voters = callbacks_.sample();
  const std::size_t others = voters.agents.size() + voters.unknown;
  const std::size_t majority = (others + voters.failed + 1) / 2;
  // If nearly all others respond, no further cell is cut off. The failed members may be most of a
  // fleet that has crashed, and their cells have judged them.
  const std::size_t enough = std::min(majority, others - others / 8);
  const auto done = [=, this, began = host_.now(),
                     polls = std::exchange(polls_, {})](const std::vector<Endpoint>& present) {
    has_majority_ = !present.empty() && present.size() >= majority && !lacks_voters_;
    for (const Polled& polled : polls) polled(has_majority_);
    finish(began, present.size() >= enough);
  };
  call_ = std::make_unique<RollCall>(
      calls_, RollCall::Options{
                  .cell = {}, .agents = std::move(voters.agents), .enough = enough, .done = done});
}

void FleetMajority::finish(Instant began, bool confirms) {
  call_ = nullptr;
  const Instant now = host_.now();
  if (!confirms) minority_at_ = now;
  std::vector<std::pair<std::string, Verdict>> verdicts;
  for (const auto& [name, failure] : failures_) {
    if (verdicts.size() == verdict_changes_max) break;
    if (failure.at > began) continue;
    const Instant recovered_at = minority_at_ + std::min(minority_at_ - failure.at, recovery_time);
    const bool ends = (confirms && !failure.by_directory && now >= recovered_at) ||
                      now >= failure.at + CellMajority::minority_time;
    const Verdict verdict = ends ? Verdict::confirmed : Verdict::retained;
    if (verdict != failure.verdict) verdicts.emplace_back(name, verdict);
  }
  for (const auto& [name, verdict] : verdicts) {
    Failure& failure = failures_.at(name);
    pending_ -= std::exchange(failure.verdict, verdict) == Verdict::pending;
    if (verdict == Verdict::confirmed) failures_.erase(name);
    lacks_voters_ |= verdict == Verdict::confirmed && !has_majority_;
    callbacks_.on_verdict(name, verdict);
  }
  const bool continues = pending_ > 0 || verdicts.size() == verdict_changes_max || !polls_.empty();
  if (continues || !failures_.empty())
    check_.after(continues ? Duration{} : majority_recheck_interval);
}

}  // namespace starling::fleet
