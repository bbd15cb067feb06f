#include "node/fleet/fleet_vote.h"

#include <algorithm>

#include "node/incidents/path_gossip.h"

namespace starling::fleet {

namespace {

// An observer reports an unreachable member again after path_report_interval.
constexpr Duration support_lifetime = 3 * path_report_interval;
// The pause after a failed call. It spares the directories during a partition.
constexpr Duration vote_retry_delay = std::chrono::seconds(2);
constexpr std::size_t open_votes_max = 16;

// The directory's end of one call.
struct Ballot {
  std::optional<RollCall> roll_call;
  unsigned results_pending = 2;  // the majority and the roll call
};

}  // namespace

FleetVote::FleetVote(Topology& topology, Channels& channels, const Roster& roster,
                     RollCalls& roll_calls, View& view)
    : topology_(topology),
      channels_(channels),
      roster_(roster),
      roll_calls_(roll_calls),
      view_(view),
      server_(channels,
              {.kind = ChannelKind::fleet_vote,
               .calls_max = 4096,
               .available = [this] { return topology_.options().directory && !view_.loading(); },
               .handler = std::bind_front(&FleetVote::serve, this)}) {
  topology.cell().attach(*this);
}

bool FleetVote::supports(std::string_view name) const {
  const auto is_supported = [this](const auto& entry) {
    const Vote& vote = entry.second;
    return vote.supported_at > refused_at_ &&
           (vote.call || now() < vote.supported_at + support_lifetime);
  };
  // A probe that has no hope of a majority ends at once, and Serf members ignore roll calls.
  const auto own = votes_.find(name);
  return own != votes_.end() ? is_supported(*own) : std::ranges::any_of(votes_, is_supported);
}

void FleetVote::on_member(const events::Member& event) {
  const auto vote = votes_.find(event.name);
  if (vote != votes_.end() && event.change == MemberEventKind::join) votes_.erase(vote);
}

void FleetVote::on_trace(const events::Trace& trace) {
  if (trace.kind == TraceKind::quorum_short ||
      (trace.kind == TraceKind::path_degraded && trace.text == to_text(PathState::unreachable)) ||
      (trace.kind == TraceKind::quorum_result && trace.text == to_text(QuorumResult::no_majority)))
    ask(std::string(trace.name));
}

void FleetVote::ask(const std::string& name) {
  std::erase_if(votes_, [this](const auto& entry) {
    return !entry.second.call && now() >= entry.second.supported_at + support_lifetime;
  });
  const auto row = topology_.cell().mirror().find(name);
  if (!row || row->status != MemberStatus::alive || !topology_.can_bridge(*row) ||
      incidents::is_hosted(row->versions) || !topology_.knows_other_cells() ||
      now() < refused_at_ + vote_retry_delay ||
      std::ranges::count_if(
          votes_, [](const auto& entry) { return entry.second.call != nullptr; }) == open_votes_max)
    return;
  Vote& vote = votes_[name];
  if (vote.call) return;
  const auto end = [this, name, &vote](std::string_view error) {
    const auto ended = std::move(vote.call);
    if (!error.empty()) return void(refused_at_ = now());
    vote.supported_at = now();
    topology_.cell().commands().send(commands::ConfirmFailure{.name = name}, {});
  };
  const Duration roll_call_time = RollCall::rounds * RollCall::interval_for(row->tags);
  vote.call = std::make_unique<Call>(
      channels_, Call::Options{.kind = ChannelKind::fleet_vote,
                               .servers = roster_.directories(),
                               .request = encode_fields(VoteRequest{topology_.cell().name(), name}),
                               .accept_timeout = vote_retry_delay,
                               .response_timeout = roll_call_time + vote_retry_delay,
                               .on_response = [this, &vote](Bytes) { vote.supported_at = now(); },
                               .on_end = end});
}

void FleetVote::serve(Bytes message, const std::shared_ptr<Reply>& reply) {
  const auto request = read_message<VoteRequest>(message);
  if (!request) return reply->finish("invalid request");
  const auto observer = view_.members().find(request->observer);
  const auto member = view_.members().find(request->member);
  if (!observer || !member) return reply->finish("unknown member");
  const auto ballot = std::make_shared<Ballot>();
  reply->state = ballot;
  // The client closes the channel at the first error.
  const auto report = [weak = std::weak_ptr(reply), &ballot = *ballot](std::string_view error) {
    const auto open = weak.lock();
    if (open && (!error.empty() || --ballot.results_pending == 0)) open->finish(error);
  };
  const auto judge = [report, at = observer->endpoint](const std::vector<Endpoint>& present) {
    report(present == std::vector{at} ? "" : "the member responds, or its observer does not");
  };
  ballot->roll_call.emplace(roll_calls_,
                            RollCall::Options{.cell = {},
                                              .agents = {member->endpoint, observer->endpoint},
                                              .enough = 2,
                                              .interval = RollCall::interval_for(member->tags),
                                              .done = judge});
  view_.poll_majority([report, weak = std::weak_ptr(reply)](bool reached) {
    if (const auto open = weak.lock(); open && reached) open->send({});
    report(reached ? "" : "no majority of the fleet responds");
  });
}

}  // namespace starling::fleet
