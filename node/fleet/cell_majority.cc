#include "node/fleet/cell_majority.h"

#include <algorithm>

namespace starling::fleet {

namespace {

// The bridges of other cells that one indirect roll call tries. Without the backbone, the caller
// cannot tell which of them have failed.
constexpr std::size_t witnesses_max = 16;
// After a partition, the retained members get this long to refute their failures.
constexpr Duration refutation_time = std::chrono::seconds(10);

}  // namespace

CellMajority::CellMajority(Topology& topology, Channels& channels, RollCalls& calls)
    : topology_(topology),
      channels_(channels),
      calls_(calls),
      server_(channels,
              {.kind = ChannelKind::indirect_roll_call,
               .calls_max = 64,
               .available = [this] { return topology_.connected(); },
               .handler = [this](Bytes message, const auto& reply) { serve(message, *reply); }}),
      check_(topology.cell().context(), [this] { check(); }) {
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
  roles_ = topology.role_changes.add([this] { examine_earlier_failures(); });
  backbone_ = topology.backbone_changes.add(
      [this](member::Member*) { earlier_ = EarlierFailures::unexamined; });
}

void CellMajority::examine_earlier_failures() {
  if (earlier_ == EarlierFailures::confirmed || !topology_.has_backbone_table()) return;
  const bool split = topology_.cell().mirror().any_of(
      {.statuses = {MemberStatus::failed}},
      [siblings = topology_.siblings()](const member::MemberView& row) {
        return std::ranges::count(siblings, row.endpoint) > 0;
      });
  if (!split) earlier_ = EarlierFailures::confirmed;
  if (earlier_ != EarlierFailures::unexamined) return;
  earlier_ = EarlierFailures::doubted;
  call_ = nullptr;  // it has too few voters
  indirect_ = nullptr;
  check();
}

void CellMajority::check() {
  if (call_) return;
  member::Member& cell = topology_.cell();
  // A sample must include them, so that none is taken for a bridge of another side.
  std::vector<Endpoint> bridges = topology_.siblings();
  for (const Endpoint& bridge : topology_.bridges()) {
    if (bridge != topology_.options().advertise && std::ranges::count(bridges, bridge) == 0)
      bridges.push_back(bridge);
  }
  std::vector<Endpoint> agents = bridges;
  std::size_t voters = 1;
  const bool doubts = earlier_ == EarlierFailures::doubted;
  member::MembersMirror::Walk walk;
  cell.mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    const bool votes = member::is_live_status(row.status) || is_unconfirmed(row.name) ||
                       (doubts && row.status == MemberStatus::failed);
    if (row.name == cell.name() || !votes || !topology_.can_bridge(row)) return;
    ++voters;
    if (std::ranges::count(bridges, row.endpoint) == 0) agents.push_back(row.endpoint);
  });
  const std::size_t enough = std::min(voters, RollCall::agents_max + 1) / 2;
  const auto done = [this, enough, failed = unconfirmed_,
                     began = cell.context().host.now()](const std::vector<Endpoint>& present) {
    if (present.size() < enough) return judge_minority(failed, present);
    reached_at_ = began;
    finish(failed, Verdict::confirms);
  };
  call_ = std::make_unique<RollCall>(calls_, RollCall::Options{.cell = topology_.options().cell,
                                                               .agents = std::move(agents),
                                                               .preferred = bridges.size(),
                                                               .enough = enough,
                                                               .done = done});
}

