#include "sim/world/violation.h"

namespace starling::sim {

namespace {
struct RuleText {
  std::string_view name, guarantee = "Protocol";
};
constexpr std::array<RuleText, rule_count> rule_texts{{
    {"incarnation_decreased"},
    {"resurrection"},
    {"self_not_alive"},
    {"impossible_state"},
    {"dead_without_suspicion"},
    {"dead_without_accuser"},
    {"left_without_leaving"},
    {"suspicion_too_short"},
    {"suspicion_too_long"},
    {"dead_with_unread_input"},
    {"reaped_too_early", "Agreement"},
    {"refutation_stale"},
    {"unknown_name", "Agreement"},
    {"unexpected_endpoint", "Agreement"},
    {"unexpected_conflict"},
    {"unexpected_meta", "Agreement"},
    {"impossible_status", "Agreement"},
    {"event_twice", "Once or a gap"},
    {"unexpected_event", "Once or a gap"},
    {"event_lost", "Once or a gap"},
    {"event_damaged", "Once or a gap"},
    {"gap_miscounted", "Once or a gap"},
    {"unexpected_gap", "Timely delivery"},
    {"false_failure", "Accuracy"},
    {"out_of_order", "Once or a gap"},
    {"order_broken", "Order"},
    {"not_one_leader", "Order"},
    {"never_sequenced", "Order"},
    {"replicas_differ", "Last writer wins"},
    {"write_lost", "Durable writes"},
    {"unexpected_entry", "Last writer wins"},
    {"unexpected_query", "Complete queries"},
    {"query_twice", "Complete queries"},
    {"query_lost", "Complete queries"},
    {"query_end", "Complete queries"},
    {"unexpected_reply", "Complete queries"},
    {"invalid_response_accepted", "Complete queries"},
    {"reply_twice", "Complete queries"},
    {"reply_lost", "Complete queries"},
    {"unexpected_completion"},
    {"completion_missing"},
    {"clock_decreased"},
    {"over_bound"},
    {"counts_disagree"},
    {"reports_lost"},
    {"packet_too_large"},
    {"never_idle"},
    {"crash_unreported", "Detection"},
    {"leave_as_failure", "Leave"},
    {"never_ready", "Readiness"},
    {"ready_without_keys", "Readiness"},
    {"ready_without_members", "Readiness"},
    {"instance_missing", "Discovery"},
    {"exit_failed", "Graceful exit"},
    {"state_lost", "Saved state"},
    {"disk_fault", "Saved state"},
    {"event_late", "Timely delivery"},
    {"stall_unreported", "No silent stall"},
    {"request_refused", "Timely delivery"},
    {"change_late", "Timely delivery"},
    {"join_unreported", "Agreement"},
    {"handled_twice", "Resume"},
    {"skipped_by_restart", "Resume"},
    {"cell_missing", "Complete queries"},
    {"earlier_write_wins", "Last writer wins"},
    {"key_change_failed", "Keys"},
    {"unsigned_accepted", "Keys"},
    {"not_converged", "Agreement"},
}};
}  // namespace

std::string_view to_text(Rule rule) {
  return rule_texts[static_cast<std::size_t>(rule)].name;
}

std::string_view guarantee_of(Rule rule) {
  return rule_texts[static_cast<std::size_t>(rule)].guarantee;
}

}  // namespace starling::sim
