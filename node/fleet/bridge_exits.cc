#include "node/fleet/bridge_exits.h"

#include <cerrno>

namespace starling::fleet {

namespace {

// A dial across a partition holds one of the backbone's streams until its timeout.
constexpr unsigned exit_dials_max = 8;
// Longer than a suspicion on the largest backbone.
constexpr Duration bridge_suspicion_time = std::chrono::minutes(3);
constexpr Duration exit_burst_pause = std::chrono::seconds(10);

bool was_accepted(const events::Done& done) {
  if (done.result == CommandResult::refused)
    return done.number == ECONNRESET || done.number == EPIPE;
  return done.result == CommandResult::peer_error || done.result == CommandResult::bad_response;
}

}  // namespace

BridgeExits::BridgeExits(Topology& topology, std::function<void()> on_result)
    : topology_(topology),
      on_result_(std::move(on_result)),
      backbone_(topology.backbone_changes.add([this](member::Member* backbone) {
        suspected_at_.clear();
        failed_.clear();
        dials_ = 0;
        if (backbone != nullptr) backbone->attach(*this);
      })) {}

void BridgeExits::on_trace(const events::Trace& trace) {
  if (trace.kind == TraceKind::process_ended) exit_seen_at_ = now();
  if (trace.kind == TraceKind::suspect_started) suspected_at_[std::string(trace.name)] = now();
}

void BridgeExits::on_member(const events::Member& event) {
  if (!event.change) return;
  const std::string name(event.name);
  const auto suspicion = suspected_at_.extract(name);
  const bool suspected = suspicion && now() < suspicion.mapped() + bridge_suspicion_time;
  failed_.erase(name);
  if (event.change != MemberEventKind::failed || suspected) return;
  burst_ = now() < std::exchange(burst_at_, now()) + exit_burst_pause ? burst_ + 1 : 1;
  if (!summary_of(*topology_.backbone()->mirror().find(name)).serf) failed_[name] = {now()};
}

bool BridgeExits::has_exited(const std::string& name, Instant since) {
  const auto entry = failed_.find(name);
  if (entry == failed_.end() || entry->second.at < since) return false;
  if (exit_seen_at_ < since && burst_ < topology_.backbone()->mirror().living()) return false;
  return refuses(name);
}

bool BridgeExits::refuses(const std::string& name) {
  const auto entry = failed_.find(name);
  if (entry == failed_.end()) return false;
  Evidence& evidence = entry->second.evidence;
  if (evidence != Evidence::unsuspected || dials_ == exit_dials_max)
    return evidence == Evidence::exited;
  evidence = Evidence::dialed;
  ++dials_;
  member::Member& backbone = *topology_.backbone();
  backbone.commands().send(commands::Join{.at = backbone.mirror().find(name)->endpoint},
                           [this, name](const events::Done& done) {
                             --dials_;
                             if (done.result == CommandResult::refused &&
                                 done.number == ECONNREFUSED && failed_.contains(name))
                               failed_[name].evidence = Evidence::exited;
                             on_result_();
                           });
  return false;
}

void BridgeExits::dial_serf_members(const std::vector<Endpoint>& members,
                                    std::function<void(bool)> done) {
  member::Member* const backbone = topology_.backbone();
  if (backbone == nullptr || !backbone->engine().options().swim.streams) return;
  const auto open = std::make_shared<std::size_t>(members.size());
  const auto on_result = [open, done = std::move(done)](const events::Done& result) {
    if (*open == 0) return;
    if (was_accepted(result)) {
      *open = 0;
      return done(true);
    }
    const bool is_silent =
        result.result == CommandResult::refused || result.result == CommandResult::timed_out;
    if (is_silent && --*open == 0) done(false);
  };
  for (const Endpoint& at : members) backbone->commands().send(commands::Join{.at = at}, on_result);
}

}  // namespace starling::fleet