void CellMajority::judge_minority(const Names& failed, std::vector<Endpoint> present) {
  topology_.set_minority(static_cast<std::uint32_t>(present.size() + 1));
  if (!topology_.leads_minorities(present)) return finish(failed, Verdict::yields);
  if (!topology_.has_lost_backbone()) return call_backbone(failed);
  const FleetOptions& own = topology_.options();
  member::Host& host = channels_.context().host;
  std::vector<Endpoint> witnesses;
  std::map<std::string, unsigned> per_cell;
  // Each attempt begins at another row.
  const auto start =
      static_cast<std::uint64_t>(host.now().time_since_epoch() / Call::attempt_interval);
  topology_.backbone()->mirror().any_of(
      {.statuses = {MemberStatus::alive, MemberStatus::failed}, .start = start},
      [&](const member::MemberView& row) {
        const auto contact = contact_of(row);
        if (contact && contact->cell != own.cell &&
            ++per_cell[contact->cell] <= Topology::bridges_per_cell)
          witnesses.push_back(contact->gossip);
        return witnesses.size() == witnesses_max;
      });
  present.push_back(own.advertise);
  const auto end = [this, failed](std::string_view error) {
    finish(failed, error.empty() ? Verdict::yields : verdict_when_cut_off());
  };
  const Duration attempts = (std::ssize(witnesses) + 4) * Call::attempt_interval;
  indirect_ = std::make_unique<Call>(
      channels_, Call::Options{.kind = ChannelKind::indirect_roll_call,
                               .servers = std::move(witnesses),
                               .request = encode_fields(IndirectRollCall{own.cell, present}),
                               .failover = true,
                               .accept_timeout = attempts,
                               .response_timeout = 2 * RollCall::rounds * RollCall::fast_interval,
                               .on_end = end});
}

// A rack that is cut off can have bridges of several cells, and so a backbone of its own.
void CellMajority::call_backbone(const Names& failed) {
  std::vector<Endpoint> agents = topology_.remote_members(minority_time);
  if (agents.empty()) return finish(failed, Verdict::confirms);
  const std::size_t enough = (std::min(agents.size(), RollCall::agents_max) + 1) / 2;
  const auto done = [this, enough, failed](const std::vector<Endpoint>& present) {
    finish(failed, present.size() >= enough ? Verdict::confirms : verdict_when_cut_off());
  };
  call_ = std::make_unique<RollCall>(
      calls_,
      RollCall::Options{.cell = {}, .agents = std::move(agents), .enough = enough, .done = done});
}

CellMajority::Verdict CellMajority::verdict_when_cut_off() const {
  const bool expired =
      retains() && channels_.context().host.now() >= retains_since_ + minority_time;
  return expired ? Verdict::confirms : Verdict::retains;
}

void CellMajority::serve(Bytes message, Reply& reply) {
  const auto request = read_message<IndirectRollCall>(message);
  if (!request || topology_.backbone() == nullptr) return reply.finish("invalid request");
  RollCall::Options options{.cell = request->cell,
                            .done = [&reply](const std::vector<Endpoint>& present) {
                              reply.finish(present.empty() ? "no bridge has responded" : "");
                            }};
  topology_.backbone()->mirror().any_of(
      {.statuses = {MemberStatus::alive}}, [&](const member::MemberView& row) {
        const auto contact = contact_of(row);
        if (contact && contact->cell == request->cell &&
            std::ranges::count(request->except, contact->gossip) == 0)
          options.agents.push_back(contact->gossip);
        return options.agents.size() == RollCall::agents_max;
      });
  reply.state = std::make_shared<RollCall>(calls_, std::move(options));
}

void CellMajority::finish(const Names& failed, Verdict verdict) {
  call_ = nullptr;
  indirect_ = nullptr;
  const Instant now = channels_.context().host.now();
  if (verdict == Verdict::retains) retained_at_ = now;
  if (verdict == Verdict::confirms && retains() && !unconfirmed_.empty() &&
      now < retained_at_ + refutation_time)
    return check_.after(RollCall::fast_interval);
  if (verdict == Verdict::retains && unconfirmed_.empty()) verdict = Verdict::confirms;
  const bool changed = std::exchange(verdict_, verdict) != verdict;
  if (verdict == Verdict::confirms) topology_.set_minority(std::nullopt);
  if (verdict == Verdict::confirms && earlier_ == EarlierFailures::doubted)
    earlier_ = EarlierFailures::confirmed;
  if (changed && retains()) {
    retains_since_ = now;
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
