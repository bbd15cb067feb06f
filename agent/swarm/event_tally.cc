#include "agent/swarm/event_tally.h"

namespace starling::agent::swarm {

void EventTally::on_event(const Event& event) {
  if (const auto* const user = event.as<events::User>()) return on_user_event(event.at, user->name);
  const auto* const member = event.as<events::Member>();
  const auto* const trace = event.as<events::Trace>();
  const bool suspicion = trace != nullptr && trace->kind == TraceKind::suspect_started;
  if (member == nullptr && !suspicion) return;
  ++sightings_.events;
  const std::optional<std::uint32_t> number =
      number_from_name(suspicion ? trace->name : member->name);
  if (!number || *number >= population_->members()) {
    ++sightings_.unknown_members;
    return;
  }
  if (!suspicion) return on_member(event.at, *member, *number);
  ++sightings_.suspected;
  if (watch_ != nullptr) watch_->suspected(*number, event.at);
}

// A user event has the name of the member that sent it.
void EventTally::on_user_event(Instant at, std::string_view name) {
  ++sightings_.events;
  const std::optional<std::uint32_t> number = number_from_name(name);
  if (!number || *number >= population_->members() || watch_ == nullptr) return;
  watch_->reported(engine_, *number, MemberEventKind::update, at);
}

void EventTally::on_member(Instant at, const events::Member& event, std::uint32_t member) {
  if (!event.change) return;
  if (*event.change == MemberEventKind::failed) {
    ++sightings_.failed;
    if (!population_->excused(member)) ++sightings_.false_failures;
  }
  if (watch_ != nullptr) watch_->reported(engine_, member, *event.change, at);
}

}  // namespace starling::agent::swarm
