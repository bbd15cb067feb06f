#include "node/fleet/cell_majority.h"

#include <algorithm>

namespace starling::fleet {

CellMajority::CellMajority(Topology& topology, RollCalls& calls)
    : topology_(topology), calls_(calls), check_(topology.cell().context(), [this] { check(); }) {
  rows_ = topology.cell().mirror().changes().add([this](const auto& change) {
    const events::Member& row = change.event;
    if (row.change == MemberEventKind::failed && !topology_.siblings().empty()) {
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
  const auto done = [this, enough, voters, failed = unconfirmed_,
                     began = cell.context().host.now()](const std::vector<Endpoint>& present) {
    const auto is_present = [&](const Endpoint& at) { return std::ranges::count(present, at) > 0; };
    const auto has_lowest_address = [&] {
      return std::ranges::all_of(topology_.siblings(), [&](const Endpoint& at) {
        return encode_fields(topology_.options().advertise) < encode_fields(at);
      });
    };
    if (present.size() >= enough) reached_at_ = began;
    const bool wins_tie = 2 * (present.size() + 1) == voters && has_lowest_address();
    finish(failed, present.size() >= enough || wins_tie ||
                       std::ranges::all_of(topology_.siblings(), is_present));
  };
  call_ = std::make_unique<RollCall>(calls_, RollCall::Options{.cell = topology_.options().cell,
                                                               .agents = std::move(agents),
                                                               .preferred = siblings.size(),
                                                               .enough = enough,
                                                               .done = done});
}

void CellMajority::finish(const Names& failed, bool confirms) {
  call_ = nullptr;
  if (!std::exchange(yields_, !confirms) && yields_) {
    topology_.cell()
        .context()
        .log.refused("cell minority")
        .warn(
            "fleet: Most agents of the cell do not respond, so its other bridges serve it; check "
            "this agent's network");
    yielded.notify();
  }
  for (const std::string& name : failed) {
    if (confirms && unconfirmed_.erase(name) > 0) confirmations.notify(name);
  }
  if (yields_ || !unconfirmed_.empty()) check_.after({});
}

}  // namespace starling::fleet
