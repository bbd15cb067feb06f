#include "core/shard/user_event_queue.h"

#include <charconv>

#include "core/event_gossip/event_gossip.h"
#include "core/serf/event_limits.h"
#include "core/state/send.h"

namespace starling {

namespace {

// Commands per batch. An event for the log takes some tens of nanoseconds; gossip takes far longer.
constexpr std::size_t user_events_per_batch = 2'048, gossiped_event_weight = 32;
constexpr std::size_t user_events_per_space_check = 16;
// Most limits are lifted by a report, which wakes the shard. The others are rechecked this often.
constexpr Duration user_event_recheck_interval = std::chrono::milliseconds(2);

void report_too_large(ShardState& shard, Instant now, std::uint64_t request_id,
                      const LimitText& text) {
  std::array<char, 160> message_buffer;
  std::size_t at = 0;
  const auto append = [&](std::string_view part) {
    at += part.copy(message_buffer.data() + at, message_buffer.size() - at);
  };
  append(text.before);
  const auto number = std::to_chars(message_buffer.data() + at,
                                    message_buffer.data() + message_buffer.size(), text.limit);
  at = static_cast<std::size_t>(number.ptr - message_buffer.data());
  append(text.after);
  shard.report.done(now, request_id, CommandResult::too_large, text.limit,
                    std::string_view(message_buffer.data(), at));
}

std::optional<LimitText> exceeded_serf_limit(const ShardState& shard,
                                             const commands::UserEvent& command) {
  const std::size_t limit = shard.options.serf.user_event_bytes_max;
  const auto error = check_size({.name_bytes = command.name.size(),
                                 .payload_bytes = command.content().size(),
                                 .time = shard.events.time()},
                                limit);
  if (!error) return std::nullopt;
  return to_text(*error, limit);
}

std::optional<LimitText> exceeded_log_limit(const ShardState& shard,
                                            const commands::UserEvent& command) {
  if (!command.starling_only && !command.benchmark && !command.auxiliary &&
      shard.peers_without_logs() > 0) {
    if (const auto exceeded = exceeded_serf_limit(shard, command)) return exceeded;
  }
  if (command.name.size() > event_name_bytes_max) {
    return LimitText{"user event name exceeds limit of ", event_name_bytes_max, " bytes"};
  }
  if (command.stamp.size() > event_stamp_bytes_max) {
    return LimitText{"user event stamp exceeds limit of ", event_stamp_bytes_max, " bytes"};
  }
  const std::size_t limit =
      command.auxiliary ? event_bytes_upper : shard.options.events.event_bytes_max;
  if (command.stamp.size() + command.name.size() + command.content().size() <= limit)
    return std::nullopt;
  return LimitText{"user event exceeds limit of ", limit, " bytes"};
}

// Gossip cannot split an event, so a valid one that exceeds a datagram would wait for a push/pull.
bool is_too_large_to_gossip(const ShardState& shard, const commands::UserEvent& command) {
  constexpr std::size_t encoding_bytes_max = 96;
  const std::size_t bytes = command.name.size() + command.content().size();
  return bytes + encoding_bytes_max > packet_payload_bytes(shard) &&
         bytes <= shard.options.serf.user_event_bytes_max;
}

}  // namespace

UserEventQueue::Taken UserEventQueue::take(Instant now, const Budget& budget) {
  if (ring_.empty()) return {};
  Taken taken;
  const std::uint64_t gossiped_before = shard_.counters.user_events;
  const auto work = [&] {
    return taken.count + (shard_.counters.user_events - gossiped_before) * gossiped_event_weight;
  };
  // The response to one command may fill the event ring, and no command may be accepted after that.
  for (Bytes record; !shard_.report.behind() && !(record = ring_.front()).empty();) {
    // The completions must leave space in the event ring for queries, traces and direct messages.
    if (taken.count % user_events_per_space_check == 0 && !shard_.report.is_half_free()) break;
    const Command command = decode_command(record);
    if (!submit(now, command.request_id, *std::get_if<commands::UserEvent>(&command.what))) break;
    ring_.drain(1, [](Bytes) {});
    ++taken.count;
    if (work() >= user_events_per_batch || budget.spent()) break;
  }
  const bool waits = logs_.end_batch(now) || !shard_.report.is_half_free() ||
                     gossip_waits_since_ != Instant::max();
  if (!ring_.empty()) taken.next_due = waits ? now + user_event_recheck_interval : now;
  return taken;
}

// Returns false if the command must wait.
bool UserEventQueue::submit(Instant now, std::uint64_t request_id,
                            const commands::UserEvent& command) {
  if (shard_.options.plain_memberlist()) {
    ++shard_.counters.commands;
    shard_.report.done(now, request_id, CommandResult::wrong_protocol);
    return true;
  }
  const bool has_rule = clamped(command.gossip) != StopRule{};
  const bool needs_log =
      (command.benchmark && !has_rule) || command.auxiliary || !command.stamp.empty();
  const bool to_log = needs_log || (logs_.enabled() && !command.bypass_log &&
                                    (!has_rule || is_too_large_to_gossip(shard_, command)));
  if (!appending_ && logs_.finishing()) {
    ++shard_.counters.commands;
    gossip_waits_since_ = Instant::max();
    shard_.report.done(now, request_id, CommandResult::not_alive);
    return true;
  }
  if (needs_log && !logs_.enabled()) {
    ++shard_.counters.commands;
    shard_.report.done(now, request_id, CommandResult::refused, 0,
                       command.benchmark
                           ? "a benchmark requires digests"
                           : "an ordered event requires digests, which enable sender logs");
    return true;
  }
  if (command.benchmark && has_rule && (to_log || command.name != events::benchmark_name)) {
    ++shard_.counters.commands;
    gossip_waits_since_ = Instant::max();
    shard_.report.done(now, request_id, CommandResult::refused, 0,
                       to_log ? "benchmark event with a stop rule does not fit a datagram"
                              : "benchmark event with a stop rule lacks the reserved name");
    return true;
  }
  if (!appending_) {
    const std::optional<LimitText> exceeded =
        to_log ? exceeded_log_limit(shard_, command) : exceeded_serf_limit(shard_, command);
    if (exceeded) {
      ++shard_.counters.commands;
      gossip_waits_since_ = Instant::max();
      report_too_large(shard_, now, request_id, *exceeded);
      return true;
    }
  }
  if (to_log) {
    appending_ = !logs_.append(now, request_id, command);
    return !appending_;
  }
  // A node without logs behaves as Serf does.
  if (logs_.enabled() && !may_gossip(now)) return false;
  ++shard_.counters.commands;
  gossip_user_event(event_gossip_, now, request_id, command);
  return true;
}

bool UserEventQueue::may_gossip(Instant now) {
  const Duration gossip_interval =
      Duration(std::chrono::seconds(1)) / shard_.options.serf.gossiped_events_per_second_max;
  const bool queue_is_full = shard_.event_queue.size() >= gossip_burst && shard_.has_live_peers();
  if (const Instant since = std::exchange(gossip_waits_since_, now); since != Instant::max()) {
    (queue_is_full ? shard_.counters.event_wait_peers_nanoseconds
                   : shard_.counters.event_wait_rate_nanoseconds) +=
        static_cast<std::uint64_t>((now - since).count());
  }
  if (gossip_spent_until_ > now + (gossip_burst - 1) * gossip_interval) return false;
  if (queue_is_full) return false;
  gossip_spent_until_ = std::max(gossip_spent_until_, now) + gossip_interval;
  gossip_waits_since_ = Instant::max();
  return true;
}

}  // namespace starling
