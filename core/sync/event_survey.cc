#include "core/sync/event_survey.h"

#include "core/sync/stream_sessions.h"

namespace starling {
namespace {

constexpr std::uint8_t surveyed_peers_max = 32;
// With two, one silent peer does not delay the others.
constexpr std::ptrdiff_t survey_streams_max = 2;
constexpr Duration survey_interval = std::chrono::milliseconds(50);
// Limits the delay of real Serf events while TCP is blocked too.
constexpr int survey_stream_timeouts_max = 3;

std::ptrdiff_t survey_streams(SyncState& sync) {
  return std::ranges::count_if(sync.sessions.constructed(), [](const Session& session) {
    return session.kind == Session::Kind::push_pull && session.dial.survey;
  });
}

// Returns false once every exchange has ended, or the time is up.
bool survey_next_peer(SyncState& sync, Instant now) {
  EventSurvey& survey = sync.survey;
  survey.until = std::min(
      survey.until, now + survey_stream_timeouts_max * sync.shard.options.swim.stream_timeout);
  if (now >= survey.until) return false;
  const std::ptrdiff_t open = survey_streams(sync);
  std::uint32_t cursor = survey.cursor;
  const std::optional<Endpoint> peer = sync.shard.log_listener->peer_after(cursor);
  if (!peer || survey.asked == surveyed_peers_max || open == survey_streams_max) return open > 0;
  dial_push_pull(sync, now, *peer, {.events_only = true, .survey = true});
  if (survey_streams(sync) > open) {  // otherwise all sessions are in use
    survey.cursor = cursor;
    ++survey.asked;
  }
  return true;
}

}  // namespace

void survey_events(SyncState& sync, Instant now) {
  sync.survey.repeats = sync.shard.wheel.armed(sync.timer(SyncTimer::survey));
  if (!sync.survey.repeats && sync.shard.events.select_provisional()) continue_survey(sync, now);
}

void continue_survey(SyncState& sync, Instant now) {
  ShardState& shard = sync.shard;
  if (!shard.options.swim.streams || !shard.events.has_selected() || !survey_next_peer(sync, now)) {
    shard.counters.event_surveys_partial +=
        shard.events.has_selected() && sync.survey.asked < shard.log_peers();
    shard.events.confirm_provisional();
    if (!std::exchange(sync.survey, {}).repeats || !shard.events.select_provisional()) return;
  }
  shard.wheel.arm(sync.timer(SyncTimer::survey), now + survey_interval);
}

}  // namespace starling
