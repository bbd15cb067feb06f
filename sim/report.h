// What a run exercised: counts of faults injected and of protocol behaviour seen.
//
// A campaign adds the reports of its seeds and fails when something that it was meant to exercise
// was never seen: a simulator that injects nothing finds nothing. Values; one thread.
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
  streams_opened,
  streams_refused,
  streams_stalled,
  streams_reset,
  streams_slowed,
  partitions,
  crashes,
  power_losses,
  restarts,
  pauses,
  stalls,
  leaves,
  forced_leaves,
  moves,                    // a node came back at another address
  hosted_members_admitted,  // hosted members, again each time
  key_rotations,            // of all steps
  false_claims,             // to be a member that lives elsewhere
  odd_messages,             // that everybody must refuse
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
  ordered_events,  // told in their places
  total_submitted,
  total_acknowledged,
  total_failed,       // refused, or nobody said what became of them
  total_told,         // to members, in their places
  total_fetched,      // answers of the sequencer with events that gossip had not brought
  total_resumed,      // members that went on after a restart where they were
  journals_reopened,  // with events in them
  map_writes,
  map_entries_learnt,  // from other members
  maps_compared,       // after the calm
  queries_asked,
  queries_heard,
  query_acks,
  query_responses,
  answers_relayed,
  quiet_hearers_meant,  // of the queries in the quiet: nodes that should hear them, and that did
  quiet_hearers,
  answers_refused,  // by the engine, of an owner who is late, says it twice or too much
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
  // Of the queries in the quiet, the share of nodes that heard them; 1 without such queries.
  double heard_share() const;
  // Every kind that stayed at zero.
  std::vector<Count> never_seen() const;
  // "name value" lines, in the order of the enumeration.
  std::string to_text() const;

 private:
  std::array<std::uint64_t, count_kinds> counts_{};
};

}  // namespace starling::sim
