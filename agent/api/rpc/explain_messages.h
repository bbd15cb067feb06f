// The RPC body and the JSON of an ExplainResponse. Both use the field names as keys, and omit
// optional fields that are not set. So does the RPC body of an incidents::Report.
#pragma once

#include <nlohmann/json.hpp>

#include "agent/api/rpc/fields.h"
#include "agent/status/explain_response.h"
#include "node/incidents/incident.h"

namespace starling::agent {

struct LeftOutWhenUnset : ByType {
  template <class Value>
  static bool left_out(const std::optional<Value>& value) {
    return !value;
  }
};

#define FIELD(name) field(#name, &Message::name, LeftOutWhenUnset{})
#define FORM(Type, ...)                           \
  template <>                                     \
  inline constexpr auto form_of<Type> = [] {      \
    using Message = Type;                         \
    return form("explain response", __VA_ARGS__); \
  }()
FORM(ExplainedMember, FIELD(name), FIELD(address), FIELD(state), FIELD(status), FIELD(incarnation),
     FIELD(changed_s), FIELD(in_node_list), FIELD(hosted), FIELD(supports_extensions),
     FIELD(status_time), FIELD(gone_s), FIELD(degraded));
FORM(ExplainedHost, FIELD(health_score), FIELD(leave));
FORM(ExplainedSuspicion, FIELD(since_s), FIELD(ends_in_s), FIELD(confirmations),
     FIELD(confirmations_needed), FIELD(accusers));
FORM(ExplainedProbe, FIELD(ago_s), FIELD(result), FIELD(round_trip_ms));
FORM(ExplainedDetection, FIELD(time_s), FIELD(dry_run), FIELD(observers), FIELD(last_ack_ago_s),
     FIELD(round_trip_ms), FIELD(longest_heartbeat_gap_ms), FIELD(decided_ago_s),
     FIELD(voters_asked), FIELD(voters_responded));
FORM(ExplainedPath, FIELD(observer), FIELD(state), FIELD(description), FIELD(detection_in_effect),
     FIELD(relay), FIELD(detection_in_effect_s), FIELD(round_trip_ms),
     FIELD(heartbeat_loss_percent));
FORM(ExplainedDeath, FIELD(ago_s), FIELD(by), FIELD(incarnation));
FORM(ExplainedIntent, FIELD(kind), FIELD(time));
FORM(ExplainedEntry, FIELD(ago_s), FIELD(message));
FORM(ExplainResponse, FIELD(member), FIELD(host), FIELD(suspicion), FIELD(probe), FIELD(detection),
     FIELD(paths), FIELD(death), FIELD(intent), FIELD(history), FIELD(history_dropped));
FORM(incidents::Incident, FIELD(kind), FIELD(subject), FIELD(summary), FIELD(evidence),
     FIELD(members), FIELD(affected), FIELD(started_us), FIELD(ended_us));
FORM(incidents::Failure, FIELD(member), FIELD(cause), FIELD(at_us));
FORM(incidents::Report, FIELD(open), FIELD(ended), FIELD(failures), FIELD(incomplete),
     FIELD(now_us));
#undef FORM
#undef FIELD

// The caller must replace invalid UTF-8 when it serializes the result.
inline nlohmann::ordered_json explanation_json(const ExplainResponse& response) {
  std::string body;
  append(body, response);
  return nlohmann::ordered_json::from_msgpack(body);
}

}  // namespace starling::agent
