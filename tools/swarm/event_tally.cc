#include "tools/swarm/event_tally.h"

namespace starling::agent::swarm {

void EventTally::on_event(const Event& event) {
  if (const auto* const user = event.as<events::User>(); user != nullptr && !user->auxiliary)
    return on_user_event(event.at, user->name);
  const auto* const member = event.as<events::Member>();
  const auto* const trace = event.as<events::Trace>();
  const bool suspicion = trace != nullptr && trace->kind == TraceKind::suspect_started;
  if (member == nullptr && !suspicion) return;
  ++event_counts_.events;
  const std::optional<std::uint32_t> number =
      number_from_name(suspicion ? trace->name : member->name);
  if (!number || *number >= population_->members()) {
    ++event_counts_.unknown_members;
    return;
  }
  if (!suspicion) return on_member(event.at, *member, *number);
  ++event_counts_.suspected;
  if (tracker_ != nullptr) tracker_->suspected(*number, event.at);
}

// A user event has the name of the member that sent it.
void EventTally::on_user_event(Instant at, std::string_view name) {
  ++event_counts_.events;
  const std::optional<std::uint32_t> number = number_from_name(name);
  if (!number || *number >= population_->members() || tracker_ == nullptr) return;
  tracker_->reported(engine_, *number, MemberEventKind::update, at);
}

void EventTally::on_member(Instant at, const events::Member& event, std::uint32_t member) {
  if (!event.change) return;
  if (*event.change == MemberEventKind::failed) {
    ++event_counts_.failed;
    if (!population_->excused(member)) ++event_counts_.false_failures;
  }
  if (tracker_ != nullptr) tracker_->reported(engine_, member, *event.change, at);
}

}  // namespace starling::agent::swarm
