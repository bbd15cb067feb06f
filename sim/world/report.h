// Coverage of a run: counts of the faults injected and the protocol behavior observed.
//
// A campaign sums the reports of its seeds. With --demand-all it fails if any count is zero,
// because the simulator cannot find defects in behavior that it never exercises. Value types.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace starling::sim {

enum class Count : std::uint8_t {
  datagrams_sent,
  datagrams_delivered,
  datagrams_lost,
  datagrams_duplicated,
  datagrams_reordered,
  datagrams_corrupted,
  one_way_drops,
  partition_drops,
  rule_drops,  // datagrams that a LinkRule dropped or rejected
  streams_opened,
  streams_refused,
  streams_stalled,
  streams_reset,
  streams_slowed,
  streams_rejected,  // segments that a LinkRule rejected
  partitions,
  zone_cuts,
  latency_steps,
  udp_blocks,
  mass_failures,
  crashes,
  power_losses,
  restarts,
  pauses,
  stalls,
  leaves,
  forced_leaves,
  moves,                    // restarts at another address
  hosted_members_admitted,  // successful Host commands
  key_rotations,            // completed rotations
  name_conflicts,           // forged alive messages with a wrong address
  invalid_messages,         // forged messages that every node must reject
  slow_applications,
  probes_failed,
  indirect_probes,
  stream_pings_acked,
  suspicions,
  confirmations,
  suspicions_timed_out,
  quorum_probes_alive,
  quorum_probes_failed,
  quorum_probes_inconclusive,
  refutations,
  deaths,
  reaps,
  push_pulls,
  reconnects,
  member_joins,
  member_leaves,
  member_failures,
  member_updates,
  member_reaps,
  user_events,
  small_events_sent,  // by the broadcast workload
  large_events_sent,  // the same, with a borrowed payload
  slow_consumers,     // pauses of an application's log events
  event_gaps,
  ordered_events,  // FIFO, causal and time order deliveries
  ordered_gaps,
  total_submitted,
  total_acknowledged,
  total_failed,        // submissions that were refused or have an unknown outcome
  total_delivered,     // total-order deliveries
  total_deduplicated,  // retries that the sequencer recognized by their client id
  total_fetched,       // reads from a sequencer's journal
  total_resumed,       // consumers that resumed at their stored cursor
  total_commits,
  sequencer_elections,
  journal_faults,
  kv_store_writes,
  kv_entries_received,   // entries received from peers
  kv_replicas_compared,  // replicas checked after the faults
  queries_started,
  queries_delivered,
  query_acks,
  query_responses,
  replies_relayed,
  clean_query_targets,    // nodes targeted by queries in the fault-free phase
  clean_query_receivers,  // targeted nodes that received the query
  responses_rejected,     // late, duplicate or oversized responses that the engine rejected
  health_changes,
  checks,
};
inline constexpr std::size_t count_kinds = static_cast<std::size_t>(Count::checks) + 1;
std::string_view to_text(Count count);

class Report {
 public:
  void add(Count count, std::uint64_t by = 1) { counts_[static_cast<std::size_t>(count)] += by; }
  std::uint64_t operator[](Count count) const { return counts_[static_cast<std::size_t>(count)]; }
  void merge(const Report& other);
  // Returns the share of nodes that received the queries of the fault-free phase, or 1 without any.
  double query_reach() const;
  // Returns every kind whose count is zero.
  std::vector<Count> never_seen() const;
  // "name value" lines, in the order of the enumeration.
  std::string to_text() const;

 private:
  std::array<std::uint64_t, count_kinds> counts_{};
};

}  // namespace starling::sim
