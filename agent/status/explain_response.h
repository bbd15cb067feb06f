// The response to `explain`, from which the RPC body, the JSON and the text are all produced.
//
// Fields ending in `_s` are seconds and fields ending in `_ms` are milliseconds, rounded to three
// decimals. Strings may contain arbitrary bytes from untrusted senders. Value type.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling::agent {

struct ExplainedMember {
  std::string name{}, address{}, state{}, status{};
  std::uint64_t incarnation = 0;
  double changed_s = 0;
  bool in_node_list = false, hosted = false, supports_extensions = false;
  std::optional<std::uint64_t> status_time{};
  std::optional<double> gone_s{};
  std::optional<bool> degraded{};  // set if the observers were asked
};
struct ExplainedHost {
  std::int64_t health_score = 0;
  std::string leave{};
};
struct ExplainedSuspicion {
  double since_s = 0, ends_in_s = 0;
  std::uint64_t confirmations = 0, confirmations_needed = 0;
  std::vector<std::string> accusers{};
};
struct ExplainedProbe {
  double ago_s = 0;
  std::string result{};
  std::optional<double> round_trip_ms{};
};
struct ExplainedDetection {
  double time_s = 0;
  bool dry_run = false;
  std::vector<std::string> observers{};
  // Set on an observer: the first three after an ack, the others after a decision.
  std::optional<double> last_ack_ago_s{}, round_trip_ms{}, longest_heartbeat_gap_ms{};
  std::optional<double> decided_ago_s{};
  std::optional<std::uint64_t> voters_asked{}, voters_responded{};
};
struct ExplainedPath {
  // `state` is a PathState. If it is "no-response" or "not-observing", no optional field is set.
  std::string observer{}, state{}, description{};
  std::optional<std::string> detection_in_effect{}, relay{};
  std::optional<double> detection_in_effect_s{};  // 0 if only SWIM detects a failure
  std::optional<double> round_trip_ms{};
  std::optional<std::uint64_t> heartbeat_loss_percent{};
};
struct ExplainedDeath {
  double ago_s = 0;
  std::string by{};
  std::uint64_t incarnation = 0;
};
struct ExplainedIntent {
  std::string kind{};
  std::uint64_t time = 0;
};
struct ExplainedEntry {
  double ago_s = 0;
  std::string message{};
};

struct ExplainResponse {
  // Whether the agent knows nothing about the name.
  bool empty() const { return !member && !intent && !probe && !death && history.empty(); }

  std::optional<ExplainedMember> member{};
  std::optional<ExplainedHost> host{};  // set if this agent hosts the member
  std::optional<ExplainedSuspicion> suspicion{};
  std::optional<ExplainedProbe> probe{};
  std::optional<ExplainedDetection> detection{};
  std::vector<ExplainedPath> paths{};
  std::optional<ExplainedDeath> death{};
  std::optional<ExplainedIntent> intent{};  // received for a name that is not a member
  std::vector<ExplainedEntry> history{};    // oldest first
  std::uint64_t history_dropped = 0;        // the number of older entries discarded
};

}  // namespace starling::agent
