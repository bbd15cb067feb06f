#include "node/fleet/missed_leaves.h"

#include <algorithm>

#include "node/fleet/leave_notices.h"
#include "node/incidents/path_gossip.h"

namespace starling::fleet {

namespace {

// The mean interval grows with the cell, to spare the directories, but stays below a notice's life.
constexpr Duration leave_request_interval_per_member = std::chrono::milliseconds(125),
                   leave_request_interval_min = std::chrono::seconds(1),
                   leave_request_interval_max = LeaveNotices::lifetime / 4;

}  // namespace

MissedLeaves::MissedLeaves(Topology& topology, Channels& channels, Roster& roster,
                           RollCalls& roll_calls, View& view)
    : topology_(topology),
      channels_(channels),
      roster_(roster),
      roll_calls_(roll_calls),
      view_(view),
      rng_(topology.options().seed + 9),
      ask_(channels.context(), [this] { ask(); }) {
  topology.cell().attach(*this);
}

void MissedLeaves::on_member(const events::Member& event) {
  if (event.status == MemberStatus::alive && !departed_.empty())
    departed_.erase(std::string(event.name));
  if (event.change == MemberEventKind::leave) {
    const Instant now = channels_.context().host.now();
    std::erase_if(seen_, [now](const auto& leave) { return leave.second <= now; });
    if (!incidents::is_hosted(event.versions))
      seen_[event.endpoint] = now + 2 * LeaveNotices::lifetime;
  }
  // A cell of two needs no majority.
  if (event.change == MemberEventKind::failed && topology_.cell().mirror().living() <= 1)
    on_no_majority();
}

void MissedLeaves::on_trace(const events::Trace& trace) {
  if (trace.kind == TraceKind::probe_failed) return schedule();
  const auto is = [&](auto value) { return trace.text == to_text(value); };
  if ((trace.kind == TraceKind::path_degraded && is(PathState::unreachable)) ||
      (trace.kind == TraceKind::quorum_result &&
       (is(QuorumResult::no_majority) || is(QuorumResult::inconclusive))))
    on_no_majority();
}

void MissedLeaves::on_no_majority() {
  const Instant now = channels_.context().host.now();
  if (std::exchange(asks_until_, now + LeaveNotices::lifetime) <= now) schedule();
}

void MissedLeaves::schedule() {
  const Duration mean =
      std::clamp(std::ssize(topology_.cell().mirror()) * leave_request_interval_per_member,
                 leave_request_interval_min, leave_request_interval_max);
  ask_.after(std::chrono::duration_cast<Duration>(2 * mean * rng_.uniform()));
}

void MissedLeaves::ask() {
  if (channels_.context().host.now() < asks_until_) schedule();
  std::vector<Endpoint> directories = roster_.directories();
  std::erase(directories, topology_.options().advertise);
  if (call_ || roll_call_ || directories.empty()) return;
  rng_.shuffle(std::span(directories));  // one may have started after the leaves
  if (channels_.context().host.now() < asks_until_ && !failures_call_)
    ask_for_failures(directories);
  call_ = std::make_unique<Call>(
      channels_, Call::Options{.kind = ChannelKind::cell_leaves,
                               .servers = std::move(directories),
                               .request = topology_.options().cell,
                               .accept_timeout = 2 * leave_request_interval_min,
                               .response_timeout = Channels::timeout,
                               .on_response = [this](Bytes notice) { add(notice); },
                               .on_end = [this](std::string_view) { call_roll(); }});
}

void MissedLeaves::ask_for_failures(std::vector<Endpoint> directories) {
  const auto confirm = [this](Bytes name) {
    const auto row = topology_.cell().mirror().find(as_text(name));
    const auto index = view_.members().row_of(as_text(name));
    if (row && index && row->status == MemberStatus::failed)
      view_.confirmed_failures.notify(*index);
  };
  failures_call_ = std::make_unique<Call>(
      channels_, Call::Options{.kind = ChannelKind::confirmed_failures,
                               .servers = std::move(directories),
                               .request = topology_.options().cell,
                               .accept_timeout = 2 * leave_request_interval_min,
                               .response_timeout = Channels::timeout,
                               .on_response = confirm,
                               .on_end = [this](std::string_view) { failures_call_ = nullptr; }});
}

void MissedLeaves::add(Bytes message) {
  const auto notice = read_message<std::pair<std::string, Endpoint>>(message);
  const auto row = notice ? topology_.cell().mirror().find(notice->first) : std::nullopt;
  if (!row || row->endpoint != notice->second || row->status == MemberStatus::left ||
      row->name == topology_.cell().name() || !topology_.can_bridge(*row))
    return;
  const auto seen = seen_.find(row->endpoint);
  const bool has_restarted = seen != seen_.end() && channels_.context().host.now() < seen->second;
  if (!has_restarted && departed_.size() < RollCall::agents_max) departed_.insert(*notice);
}

// The directory may not know of a restart.
void MissedLeaves::call_roll() {
  call_ = nullptr;
  if (departed_.empty()) return;
  RollCall::Options options{.cell = topology_.options().cell, .enough = departed_.size()};
  for (const auto& [name, at] : departed_) {
    options.agents.push_back(at);
    if (const auto row = topology_.cell().mirror().find(name))
      options.interval = std::max(options.interval, RollCall::interval_for(row->tags));
  }
  options.done = [this](const std::vector<Endpoint>& present) {
    roll_call_ = nullptr;
    if (departed_.size() == RollCall::agents_max && present.empty())
      ask_.after(Call::attempt_interval);
    for (const auto& [name, at] : std::exchange(departed_, {})) {
      if (std::ranges::count(present, at) == 0)
        topology_.cell().commands().send(commands::ForceLeave{.name = name, .ended = true}, {});
    }
  };
  roll_call_ = std::make_unique<RollCall>(roll_calls_, std::move(options));
}

}  // namespace starling::fleet
