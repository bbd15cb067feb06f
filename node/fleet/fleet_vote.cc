#include "node/fleet/fleet_vote.h"

#include <algorithm>

#include "node/incidents/path_gossip.h"

namespace starling::fleet {

namespace {

// An observer reports an unreachable member again after path_report_interval.
constexpr Duration support_lifetime = 3 * path_report_interval;
// The pause after a failed call. It spares the directories during a partition.
constexpr Duration vote_retry_delay = std::chrono::seconds(2);
// The first directory may have failed with the cell, and a quorum probe does not wait.
constexpr Duration vote_attempt_interval = std::chrono::milliseconds(20);
constexpr Duration vote_timeout = 2 * RollCall::rounds * RollCall::fast_interval;
constexpr std::size_t open_votes_max = 16;
// Each pass is a roll call of the fleet, and then one of the member. With a single one, an outage
// of the directory could begin just after the majority has responded.
constexpr unsigned vote_passes = 2;
// In a smaller cell, the survivors soon observe all lost members.
constexpr std::size_t observed_members_max = 8;
// The engine checks this many at a time.
constexpr std::size_t unobserved_verdicts_max = 512;
// Other members fail in later votes, each of which requests a census again.
constexpr std::size_t census_members_max = 8192, censuses_max = 16;

}  // namespace

FleetVote::FleetVote(Topology& topology, Channels& channels, const Roster& roster,
                     RollCalls& roll_calls, View& view)
    : topology_(topology),
      channels_(channels),
      roster_(roster),
      roll_calls_(roll_calls),
      view_(view),
      confirm_silent_(channels.context(), [this] { confirm_silent(); }),
      census_server_(channels, {.kind = ChannelKind::silent_members,
                                .calls_max = 4096,
                                .available = [this] { return serves(); },
                                .handler = std::bind_front(&FleetVote::serve_census, this)}),
      server_(channels, {.kind = ChannelKind::fleet_vote,
                         .calls_max = 4096,
                         .available = [this] { return serves(); },
                         .handler = std::bind_front(&FleetVote::serve, this)}) {
  backbone_ = topology.backbone_changes.add([this](member::Member* backbone) {
    on_backbone_.reset();
    if (backbone != nullptr) on_backbone_.emplace(*this, *backbone);
  });
}

FleetVote::Observer::Observer(FleetVote& fleet, member::Member& cluster)
    : fleet_(fleet), cluster_(cluster) {
  cluster.attach(*this);
}

bool FleetVote::Observer::supports(std::string_view name) const {
  const auto is_supported = [this](const auto& entry) {
    const Vote& vote = entry.second;
    return vote.supported_at > refused_at_ &&
           (vote.call || now() < vote.supported_at + vote.lifetime);
  };
  // A probe that has no hope of a majority ends at once.
  const auto own = votes_.find(name);
  return own != votes_.end() ? is_supported(*own) : std::ranges::any_of(votes_, is_supported);
}

Call::Options FleetVote::majority_call() const {
  return {.kind = ChannelKind::fleet_vote,
          .servers = roster_.directories(),
          .request = encode_fields(VoteRequest{}),
          .attempt_interval = vote_attempt_interval,
          .accept_timeout = vote_timeout,
          .response_timeout = vote_timeout,
          .on_end = {}};
}

void FleetVote::Observer::on_member(const events::Member& event) {
  const auto vote = votes_.find(event.name);
  if (vote != votes_.end() && event.change == MemberEventKind::join) votes_.erase(vote);
}

void FleetVote::Observer::on_trace(const events::Trace& trace) {
  if (trace.kind == TraceKind::quorum_short)
    return ask(std::string(trace.name), Duration(static_cast<std::int64_t>(trace.number)));
  // Each member traces each expired suspect, which on the backbone would flood the directories.
  if (trace.kind == TraceKind::quorum_result && &cluster_ != &fleet_.topology_.cell()) return;
  if ((trace.kind == TraceKind::path_degraded && trace.text == to_text(PathState::unreachable)) ||
      (trace.kind == TraceKind::quorum_result && trace.text == to_text(QuorumResult::no_majority)))
    ask(std::string(trace.name), {});
}

void FleetVote::Observer::ask(const std::string& name, Duration round) {
  std::erase_if(votes_, [this](const auto& entry) {
    return !entry.second.call && now() >= entry.second.supported_at + entry.second.lifetime;
  });
  const auto row = cluster_.mirror().find(name);
  if (!row || row->status != MemberStatus::alive || incidents::is_hosted(row->versions) ||
      !fleet_.topology_.knows_other_cells() || now() < refused_at_ + vote_retry_delay ||
      std::ranges::count_if(
          votes_, [](const auto& entry) { return entry.second.call != nullptr; }) == open_votes_max)
    return;
  Vote& vote = votes_[name];
  vote.lifetime = support_lifetime + round;
  if (vote.call) return;
  // Serf members ignore roll calls. They have no bridge, so their side cannot replace this one.
  const bool in_cell = &cluster_ == &fleet_.topology_.cell();
  const bool judges = !in_cell || fleet_.topology_.can_bridge(*row);
  Call::Options options = fleet_.majority_call();
  if (judges) options.request = encode_fields(VoteRequest{cluster_.name(), name, !in_cell});
  options.on_response = [this, &vote](Bytes) { vote.supported_at = now(); };
  options.on_end = [this, name, judges, in_cell, &vote](std::string_view error) {
    const auto ended = std::move(vote.call);
    if (!error.empty()) return void(refused_at_ = now());
    vote.supported_at = now();
    if (!judges) return;
    cluster_.commands().send(commands::ConfirmFailure{.name = name}, {});
    if (in_cell) fleet_.request_census(*ended->server());
  };
  vote.call = std::make_unique<Call>(fleet_.channels_, std::move(options));
}

// A survivor observes only a few members at a time, and would need minutes for a large cell.
void FleetVote::request_census(const Endpoint& directory) {
  if (census_ || topology_.cell().mirror().living() <= observed_members_max) return;
  const auto add = [this](Bytes name) { silent_.emplace_back(as_text(name)); };
  const auto end = [this](std::string_view) {
    confirm_silent_.after({});
    census_ = nullptr;
  };
  census_ = std::make_unique<Call>(
      channels_, Call::Options{.kind = ChannelKind::silent_members,
                               .servers = {directory},
                               .request = topology_.cell().name(),
                               .response_timeout = 2 * RollCall::rounds * RollCall::slow_interval,
                               .on_response = add,
                               .on_end = end});
}

void FleetVote::confirm_silent() {
  for (std::size_t sent = 0; sent < unobserved_verdicts_max && !silent_.empty(); ++sent) {
    topology_.cell().commands().send(
        commands::ConfirmFailure{.name = silent_.front(), .unobserved = true}, {});
    silent_.pop_front();
  }
  if (!silent_.empty()) confirm_silent_.after(RollCall::fast_interval);
}

// One caller per cell suffices, because gossip spreads its verdicts.
void FleetVote::serve_census(Bytes caller, const std::shared_ptr<Reply>& reply) {
  const auto observer = view_.members().find(as_text(caller));
  if (!observer) return reply->finish("unknown member");
  const std::string cell(find_tag(observer->tags, cell_tag).value_or(""));
  std::erase_if(censuses_, [](const auto& entry) { return entry.second.expired(); });
  const auto report_limit = [&] {
    channels_.context()
        .log.refused("limit:census")
        .warn("fleet: Too many members to call: cell={}", cell);
  };
  if (censuses_.contains(cell)) return reply->finish("busy");
  if (censuses_.size() == censuses_max) {
    report_limit();
    return reply->finish("busy");
  }
  RollCall::Options options{.cell = cell, .agents = {}, .done = {}};
  std::map<Endpoint, std::string> names;
  view_.visit_agents(cell, [&](const member::MemberView& row) {
    if (row.status == MemberStatus::left || names.size() == census_members_max ||
        !names.emplace(row.endpoint, row.name).second)
      return;
    options.agents.push_back(row.endpoint);
    options.interval = std::max(options.interval, RollCall::interval_for(row.tags));
  });
  if (names.size() == census_members_max) report_limit();
  options.enough = options.called_max = static_cast<std::uint16_t>(names.size());
  // The reply owns the roll call, and so outlives it.
  options.done = [&call = *reply, silent = std::move(names),
                  at = observer->endpoint](const std::vector<Endpoint>& present) mutable {
    if (std::ranges::count(present, at) == 0) return call.finish("the caller is silent");
    for (const Endpoint& agent : present) silent.erase(agent);
    for (const auto& [agent, name] : silent) call.send(name);
    call.finish();
  };
  const auto roll_call = std::make_shared<RollCall>(roll_calls_, std::move(options));
  reply->state = roll_call;
  censuses_[cell] = roll_call;
}

void FleetVote::serve(Bytes message, const std::shared_ptr<Reply>& reply) {
  const auto request = read_message<VoteRequest>(message);
  if (!request) return reply->finish("invalid request");
  if (request->member.empty()) return start_pass(reply, {});
  const auto observer = view_.members().find(request->observer);
  const auto member = view_.members().find(request->member);
  if (!observer || !member) return reply->finish("unknown member");
  const auto cell = find_tag(observer->tags, cell_tag);
  // A member that has restarted in another cell must fail in its former one.
  const bool shares_cell = !request->on_backbone || cell == find_tag(member->tags, cell_tag);
  start_pass(reply, {member->endpoint, observer->endpoint,
                     std::string(shares_cell ? cell.value_or("") : "")});
}

// The roll calls need not outlast a pause of the member, because the observer's quorum probe does.
void FleetVote::start_pass(const std::weak_ptr<Reply>& call, Ballot ballot) {
  view_.poll_majority([=, this](bool has_majority) mutable {
    const std::shared_ptr<Reply> reply = call.lock();
    if (!reply) return;
    if (!has_majority) return reply->finish("no majority of the fleet responds");
    if (ballot.passes++ == 0) reply->send({});
    if (ballot.member.port == 0) return reply->finish();
    // The reply owns the roll call, and so outlives it.
    const auto judge = [=, this](const std::vector<Endpoint>& present) {
      if (present != std::vector{ballot.observer})
        return call.lock()->finish("the member responds, or its observer does not");
      ballot.passes == vote_passes ? call.lock()->finish() : start_pass(call, ballot);
    };
    reply->state = std::make_shared<RollCall>(
        roll_calls_, RollCall::Options{.cell = ballot.cell,
                                       .agents = {ballot.member, ballot.observer},
                                       .enough = 2,
                                       .interval = RollCall::fast_interval / vote_passes,
                                       .done = judge});
  });
}

}  // namespace starling::fleet
