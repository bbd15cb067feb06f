#include <fmt/ranges.h>

#include "agent/cli/color.h"
#include "agent/cli/command.h"
#include "agent/cli/top_view.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

// With these bounds, the output has at most 24 lines.
constexpr std::size_t detailed_incidents_max = 3, listed_incidents_max = 8, recent_entries_max = 3;

Help status_help() {
  RequestFlags options;
  return help_text(
      "status [options]",
      "  Lists the incidents of the cluster and of this agent, worst first, and the\n"
      "  latest failures. The exit status is 0 without an incident, 1 after an error,\n"
      "  2 for warnings or an incomplete list, and 3 for a critical incident.\n",
      options.flags());
}

void print_incidents(const incidents::Report& report, Console& console) {
  const auto print = [&](const std::string& text) { console.out << printable(text) << "\n"; };
  const auto first = [](const auto& list, std::size_t count) {
    return std::span(list).first(std::min(list.size(), count));
  };
  for (std::size_t shown = 0;
       const incidents::Incident& one : first(report.open, listed_incidents_max)) {
    console.out << incident_line(one, report.now_us, console.colored) << "\n";
    if (++shown > detailed_incidents_max) continue;
    if (!one.evidence.empty()) print("          " + one.evidence);
    if (one.affected <= 1) continue;
    print(fmt::format("          affects {}: {}{}", one.affected, fmt::join(one.members, ", "),
                      one.affected > one.members.size() ? ", ..." : ""));
  }
  if (report.open.size() > listed_incidents_max)
    print(fmt::format("and {} more; use -format json", report.open.size() - listed_incidents_max));
  if (!report.incomplete.empty()) print("The list is incomplete: " + report.incomplete);
  if (report.open.empty() && report.incomplete.empty()) print("No incidents.");
  if (!report.ended.empty() || !report.failures.empty()) console.out << "\nRecent history:\n";
  for (const incidents::Incident& one : first(report.ended, recent_entries_max)) {
    print(fmt::format("  {:>7} ago  {} {} ended after {}",
                      elapsed_text(one.ended_us, report.now_us), one.kind, one.subject,
                      elapsed_text(one.started_us, one.ended_us)));
  }
  for (const incidents::Failure& one : first(report.failures, recent_entries_max))
    print(fmt::format("  {:>7} ago  {} failed: {}", elapsed_text(one.at_us, report.now_us),
                      one.member, one.cause));
}

int run_status(std::span<const std::string> arguments, Console& console) {
  RequestFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, status_help(), console);
  if (!positional) return positional.error();
  const auto report =
      call_agent(options.rpc, console, "Error listing incidents", IncidentsRequest{});
  if (!report) return 1;
  if (options.format.json()) {
    print_json(console.out, nlohmann::ordered_json::parse(incidents::json_of(*report)));
  } else {
    print_incidents(*report, console);
  }
  if (report->open.empty()) return report->incomplete.empty() ? 0 : 2;
  return report->open.front().is_critical() ? 3 : 2;
}

}  // namespace

Command status_command() {
  return {"status", "List the current incidents, worst first", status_help(), run_status};
}

}  // namespace starling::agent::cli
