// The counters of a shard, and the statistics that commands::Stats returns.
//
// Counters are plain integers that only the shard writes. The application receives copies through
// the event ring.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

#include "core/base/time.h"
#include "wire/base/types.h"

namespace starling {

// Totals since the engine was created. counters.def describes each field.
struct Counters {
#define COUNTER(name, help) std::uint64_t name = 0;
#include "core/api/counters.def"
#undef COUNTER
};

// One bucket of the cumulative histogram of probe durations: `counter` counts the probes that took
// at most `nanoseconds_max`.
struct ProbeBucket {
  std::uint64_t nanoseconds_max;
  std::uint64_t Counters::*counter;
};
// The histogram's buckets, in ascending order.
inline constexpr std::array<ProbeBucket, 10> probe_buckets{{
    {500'000, &Counters::probes_within_500us},
    {1'000'000, &Counters::probes_within_1ms},
    {2'500'000, &Counters::probes_within_2500us},
    {5'000'000, &Counters::probes_within_5ms},
    {10'000'000, &Counters::probes_within_10ms},
    {25'000'000, &Counters::probes_within_25ms},
    {50'000'000, &Counters::probes_within_50ms},
    {100'000'000, &Counters::probes_within_100ms},
    {250'000'000, &Counters::probes_within_250ms},
    {500'000'000, &Counters::probes_within_500ms},
}};

// The name and description of a counter. Both are static, NUL-terminated strings.
struct CounterText {
  std::string_view name;
  std::string_view help;
};
// One entry per field of Counters, in the same order.
inline constexpr CounterText counter_texts[] = {
#define COUNTER(name, help) {#name, help},
#include "core/api/counters.def"
#undef COUNTER
};
inline constexpr std::size_t counter_count = sizeof(counter_texts) / sizeof(counter_texts[0]);
static_assert(sizeof(Counters) == counter_count * sizeof(std::uint64_t));

// What peers have shown about this node's membership since the engine was created.
struct JoinEvidence {
  bool table_received = false;  // a peer has sent its member table, or a sample of it
  bool table_loading = false;   // the rows that a sample omitted have not all arrived
  // A peer lists a hosted member at this node's address: it has pinged the member by name, or its
  // table contained the member.
  bool listed = false;
  bool listed_elsewhere = false;  // a peer's table had a hosted member's name at another address
  bool joined_serf_peer = false;  // a Serf member has responded to a Join
  std::uint32_t loads = 0;        // how often the table has become complete
  // The last peer whose pull failed, or that ignored the requests of a load; otherwise empty.
  Endpoint failed_source = {};
  friend bool operator==(const JoinEvidence&, const JoinEvidence&) = default;
};

// In the first minute, or without peers: the last peer that has pinged this member without being
// in its table.
struct UnknownProber {
  Endpoint at = {};
  Instant time{};
};

// The statistics behind `serf info` and /metrics. Trivially copyable, so that it can pass through
// the event ring as bytes.
struct Stats {
  Counters counters;
  // The size of Serf's member list, and its members by status.
  std::uint32_t members = 0, members_failed = 0, members_left = 0;
  std::uint32_t members_alive = 0, members_leaving = 0;  // members_alive includes members_leaving
  std::uint32_t nodes = 0;         // size of memberlist's node list, including this node
  std::uint32_t health_score = 0;  // Lifeguard score of the first hosted member; 0 is healthy
  std::uint32_t hosted = 0;        // members that this engine hosts
  std::uint32_t hosted_alive = 0;  // hosted members included in members_alive
  // Serf's three Lamport clocks.
  std::uint64_t member_time = 0, event_time = 0, query_time = 0;
  // Number of messages in each broadcast queue.
  std::uint32_t membership_queue = 0, intent_queue = 0, event_queue = 0, query_queue = 0;
  // Age of the oldest message in each broadcast queue.
  std::uint32_t membership_age_ms = 0, intent_age_ms = 0, event_age_ms = 0, query_age_ms = 0;
  std::uint64_t broadcasts_dropped = 0;  // because a queue was full or the message was too long
  std::uint32_t incarnation = 0;         // of the first hosted member
  std::uint32_t incarnation_max = 0;     // highest among all hosted members
  std::uint32_t suspicions = 0;          // members that are currently suspect
  std::uint32_t paths_degraded = 0;      // observed members whose PathState is not healthy
  std::uint32_t streams = 0;             // stream sessions in use
  bool encrypted = false;                // a keyring is installed
  // The digest of the member table (core/digest): the sum of its row hashes, and its row count.
  // Both are zero if digests are off.
  std::uint64_t digest_root = 0;
  std::uint32_t digest_count = 0;
  // hash_name() of the peer that most recently made this node's user events wait; 0 if none has.
  std::uint64_t slowest_reporter = 0;
  bool table_loading = false;  // see JoinEvidence
  UnknownProber unknown_prober;
  std::uint32_t peers_without_logs = 0;  // live peers without sender logs, such as Serf members

  // Merges the statistics of another shard of the same node into this object.
  void add(const Stats& other);
};

inline void Stats::add(const Stats& other) {
#define COUNTER(name, help) counters.name += other.counters.name;
#include "core/api/counters.def"
#undef COUNTER
  table_loading |= other.table_loading;
  if (other.unknown_prober.time > unknown_prober.time) unknown_prober = other.unknown_prober;
  peers_without_logs = std::max(peers_without_logs, other.peers_without_logs);
  members += other.members;
  members_alive += other.members_alive;
  members_failed += other.members_failed;
  members_left += other.members_left;
  members_leaving += other.members_leaving;
  nodes += other.nodes;
  health_score = std::max(health_score, other.health_score);
  hosted = std::max(hosted, other.hosted);  // every shard counts all hosted members
  hosted_alive += other.hosted_alive;       // each is counted by its owner shard only
  member_time = std::max(member_time, other.member_time);
  event_time = std::max(event_time, other.event_time);
  query_time = std::max(query_time, other.query_time);
  membership_queue += other.membership_queue;
  intent_queue += other.intent_queue;
  event_queue += other.event_queue;
  query_queue += other.query_queue;
  membership_age_ms = std::max(membership_age_ms, other.membership_age_ms);
  intent_age_ms = std::max(intent_age_ms, other.intent_age_ms);
  event_age_ms = std::max(event_age_ms, other.event_age_ms);
  query_age_ms = std::max(query_age_ms, other.query_age_ms);
  broadcasts_dropped += other.broadcasts_dropped;
  incarnation = std::max(incarnation, other.incarnation);  // nonzero only on the owner shard
  incarnation_max = std::max(incarnation_max, other.incarnation_max);
  suspicions += other.suspicions;
  paths_degraded += other.paths_degraded;
  streams += other.streams;
  digest_root += other.digest_root;  // the digest is additive
  digest_count += other.digest_count;
  slowest_reporter = std::max(slowest_reporter, other.slowest_reporter);  // only shard 0 sets it
}

}  // namespace starling
