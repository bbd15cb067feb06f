// The cluster and engine statistics of `top` and GET /v1/stats, computed from two consecutive
// `stats` responses.
//
// Pure functions. Values that are missing from a response count as zero. Rates cover the time
// between the two responses.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "agent/host/requests.h"
#include "core/base/time.h"
#include "node/incidents/incident.h"

namespace starling::agent {

// The agent's cell and the fleet. All other statistics describe only the agent's cell.
struct TopCell {
  std::string name;  // empty in a flat cluster
  bool bridge = false;
  std::uint64_t directories = 0;
  // The cells, or the reason why they are unavailable. top_stats() does not set it.
  std::optional<std::expected<CellsResponse, std::string>> fleet;
};

struct TopStats {
  std::string node;
  TopCell cell;
  std::string warning;  // why the agent is not ready, or that discovery is stale; usually empty
  std::uint64_t members = 0, alive = 0, leaving = 0, failed = 0, left = 0;
  std::uint64_t hosted = 0;
  std::int64_t health = 0;
  std::uint64_t membership_queue = 0, intent_queue = 0, event_queue = 0, query_queue = 0;
  // Age of the oldest message in each queue.
  std::uint64_t membership_age_ms = 0, intent_age_ms = 0, event_age_ms = 0, query_age_ms = 0;
  std::uint64_t suspicions = 0;
  // Suspected members by name, with the age of the suspicion and the accusers: "2.100 s, by a, b".
  // Truncated if there are many.
  Tags suspected;
  // The longest heartbeat gap of the last day by member name: "480 ms, 12.000 s ago".
  Tags missed_heartbeats;
  std::uint64_t paths_degraded = 0;
  std::optional<incidents::Report> report;  // top_stats() does not set it
  std::uint64_t streams = 0, rpc_clients = 0;
  std::uint64_t refutations = 0, probes_failed = 0, packets_dropped = 0;
  std::uint64_t syncs_equal = 0, syncs_completed = 0, syncs_failed = 0;
  // In order: user events delivered, events repaired after gossip missed them, copies received
  // including duplicates, ids announced to peers, and lists of recent events sent to peers whose
  // events differed.
  std::uint64_t user_events = 0, user_events_repaired = 0, event_copies = 0, event_ids = 0,
                event_comparisons = 0;
  // Per-second rates since the previous sample; zero in the first sample.
  double probes = 0, acks = 0, packets_in = 0, packets_out = 0, bytes_in = 0, bytes_out = 0;
};

// `before` is the same agent's response from `elapsed` earlier.
TopStats top_stats(const Stats& now, const std::optional<Stats>& before, Duration elapsed);
nlohmann::ordered_json top_json(const TopStats& top);

}  // namespace starling::agent
