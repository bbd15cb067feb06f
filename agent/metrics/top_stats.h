// A cluster and its engine in the figures that `top` shows and HTTP tells: what two answers of
// `stats` say, one after the other.
//
// Pure functions of those answers; numbers that an agent does not give count as zero. Rates are of
// the time between the two.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <nlohmann/json.hpp>

#include "agent/members/requests.h"
#include "core/base/time.h"

namespace starling::agent {

struct TopStats {
  std::string node;
  std::uint64_t members = 0, alive = 0, leaving = 0, failed = 0, left = 0;
  std::uint64_t hosted = 0;
  std::int64_t health = 0;
  std::uint64_t membership_queue = 0, intent_queue = 0, event_queue = 0, query_queue = 0;
  // For how long the oldest of each queue has waited.
  std::uint64_t membership_age_ms = 0, intent_age_ms = 0, event_age_ms = 0, query_age_ms = 0;
  std::uint64_t suspicions = 0;
  Tags suspected;  // name: "2.100 s, by a, b"; not all of them, when there are many
  Tags silences;   // name: "480 ms, 12.000 s ago"; the longest of the last day
  std::uint64_t streams = 0, rpc_clients = 0;
  std::uint64_t refutations = 0, probes_failed = 0, packets_dropped = 0;
  std::uint64_t syncs_equal = 0, syncs_converged = 0, syncs_differing = 0, syncs_failed = 0;
  // User events that came, those of them that gossip had missed, copies of them, ids told to
  // others, lists sent because of a difference.
  std::uint64_t user_events = 0, user_events_repaired = 0, event_copies = 0, event_ids = 0,
                event_lists = 0;
  // Each second since the sample before; zero in the first.
  double probes = 0, acks = 0, packets_in = 0, packets_out = 0, bytes_in = 0, bytes_out = 0;
};

// `before`: `elapsed` earlier, of the same agent.
TopStats top_stats(const Stats& now, const std::optional<Stats>& before, Duration elapsed);
nlohmann::ordered_json top_json(const TopStats& figures);

}  // namespace starling::agent
