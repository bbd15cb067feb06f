#include "core/events/heads.h"

#include "core/events/custody.h"
#include "core/events/messages.h"
#include "core/events/receive.h"
#include "core/state/cookie.h"
#include "core/state/send.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

using SummaryStage = LogSummary::Stage;

constexpr Duration head_lifetime = std::chrono::hours(24);
constexpr Duration frequent_comparison_time = std::chrono::seconds(30);
constexpr int rare_comparison_factor = 10;
constexpr std::uint32_t expiry_checks_max = 4'096;  // per tick
// The first packet of a response lists the most recently active logs. If that is not all, further
// packets list logs from a random index on, so that repeated comparisons cover every log.
constexpr std::size_t head_packets_max = 4;
constexpr std::size_t heads_per_packet_max = 32;

std::size_t head_bucket(const LogId& id) {
  return (id.sender ^ id.run) % log_buckets;
}

void set_checksum(LogState& state, SenderLog& log, std::uint32_t checksum) {
  if (checksum == 0) end_custody(state, log);
  state.comparison.unexpired += (checksum != 0 ? 1u : 0u) - (log.checksum != 0 ? 1u : 0u);
  const std::uint32_t change = checksum - std::exchange(log.checksum, checksum);
  // Pairs with the loads in summary_for().
  state.shared().buckets[head_bucket(log.id)].fetch_add(change, std::memory_order_relaxed);
}

LogSummary summary_for(const LogState& state, const Endpoint& to, SummaryStage stage,
                       SyncCookie echoed_cookie = {}) {
  LogSummary summary{.stage = stage,
                     .member = state.own_id.sender,
                     .cookie = cookie_for(state.shard, to.address),
                     .echoed_cookie = echoed_cookie};
  for (std::size_t i = 0; i < log_buckets; ++i) {
    // Pairs with the addition in set_checksum().
    summary.buckets[i] = state.shared().buckets[i].load(std::memory_order_relaxed);
    summary.checksum += summary.buckets[i];
  }
  return summary;
}

void send_differing_heads(LogState& state, Instant now, const Endpoint& to, const LogSummary& ours,
                          const LogSummary& theirs) {
  std::uint64_t buckets = 0;
  for (std::size_t i = 0; i < log_buckets; ++i) {
    if (ours.buckets[i] != theirs.buckets[i]) buckets |= std::uint64_t{1} << i;
  }
  for (std::uint32_t index = 0; index < state.shard.shards; ++index) {
    const ShardId each{static_cast<std::uint8_t>(index)};
    if (each != state.shard.id)
      post_log_message(state, each, log_shard_messages::HeadsWanted{to, buckets});
  }
  send_log_heads(state, now, to, buckets);
}

// Builds one LogHeads message.
class HeadsPacket {
 public:
  HeadsPacket(LogState& state, Instant now) : state_(state), now_(now), entries_(buffer_) {}

  bool full() const {
    return entries_.size() + log_head_bytes > std::min(buffer_.size(), state_.packet_bytes_max);
  }
  void add(const SenderLog& log) { put_log_head(head_of(log, now_), entries_); }
  void send(const Endpoint& to) {
    if (entries_.size() == 0) return;
    state_.send(to, LogHeads{cookie_for(state_.shard, to.address), entries_.written()});
    entries_.rewind(0);
  }

 private:
  LogState& state_;
  Instant now_;
  std::array<std::byte, heads_per_packet_max * log_head_bytes> buffer_{};
  Writer entries_;
};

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
  const bool expired = now - log.head_at >= head_lifetime || log.head.packet == 0;
  const std::uint32_t checksum = expired ? 0 : std::max(static_cast<std::uint32_t>(hash >> 32), 1u);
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
  state.comparison.frequent_until = now + frequent_comparison_time;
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
    if (log.checksum != 0 && now - log.head_at >= head_lifetime) remove_from_checksum(state, log);
  }
  if (comparison.unexpired == 0) return;
  const int factor = now < comparison.frequent_until ? 1 : rare_comparison_factor;
  state.shard.wheel.arm(state.timer(LogTimer::comparison),
                        now + state.shard.options.swim.probe_interval * factor);
  if (const std::optional<Endpoint> peer = state.random_peer()) {
    compare_heads_with(state, *peer);
  }
}

void compare_heads_with(LogState& state, const Endpoint& peer) {
  state.send(peer, summary_for(state, peer, SummaryStage::probe));
}

void apply_log_summary(LogState& state, Instant now, const Endpoint& from,
                       const LogSummary& summary) {
  LogSummary ours = summary_for(state, from, SummaryStage::differs, summary.cookie);
  if (ours.checksum == summary.checksum) return;
  if (summary.stage == SummaryStage::probe) return state.send(from, ours);
  if (summary.echoed_cookie != ours.cookie) return;
  if (summary.stage != SummaryStage::last_buckets) {
    ours.stage = summary.has_buckets() ? SummaryStage::last_buckets : SummaryStage::buckets;
    state.send(from, ours);
  }
  if (summary.has_buckets()) send_differing_heads(state, now, from, ours, summary);
}

void send_log_heads(LogState& state, Instant now, const Endpoint& to, std::uint64_t buckets) {
  const auto listed = [&](const SenderLog& log) {
    return log.checksum != 0 && (buckets >> head_bucket(log.id) & 1) != 0;
  };
  HeadsPacket packet(state, now);
  const SenderLog* log = state.logs.newest();
  for (; log != nullptr && !packet.full(); log = state.logs.older_than(*log)) {
    if (listed(*log)) packet.add(*log);
  }
  packet.send(to);
  if (log == nullptr) return;
  const std::uint32_t count = state.logs.size(), first = state.rng.below(count);
  std::size_t packets = 1;
  for (std::uint32_t i = 0; i < count && packets < head_packets_max && may_respond(state.shard);
       ++i) {
    const SenderLog& other = state.logs.at((first + i) % count);
    if (listed(other)) packet.add(other);
    if (!packet.full()) continue;
    packet.send(to);
    ++packets;
  }
  packet.send(to);
}

void send_log_head(LogState& state, Instant now, const Endpoint& to, const SenderLog& log) {
  HeadsPacket packet(state, now);
  packet.add(log);
  packet.send(to);
}

void apply_log_heads(LogState& state, Instant now, const Endpoint& from, const LogHeads& heads) {
  for (std::size_t i = 0; i < std::min(heads.size(), heads_per_packet_max); ++i) {
    const LogHead head = heads[i];
    if (state.owner(head.log.sender) != state.shard.id) continue;
    SenderLog* const log = apply_log_head(state, now, head);
    if (log == nullptr) continue;
    log->repair.source = from;
    state.peer(from).cookie = heads.cookie;
  }
}

SenderLog* apply_log_head(LogState& state, Instant now, const LogHead& head) {
  if (head.log == state.own_id) return nullptr;
  const Instant appended_at = now - std::chrono::milliseconds(head.age_ms);
  // A full table keeps the logs that it has, rather than exchange them for older ones.
  if (state.logs.full() && appended_at <= state.logs.oldest()->head_at &&
      state.logs.find(head.log) == nullptr) {
    return nullptr;
  }
  SenderLog& log = find_or_add_log(state, now, head.log, head.epoch);
  const bool is_new = state.extend(log, head.head, appended_at);
  if (appended_at < state.since()) state.skip_old(log, head.head, appended_at);
  return is_new ? &log : nullptr;
}

}  // namespace starling
