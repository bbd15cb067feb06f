#include "node/fleet/cell_majority.h"

#include <algorithm>

namespace starling::fleet {

CellMajority::CellMajority(Topology& topology, RollCalls& calls)
    : topology_(topology), calls_(calls), check_(topology.cell().context(), [this] { check(); }) {
  rows_ = topology.cell().mirror().changes().add([this](const auto& change) {
    const events::Member& row = change.event;
    if (row.change == MemberEventKind::failed &&
        (!topology_.siblings().empty() || topology_.has_lost_backbone())) {
      unconfirmed_.emplace(row.name);
      check_.after({});
    } else if (row.change && !unconfirmed_.empty()) {
      unconfirmed_.erase(std::string(row.name));
    }
  });
}

void CellMajority::check() {
  if (call_) return;
  member::Member& cell = topology_.cell();
  const std::vector<Endpoint> siblings = topology_.siblings();
  std::vector<Endpoint> agents = siblings;
  std::size_t voters = 1;
  member::MembersMirror::Walk walk;
  cell.mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    const bool live = member::is_live_status(row.status);
    if (row.name == cell.name() || !(live || is_unconfirmed(row.name)) ||
        !topology_.can_bridge(row))
      return;
    ++voters;
    if (std::ranges::count(siblings, row.endpoint) == 0) agents.push_back(row.endpoint);
  });
  const std::size_t enough = std::min(voters, RollCall::agents_max + 1) / 2;
  const auto done = [this, enough, failed = unconfirmed_,
                     began = cell.context().host.now()](const std::vector<Endpoint>& present) {
    const bool has_majority = present.size() >= enough;
    if (has_majority) reached_at_ = began;
    if (!has_majority) topology_.set_minority(static_cast<std::uint32_t>(present.size() + 1));
    finish(failed, has_majority ? Verdict::confirms : judge_minority(present));
  };
  call_ = std::make_unique<RollCall>(calls_, RollCall::Options{.cell = topology_.options().cell,
                                                               .agents = std::move(agents),
                                                               .preferred = siblings.size(),
                                                               .enough = enough,
                                                               .done = done});
}

CellMajority::Verdict CellMajority::judge_minority(const std::vector<Endpoint>& present) const {
  if (!topology_.leads_minorities(present)) return Verdict::yields;
  const bool expired =
      retains() && topology_.cell().context().host.now() >= retains_since_ + minority_time;
  return topology_.has_lost_backbone() && !expired ? Verdict::retains : Verdict::confirms;
}

void CellMajority::finish(const Names& failed, Verdict verdict) {
  call_ = nullptr;
  if (verdict == Verdict::retains && unconfirmed_.empty()) verdict = Verdict::confirms;
  const bool changed = std::exchange(verdict_, verdict) != verdict;
  if (verdict == Verdict::confirms) topology_.set_minority(std::nullopt);
  if (changed && retains()) {
    retains_since_ = topology_.cell().context().host.now();
    for (const std::string& name : unconfirmed_) changes.notify(name);
  } else if (changed && yields()) {
    topology_.cell()
        .context()
        .log.refused("cell minority")
        .warn(
            "fleet: Most agents of the cell do not respond, so its other bridges serve it; check "
            "this agent's network");
    yielded.notify();
  }
  for (const std::string& name : failed) {
    if (verdict == Verdict::confirms && unconfirmed_.erase(name) > 0) changes.notify(name);
  }
  if (verdict != Verdict::confirms || !unconfirmed_.empty()) check_.after({});
}

}  // namespace starling::fleet
