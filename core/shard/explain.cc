#include "core/shard/explain.h"

#include <algorithm>

#include "core/swim/versions.h"

namespace starling {

namespace {

void explain_row(const ShardState& shard, const Detector& detector, Slot slot,
                 Explanation& explanation) {
  explanation.known = true;
  explanation.listed = shard.members.listed(slot);
  explanation.state = shard.members.state(slot);
  explanation.incarnation = shard.members.incarnation(slot);
  explanation.state_changed = shard.members.state_changed(slot);
  explanation.endpoint = shard.members.endpoint(slot);
  explanation.supports_extensions = speaks_extensions(shard.members.versions(slot));
  explanation.status = shard.serf.status(slot);
  explanation.status_time = shard.serf.status_time(slot);
  explanation.gone_since = shard.serf.gone_since(slot);
  if (const Hosted* const member = shard.hosted.of(slot)) {
    explanation.hosted = true;
    explanation.health = shard.health(*member);
    explanation.leave = member->leave;
  }
  detector.explain(slot, explanation);
  if (!shard.suspicions.running(slot)) return;
  explanation.suspicion = true;
  explanation.suspicion_started = shard.suspicions.started(slot);
  explanation.suspicion_ends = shard.suspicions.ends(slot);
  explanation.confirmations = shard.suspicions.confirmations(slot);
  explanation.confirmations_needed = shard.suspicions.confirmations_needed(slot);
  std::ranges::copy(shard.suspicions.accusers(slot), explanation.accusers.begin());
}

}  // namespace

void report_explanation(ShardState& shard, const Detector& detector, Instant now,
                        std::uint64_t request_id, const commands::Explain& command) {
  if (request_id == 0) return;
  const NameHash hash = hash_name(command.name);
  Explanation explanation;
  explanation.now = now;
  if (const std::optional<Slot> slot = shard.members.find(hash, command.name)) {
    explain_row(shard, detector, *slot, explanation);
  }
  if (const std::optional<RecentIntent> intent = shard.recent_intents.find(hash)) {
    explanation.has_intent = true;
    explanation.intent = intent->kind;
    explanation.intent_time = intent->time;
  }
  shard.report.answer(now, events::Done{.request_id = request_id,
                                        .payload = std::as_bytes(std::span(&explanation, 1))});
}

}  // namespace starling
