#include "sim/world/violation.h"

namespace starling::sim {

namespace {
constexpr std::array<std::string_view, rule_count> rule_names = {"incarnation_decreased",
                                                                 "resurrection",
                                                                 "self_not_alive",
                                                                 "impossible_state",
                                                                 "dead_without_suspicion",
                                                                 "dead_without_accuser",
                                                                 "left_without_leaving",
                                                                 "suspicion_too_short",
                                                                 "suspicion_too_long",
                                                                 "dead_with_unread_input",
                                                                 "reaped_too_early",
                                                                 "refutation_stale",
                                                                 "unknown_name",
                                                                 "unexpected_endpoint",
                                                                 "unexpected_conflict",
                                                                 "unexpected_meta",
                                                                 "impossible_status",
                                                                 "event_twice",
                                                                 "unexpected_event",
                                                                 "event_lost",
                                                                 "event_damaged",
                                                                 "gap_miscounted",
                                                                 "unexpected_gap",
                                                                 "false_failure",
                                                                 "out_of_order",
                                                                 "order_broken",
                                                                 "not_one_leader",
                                                                 "never_sequenced",
                                                                 "replicas_differ",
                                                                 "write_lost",
                                                                 "unexpected_entry",
                                                                 "unexpected_query",
                                                                 "query_twice",
                                                                 "query_lost",
                                                                 "query_end",
                                                                 "unexpected_reply",
                                                                 "invalid_response_accepted",
                                                                 "reply_twice",
                                                                 "reply_lost",
                                                                 "unexpected_completion",
                                                                 "completion_missing",
                                                                 "clock_decreased",
                                                                 "over_bound",
                                                                 "counts_disagree",
                                                                 "reports_lost",
                                                                 "packet_too_large",
                                                                 "never_idle",
                                                                 "not_converged"};
}  // namespace

std::string_view to_text(Rule rule) {
  return rule_names[static_cast<std::size_t>(rule)];
}

}  // namespace starling::sim
