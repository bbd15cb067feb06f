#include "core/stats/stats.h"

#include <utility>

#include "core/state/route.h"
#include "core/state/shard_requests.h"
#include "core/stats/state.h"

namespace starling {

namespace {

// Messages that wait for a first peer are no backlog.
std::uint32_t age_ms(const ShardState& shard, const Dissemination& queue) {
  if (!shard.has_live_peers()) return 0;
  return static_cast<std::uint32_t>(queue.oldest_age() / std::chrono::milliseconds(1));
}

void report_stats_event(ShardState& shard, Instant now, std::uint64_t request_id,
                        const Stats& stats) {
  shard.report.answer(now, events::Stats{.request_id = request_id, .stats = stats});
}

void begin_gathering(StatsState& collector, Instant now) {
  StatsGathering& gathering = collector.gathering;
  gathering.asked = std::exchange(gathering.next, {});
  gathering.complete = false;
  gathering.sum = stats_of(collector);
  request_from_shards(collector.shard, now, Purpose::stats, other_shards(collector.shard),
                      [](ShardState& requester, ShardId shard_id, std::uint64_t number) {
                        post(requester, shard_id, stats_messages::StatsRequest{.request = number});
                      });
}

}  // namespace

void request_node_stats(StatsState& collector, Instant now, std::uint64_t request_id) {
  if (request_id == 0) return;
  if (collector.shard.alone())
    return report_stats_event(collector.shard, now, request_id, stats_of(collector));
  StatsGathering& gathering = collector.gathering;
  CHECK(can_queue_stats_request(collector));
  gathering.next.all[gathering.next.count++] = request_id;
  if (gathering.asked.count == 0) begin_gathering(collector, now);
}

void send_stats(StatsState& collector, ShardId to, const stats_messages::StatsRequest& message) {
  post(collector.shard, to,
       stats_messages::StatsPart{.request = message.request, .stats = stats_of(collector)});
}

void add_stats(StatsState& collector, Instant now, ShardId from,
               const stats_messages::StatsPart& message) {
  if (!awaits(collector.shard, Purpose::stats, from, message.request)) return;
  collector.gathering.sum.add(message.stats);
  if (!record_shard_response(collector.shard, Purpose::stats, from, message.request)) return;
  collector.gathering.complete = true;
  report_pending_stats(collector, now);
}

void report_pending_stats(StatsState& collector, Instant now) {
  StatsGathering& gathering = collector.gathering;
  while (gathering.complete && gathering.asked.count > 0 && !collector.shard.report.behind()) {
    report_stats_event(collector.shard, now, gathering.asked.all[--gathering.asked.count],
                       gathering.sum);
  }
  if (gathering.asked.count == 0 && gathering.next.count > 0) begin_gathering(collector, now);
}

Stats stats_of(const StatsState& collector) {
  const ShardState& shard = collector.shard;
  const SerfMembers::Counts counts = shard.serf.counts();
  Stats stats;
  stats.counters = shard.counters;
  stats.table_loading = shard.join_evidence.table_loading;
  stats.unknown_prober = shard.unknown_prober;
  stats.counters.intents_evicted = shard.recent_intents.evictions();
  stats.members = counts.total;
  stats.members_alive = counts.alive;
  stats.members_failed = counts.failed;
  stats.members_left = counts.left;
  stats.members_leaving = counts.leaving;
  stats.nodes = shard.peers.size();
  if (shard.hosted.end() > 0) {
    const Hosted& first = shard.hosted.at(0);
    stats.health_score = static_cast<std::uint32_t>(shard.health(first));
    stats.incarnation = to_number(first.incarnation);
  }
  for (std::uint32_t index = 0; index < shard.hosted.end(); ++index) {
    const Hosted& member = shard.hosted.at(index);
    if (!member.used) continue;
    stats.incarnation_max = std::max(stats.incarnation_max, to_number(member.incarnation));
    if (member.slot == no_slot) continue;
    const MemberStatus status = shard.serf.status(member.slot);
    const bool alive = status == MemberStatus::alive || status == MemberStatus::leaving;
    stats.hosted_alive += alive ? 1 : 0;
  }
  stats.hosted = shard.hosted.size();
  stats.member_time = to_number(shard.member_clock.time());
  stats.event_time = to_number(shard.events.time());
  stats.query_time = to_number(shard.queries.time());
  stats.membership_queue = shard.broadcasts.size();
  stats.intent_queue = shard.intent_queue.size();
  stats.event_queue = shard.event_queue.size();
  stats.query_queue = shard.query_queue.size();
  stats.membership_age_ms = age_ms(shard, shard.broadcasts);
  stats.intent_age_ms = age_ms(shard, shard.intent_queue);
  stats.event_age_ms = age_ms(shard, shard.event_queue);
  stats.query_age_ms = age_ms(shard, shard.query_queue);
  stats.broadcasts_dropped = shard.broadcasts.dropped() + shard.intent_queue.dropped() +
                             shard.event_queue.dropped() + shard.query_queue.dropped();
  stats.suspicions = shard.suspicions.size();
  stats.paths_degraded = shard.paths_degraded;
  stats.slowest_reporter = shard.slowest_reporter;
  stats.peers_without_logs = shard.peers_without_logs();
  stats.streams = open_streams(collector.sync);
  stats.encrypted = shard.cipher.enabled();
  if (shard.digests) {
    stats.digest_root = shard.digests->digest.root().sum;
    stats.digest_count = shard.digests->digest.root().count;
  }
  return stats;
}

bool can_queue_stats_request(const StatsState& collector) {
  return collector.gathering.next.count < StatsGathering::RequestIds::request_ids_max;
}

namespace {

struct StatsMessageVisitor {
  StatsState& collector;
  Instant now;
  ShardId from;

  void operator()(const stats_messages::StatsRequest& incoming) {
    send_stats(collector, from, incoming);
  }
  void operator()(const stats_messages::StatsPart& incoming) {
    add_stats(collector, now, from, incoming);
  }
};

}  // namespace

StatsState::StatsState(const ComponentSetup& setup, SyncState& its_sync)
    : shard(setup.shard), sync(its_sync) {}

ComponentNeeds stats_needs(const EngineOptions&) {
  return {};
}

Component<StatsState> make_stats(const ComponentSetup& setup, SyncState& sync) {
  return own_component(std::make_unique<StatsState>(setup, sync));
}

void on_shard_message(StatsState& collector, Instant now, ShardId from, Bytes record) {
  std::visit(StatsMessageVisitor{collector, now, from}, stats_messages::Codec::read(record));
}

}  // namespace starling
