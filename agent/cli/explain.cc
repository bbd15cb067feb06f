#include <cmath>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "agent/api/rpc/explain_messages.h"
#include "agent/cli/command.h"
#include "node/member/base/durations.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

Help explain_help() {
  RequestFlags options;
  return help_text(
      "explain name [options]",
      "  Shows why a member is in its current state, as observed by this agent: its\n"
      "  status, the last probe, any active suspicion with its accusers and deadline,\n"
      "  the member that declared it dead, leave intents, and recent history. Other\n"
      "  agents may have observed different events. For a live member with a detection\n"
      "  time, the agent also asks the member's observers for the state of their paths\n"
      "  to it, and waits up to one second for them.\n",
      options.flags());
}

// Prints one labeled line. The line is escaped, because names come from untrusted senders.
template <class... Values>
void print_fact(std::ostream& out, std::string_view label, fmt::format_string<Values...> format,
                Values&&... values) {
  out << fmt::format("  {:<13}{}\n", label,
                     printable(fmt::format(format, std::forward<Values>(values)...)));
}

void print_member(const ExplainedMember& member, std::ostream& out) {
  out << printable(member.name + " is " + member.status);
  if (member.degraded.value_or(false)) out << " but degraded";
  if (member.gone_s) out << fmt::format(" for {:.3f} s", *member.gone_s);
  out << ", status Lamport time "
      << (member.status_time ? std::to_string(*member.status_time) : "unknown") << "\n";
  print_fact(out, "address", "{}", member.address);
  print_fact(out, "state", "{} for {:.3f} s, incarnation {}", member.state, member.changed_s,
             member.incarnation);
  if (!member.in_node_list)
    print_fact(out, "node list", "removed (only the Serf layer still tracks it)");
  if (!member.supports_extensions && member.status == "alive") {
    print_fact(out, "extensions", "not supported: events are sent in full, as to Serf peers");
  }
}

void print_detection(const ExplainedDetection& detection, std::ostream& out) {
  print_fact(out, "detection", "within {}{}, observers: {}{}",
             format_duration(Duration(std::llround(detection.time_s * 1e9))),
             detection.dry_run ? " (dry run)" : "", fmt::join(detection.observers, ", "),
             detection.observers.empty() ? "none" : "");
  if (detection.last_ack_ago_s) {
    print_fact(out, "", "last ack {:.3f} s ago, RTT {:.3f} ms, longest heartbeat gap {:.3f} ms",
               *detection.last_ack_ago_s, detection.round_trip_ms.value_or(0),
               detection.longest_heartbeat_gap_ms.value_or(0));
  }
  if (!detection.decided_ago_s) return;
  if (detection.voters_asked.value_or(0) == 0) {
    print_fact(out, "", "decided {:.3f} s ago without a quorum probe", *detection.decided_ago_s);
  } else {
    print_fact(
        out, "", "decided {:.3f} s ago by quorum probe: unreachable, {} of {} voters responded",
        *detection.decided_ago_s, detection.voters_responded.value_or(0), *detection.voters_asked);
  }
}

void print_path(const std::string& name, const ExplainedPath& path, std::ostream& out) {
  print_fact(out, "path", "{} -> {}: {}{}", path.observer, name, path.state,
             path.state == "healthy" ? "" : " (" + path.description + ")");
  if (!path.detection_in_effect) return;
  print_fact(out, "", "{}heartbeat loss {} %, RTT {:.3f} ms, detection time in effect: {}",
             path.relay ? "relay " + *path.relay + ", " : "",
             path.heartbeat_loss_percent.value_or(0), path.round_trip_ms.value_or(0),
             *path.detection_in_effect);
}

void print_text(const std::string& name, const ExplainResponse& response, std::ostream& out) {
  if (response.member) {
    print_member(*response.member, out);
  } else {
    out << printable(name) << " is not a member\n";
  }
  if (const auto& host = response.host) {
    print_fact(out, "hosted", "by this agent, health {}, leave {}", host->health_score,
               host->leave);
  }
  if (const auto& probe = response.probe) {
    print_fact(out, "last probe", "{:.3f} s ago, {}{}", probe->ago_s, probe->result,
               probe->round_trip_ms ? fmt::format(" after {:.3f} ms", *probe->round_trip_ms) : "");
  }
  if (const auto& suspicion = response.suspicion) {
    print_fact(out, "suspicion",
               "for {:.3f} s, accused by {}, ends in {:.3f} s, {} of {} confirmations",
               suspicion->since_s, fmt::join(suspicion->accusers, ", "), suspicion->ends_in_s,
               suspicion->confirmations, suspicion->confirmations_needed);
  }
  if (response.detection) print_detection(*response.detection, out);
  for (const ExplainedPath& path : response.paths) print_path(name, path, out);
  if (const auto& death = response.death) {
    print_fact(out, death->by == name ? "left" : "dead",
               "{:.3f} s ago, declared by {}, incarnation {}", death->ago_s, death->by,
               death->incarnation);
  }
  if (const auto& intent = response.intent) {
    print_fact(out, "intent", "{}, Lamport time {}", intent->kind, intent->time);
  }
  if (response.history.empty()) return;
  out << "  history";
  if (response.history_dropped > 0)
    out << " (older entries dropped: " << response.history_dropped << ")";
  out << "\n";
  for (const ExplainedEntry& entry : response.history) {
    out << fmt::format("  {:>10.3f} s ago  {}\n", entry.ago_s, printable(entry.message));
  }
}

int run_explain(std::span<const std::string> arguments, Console& console) {
  RequestFlags options;
  FlagSet flags = options.flags();
  const auto name = parse_flags(flags, arguments, explain_help(), console);
  if (!name) return name.error();
  if (name->size() != 1) return refuse("A name must be specified.", explain_help(), console);
  const auto response = call_agent(options.rpc, console, "Error explaining " + name->front(),
                                   ExplainRequest{.node = name->front()});
  if (!response) return 1;
  if (options.format.json()) {
    print_json(console.out, explanation_json(*response));
  } else {
    print_text(name->front(), *response, console.out);
  }
  return 0;
}

}  // namespace

Command explain_command() {
  return {"explain", "Show why a member is in its current state", explain_help(), run_explain};
}

}  // namespace starling::agent::cli
