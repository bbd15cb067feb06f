#include "sim/world/report.h"

namespace starling::sim {

namespace {
constexpr std::array<std::string_view, count_kinds> count_names = {
    "datagrams_sent",
    "datagrams_delivered",
    "datagrams_lost",
    "datagrams_duplicated",
    "datagrams_reordered",
    "datagrams_corrupted",
    "one_way_drops",
    "partition_drops",
    "rule_drops",
    "streams_opened",
    "streams_refused",
    "streams_stalled",
    "streams_reset",
    "streams_slowed",
    "streams_rejected",
    "partitions",
    "zone_cuts",
    "latency_steps",
    "udp_blocks",
    "mass_failures",
    "crashes",
    "power_losses",
    "restarts",
    "pauses",
    "stalls",
    "leaves",
    "forced_leaves",
    "moves",
    "hosted_members_admitted",
    "key_rotations",
    "name_conflicts",
    "invalid_messages",
    "slow_applications",
    "probes_failed",
    "indirect_probes",
    "stream_pings_acked",
    "suspicions",
    "confirmations",
    "suspicions_timed_out",
    "quorum_probes_alive",
    "quorum_probes_failed",
    "quorum_probes_inconclusive",
    "refutations",
    "deaths",
    "reaps",
    "push_pulls",
    "reconnects",
    "member_joins",
    "member_leaves",
    "member_failures",
    "member_updates",
    "member_reaps",
    "user_events",
    "small_events_sent",
    "large_events_sent",
    "slow_consumers",
    "event_gaps",
    "ordered_events",
    "ordered_gaps",
    "total_submitted",
    "total_acknowledged",
    "total_failed",
    "total_delivered",
    "total_deduplicated",
    "total_fetched",
    "total_resumed",
    "total_commits",
    "sequencer_elections",
    "journal_faults",
    "kv_store_writes",
    "kv_entries_received",
    "kv_replicas_compared",
    "queries_started",
    "queries_delivered",
    "query_acks",
    "query_responses",
    "replies_relayed",
    "clean_query_targets",
    "clean_query_receivers",
    "responses_rejected",
    "health_changes",
    "checks",
};
}  // namespace

std::string_view to_text(Count count) {
  return count_names[static_cast<std::size_t>(count)];
}

void Report::merge(const Report& other) {
  for (std::size_t i = 0; i < count_kinds; ++i) counts_[i] += other.counts_[i];
}

double Report::query_reach() const {
  const std::uint64_t targets = (*this)[Count::clean_query_targets];
  if (targets == 0) return 1;
  return static_cast<double>((*this)[Count::clean_query_receivers]) / static_cast<double>(targets);
}

std::vector<Count> Report::never_seen() const {
  std::vector<Count> missing;
  for (std::size_t i = 0; i < count_kinds; ++i) {
    if (counts_[i] == 0) missing.push_back(static_cast<Count>(i));
  }
  return missing;
}

std::string Report::to_text() const {
  std::string text;
  for (std::size_t i = 0; i < count_kinds; ++i) {
    std::string line(count_names[i]);
    line.resize(28, ' ');
    text += line + std::to_string(counts_[i]) + "\n";
  }
  return text;
}

}  // namespace starling::sim
