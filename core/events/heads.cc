#include "core/events/heads.h"

#include "core/events/cells.h"
#include "core/events/custody.h"
#include "core/events/messages.h"
#include "core/events/receive.h"
#include "core/events/runs.h"
#include "core/state/route.h"

namespace starling {

namespace {

constexpr int rare_comparison_factor = 10;
constexpr std::uint32_t expiry_checks_max = 4'096;  // per tick

void set_checksum(LogState& state, SenderLog& log, std::uint64_t checksum) {
  if (checksum == 0) end_custody(state, log);
  state.comparison.unexpired += (checksum != 0 ? 1u : 0u) - (log.checksum != 0 ? 1u : 0u);
  state.comparison.publish(log, log.checksum = checksum);
}

}  // namespace

LogHead head_of(const SenderLog& log, Instant now) {
  return {log.id, log.epoch, log.head, age_ms_of(now, log.head_at)};
}

void update_checksum(LogState& state, Instant now, SenderLog& log) {
  // The hash is linear in its last field. If that were the head, two nodes that are each one packet
  // ahead in another log would have equal sums.
  const std::array<std::uint64_t, 5> fields{log.id.sender, log.epoch, log.head.packet, log.id.run,
                                            0};
  std::uint64_t hash = 0;
  for (const std::uint64_t field : fields)
    hash = ((hash ^ hash >> 29) + field) * 0x9e37'79b9'7f4a'7c15;
  const bool expired = now - log.head_at >= HeadComparison::lifetime || log.head.packet == 0;
  const std::uint64_t checksum = expired ? 0 : term_from_hash(hash);
  if (checksum == log.checksum) return;
  set_checksum(state, log, checksum);
  if (!expired) compare_heads_soon(state, now);
}

void remove_from_checksum(LogState& state, SenderLog& log) {
  set_checksum(state, log, 0);
}

void compare_heads_soon(LogState& state, Instant now) {
  const Duration interval = state.shard.options.swim.probe_interval;
  if (state.comparison.unexpired == 0 || interval <= Duration::zero()) return;
  state.comparison.frequent_until = now + head_spread_time;
  TimerWheel& wheel = state.shard.wheel;
  const TimerId id = state.timer(LogTimer::comparison);
  if (wheel.armed(id) && wheel.due(id) <= now + interval + std::chrono::milliseconds(1)) return;
  // All members see an event at once. A random delay spreads their comparisons.
  wheel.arm(id, now + interval / 2 + Duration(state.rng.below(interval.count() / 2 + 1)));
}

void compare_heads(LogState& state, Instant now) {
  HeadComparison& comparison = state.comparison;
  for (std::uint32_t left = std::min(state.logs.size(), expiry_checks_max); left > 0; --left) {
    comparison.expiry_next = (comparison.expiry_next + 1) % state.logs.size();
    SenderLog& log = state.logs.at(comparison.expiry_next);
    if (log.checksum != 0 && now - log.head_at >= HeadComparison::lifetime)
      remove_from_checksum(state, log);
  }
  // Only shard 0 receives the probes of peers.
  if (state.shard.id != shard_zero) state.horizon.on_round(now, Instant::min());
  if (comparison.unexpired == 0) return;
  const int factor = now < comparison.frequent_until ? 1 : rare_comparison_factor;
  state.shard.wheel.arm(state.timer(LogTimer::comparison),
                        now + state.shard.options.swim.probe_interval * factor);
  if (const std::optional<Endpoint> peer = state.random_peer()) comparison.probe(now, *peer);
  if (const std::optional<Endpoint> peer = random_remote_peer(state))
    comparison.probe(now, *peer, true);
}

Instant survey_heads(LogState& state, Instant now) {
  if (state.surveyed || state.shard.id != shard_zero || !has_peers(state, state.own_id))
    return Instant::max();
  HeadComparison& comparison = state.comparison;
  if (now >= comparison.next_survey) {
    comparison.next_survey = now + state.shard.options.swim.probe_timeout;
    const std::optional<Endpoint> peer = state.random_peer();
    comparison.survey({peer ? *peer : *random_remote_peer(state), {}, !peer});
  }
  return comparison.next_survey;
}

void route_log_head(LogState& state, Instant now, const LogHead& head, const Comparison::Peer& from,
                    const LogOrigin& origin) {
  if (const ShardId owner = state.owner(head.log.sender); owner != state.shard.id)
    return void(post_log_message(state, owner, log_shard_messages::Head{head, from, origin}));
  if (check_own_log(state, head.log, head.head.packet, from.at)) return;
  SenderLog* const log = apply_log_head(state, now, head);
  if (log != nullptr) note_origin(state, *log, origin);
  if (log == nullptr || from.at.port == 0) return;
  state.peer(from.at).in_cell = !from.fleet;
  log->repair.source = from.at;
  state.peer(from.at).cookie = from.cookie;
}

SenderLog* apply_log_head(LogState& state, Instant now, const LogHead& head) {
  const Instant appended_at = now - std::chrono::milliseconds(head.age_ms);
  // A full table keeps the logs that it has, rather than exchange them for older ones.
  if (state.logs.full() && state.logs.find(head.log) == nullptr) {
    const EvictedLog& earlier = state.evicted(head.log);
    if ((earlier.key == EvictedLog::key_of(head.log) && head.head.packet <= earlier.packets) ||
        (appended_at < state.since(head.log) && appended_at <= state.logs.horizon()))
      return nullptr;
  }
  const Instant since = state.since(head.log);  // before an eviction raises it
  SenderLog& log = find_or_add_log(state, now, head.log, head.epoch);
  const bool is_new = state.extend(log, head.head, appended_at);
  if (is_new && appended_at >= since) state.horizon.on_news(now, appended_at);
  // The age of a resumed log is wrong if the wall clock was. No head is older than an earlier one.
  if (head.head.packet > 0 && now - log.head_at >= HeadComparison::lifetime &&
      now - appended_at < HeadComparison::lifetime / 2) {
    state.set_head_time(log, appended_at);
    state.mark_ready(log);
  }
  if (appended_at < state.since(head.log)) state.skip_old(log, head.head, appended_at);
  return is_new ? &log : nullptr;
}

}  // namespace starling
