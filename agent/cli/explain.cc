#include <algorithm>

#include <fmt/format.h>

#include "agent/cli/command.h"
#include "agent/members/explain.h"
#include "member/base/go_text.h"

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

std::string value(const Stats& response, const std::string& section, const std::string& key) {
  const auto values = response.find(section);
  if (values == response.end()) return "";
  const auto at = values->second.find(key);
  return at == values->second.end() ? "" : at->second;
}

void print_member(const Stats& response, std::ostream& out) {
  const auto of = [&](const std::string& key) { return value(response, "member", key); };
  out << of("name") << " is " << of("status");
  if (of("degraded") == "true") out << " but degraded";
  if (!of("gone_s").empty()) out << " for " << of("gone_s") << " s";
  out << ", status Lamport time " << (of("status_time").empty() ? "unknown" : of("status_time"))
      << "\n";
  out << "  address      " << of("address") << "\n";
  out << "  state        " << of("state") << " for " << of("changed_s") << " s, incarnation "
      << of("incarnation") << "\n";
  if (of("in_node_list") == "false")
    out << "  node list    removed (only the Serf layer still tracks it)\n";
  if (of("supports_extensions") == "false" && of("status") == "alive") {
    out << "  extensions   not supported: events are sent in full, as to Serf peers\n";
  }
  if (of("hosted") == "true") {
    out << "  hosted       by this agent, health " << value(response, "host", "health_score")
        << ", leave " << value(response, "host", "leave") << "\n";
  }
}

void print_detection(const Stats& response, std::ostream& out) {
  const auto of = [&](const std::string& key) { return value(response, "detection", key); };
  out << "  detection    within " << of("time") << (of("dry_run") == "true" ? " (dry run)" : "")
      << ", observers: " << (of("observers").empty() ? "none" : of("observers")) << "\n";
  if (!of("last_ack_ago_s").empty()) {
    out << "               last ack " << of("last_ack_ago_s") << " s ago, RTT "
        << of("round_trip_ms") << " ms, longest heartbeat gap " << of("longest_heartbeat_gap_ms")
        << " ms\n";
  }
  if (!of("decided_ago_s").empty()) {
    out << "               decided " << of("decided_ago_s") << " s ago ";
    if (of("voters_asked") == "0") {
      out << "without a quorum probe\n";
    } else {
      out << "by quorum probe: unreachable, " << of("voters_responded") << " of "
          << of("voters_asked") << " voters responded\n";
    }
  }
}

void print_paths(const std::string& name, const Stats& response, std::ostream& out) {
  for (const auto& entry : response) {
    if (!entry.first.starts_with("path_")) continue;
    const auto of = [&](const std::string& key) { return value(response, entry.first, key); };
    out << "  path         " << of("observer") << " -> " << name << ": " << of("state");
    if (of("state") != "healthy") out << " (" << of("description") << ")";
    out << "\n";
    if (of("detection_in_effect").empty()) continue;
    out << "               ";
    if (!of("relay").empty()) out << "relay " << of("relay") << ", ";
    out << "heartbeat loss " << of("heartbeat_loss_percent") << " %, RTT " << of("round_trip_ms")
        << " ms, detection time in effect: " << of("detection_in_effect") << "\n";
  }
}

void print_text(const std::string& name, const Stats& response, std::ostream& out) {
  if (response.contains("member")) {
    print_member(response, out);
  } else {
    out << name << " is not a member\n";
  }
  if (response.contains("probe")) {
    const std::string trip = value(response, "probe", "round_trip_ms");
    out << "  last probe   " << value(response, "probe", "ago_s") << " s ago, "
        << value(response, "probe", "result");
    if (!trip.empty()) out << " after " << trip << " ms";
    out << "\n";
  }
  if (response.contains("suspicion")) {
    const auto of = [&](const std::string& key) { return value(response, "suspicion", key); };
    out << "  suspicion    for " << of("since_s") << " s, accused by " << of("accusers")
        << ", ends in " << of("ends_in_s") << " s, " << of("confirmations") << " of "
        << of("confirmations_needed") << " confirmations\n";
  }
  if (response.contains("detection")) print_detection(response, out);
  print_paths(name, response, out);
  if (response.contains("death")) {
    const std::string by = value(response, "death", "by");
    out << (by == name ? "  left         " : "  dead         ") << value(response, "death", "ago_s")
        << " s ago, declared by " << by << ", incarnation "
        << value(response, "death", "incarnation") << "\n";
  }
  if (response.contains("intent")) {
    out << "  intent       " << value(response, "intent", "kind") << ", Lamport time "
        << value(response, "intent", "time") << "\n";
  }
  const auto history = response.find("history");
  if (history == response.end()) return;
  const std::string dropped = value(response, "history_limit", "dropped");
  out << "  history" << (dropped.empty() ? "" : " (older entries dropped: " + dropped + ")")
      << "\n";
  for (const auto& [number, line] : history->second) {
    const std::size_t space = std::min(line.find(' '), line.size());
    out << fmt::format("  {:>10} s ago  {}\n", line.substr(0, space),
                       line.substr(std::min(space + 1, line.size())));
  }
}

int run_explain(std::span<const std::string> arguments, Console& console) {
  RequestFlags options;
  FlagSet flags = options.flags();
  const auto name = parse_flags_and_name(flags, arguments, explain_help(), console);
  if (!name) return name.error();
  if (name->empty()) return refuse("A name must be specified.", explain_help(), console);
  if (const auto error = options.format.validate()) return console.fail(*error);
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  const auto response = client->explain({.node = *name});
  if (!response) {
    return console.fail("Error explaining " + *name + ": " + response.error());
  }
  if (options.format.json()) {
    print_json(console.out, explanation_json(*response));
  } else {
    print_text(printable(*name), printable_stats(*response), console.out);
  }
  return 0;
}

}  // namespace

Command explain_command() {
  return {"explain", "Show why a member is in its current state", explain_help(), run_explain};
}

}  // namespace starling::agent::cli
