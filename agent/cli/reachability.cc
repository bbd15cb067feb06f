#include <algorithm>
#include <chrono>
#include <iterator>
#include <set>

#include <fmt/format.h>

#include "agent/cli/command.h"
#include "agent/cli/interrupt.h"
#include "agent/cli/scope_flag.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

struct ReachabilityFlags {
  RpcFlags rpc;
  FormatFlag format;
  bool verbose = false;
  bool cell_only = false;
  FlagSet flags() {
    FlagSet set;
    set.boolean({"verbose", "", "Show each ack and the total response time."}, verbose);
    format.define(set);
    define_scope(set, cell_only);
    rpc.define(set);
    return set;
  }
};

Help reachability_help() {
  ReachabilityFlags options;
  return help_text("reachability [options]",
                   "  Tests network reachability. Sends a ping query to all members and compares\n"
                   "  the acks with the members listed as alive.\n",
                   options.flags());
}

constexpr std::string_view troubleshooting =
    "Troubleshooting:\n"
    "* Check that these members are running and that their machines are up.\n"
    "* Check that firewalls allow UDP and TCP on the gossip port in both directions.\n"
    "* Check that each member's advertise address is reachable from all members.\n"
    "* Check that all members use the same encryption keys and the same profile.\n"
    "* Check the members' logs and machines for overload and packet loss.\n";

struct ReachabilityResult {
  Tags incomplete;                  // the reason, for each cell whose acks may be missing
  std::set<std::string> live;       // members listed as alive
  std::set<std::string> acks_from;  // members that sent an ack
  std::size_t acks = 0;
  bool has_duplicate = false;
};

void print_names(const std::set<std::string>& names, const std::set<std::string>& excluded,
                 std::ostream& out) {
  for (const std::string& name : names) {
    if (!excluded.contains(name)) out << "\t" << printable(name) << "\n";
  }
}

std::vector<std::string> missing_in(const std::set<std::string>& names,
                                    const std::set<std::string>& others) {
  std::vector<std::string> missing;
  std::ranges::set_difference(names, others, std::back_inserter(missing));
  return missing;
}

int print_reachability_json(const ReachabilityResult& result, std::size_t members,
                            Console& console) {
  const auto silent = missing_in(result.live, result.acks_from);
  const auto not_live = missing_in(result.acks_from, result.live);
  const bool reachable =
      silent.empty() && not_live.empty() && !result.has_duplicate && result.incomplete.empty();
  nlohmann::ordered_json json = {{"members", members},    {"live", result.live.size()},
                                 {"acks", result.acks},   {"silent", silent},
                                 {"not_live", not_live},  {"answered_twice", result.has_duplicate},
                                 {"reachable", reachable}};
  if (!result.incomplete.empty()) json["incomplete"] = result.incomplete;
  print_json(console.out, json);
  return reachable ? 0 : 1;
}

int print_reachability_text(const ReachabilityResult& result, Console& console) {
  int status = 0;
  if (result.has_duplicate) {
    console.out
        << "Duplicate responses mean that two members share a name. Names must be unique.\n";
    status = 1;
  }
  for (const auto& [cell, reason] : result.incomplete) {
    console.out << "Incomplete results from cell '" << printable(cell) << "': " << printable(reason)
                << "\n";
  }
  if (!result.incomplete.empty()) {
    console.out << "To test one cell, run this command with -scope=cell on an agent in it.\n";
    status = 1;
  }
  if (result.acks == result.live.size()) {
    console.out << "Successfully contacted all live nodes\n";
    return status;
  }
  if (result.acks > result.live.size()) {
    console.out << "Received more acks than live nodes! Acks from non-live nodes:\n";
    print_names(result.acks_from, result.live, console.out);
    console.out
        << "These members are running but marked as failed: probes to them are being lost.\n\n"
        << troubleshooting;
  } else {
    console.out << "Received less acks than live nodes! Missing acks from:\n";
    print_names(result.live, result.acks_from, console.out);
    console.out << "Either gossip does not reach these members, or their acks are being lost.\n\n"
                << troubleshooting;
  }
  return 1;
}

int run_reachability(std::span<const std::string> arguments, Console& console) {
  ReachabilityFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, reachability_help(), console);
  if (!positional) return positional.error();
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  const bool json = options.format.json();

  ReachabilityResult result;
  std::size_t members = 0;
  const auto add = [&](const MemberInfo& member) {
    ++members;
    if (member.status == "alive") result.live.insert(member.name);
  };
  const auto listed =
      options.cell_only
          ? client->members_filtered({.name = {}, .status = {}, .tags = {}, .cell_only = true}, add)
          : client->members(add);
  if (!listed) {
    return console.fail("Error getting members: " + listed.error().text);
  }
  if (!json)
    console.out << "Total members: " << members << ", live members: " << result.live.size() << "\n";

  const auto sent = client->query({.name = "_serf_ping",
                                   .payload = {},
                                   .nodes = {},
                                   .tags = {},
                                   .timeout_ns = 0,
                                   .relay_factor = 0,
                                   .want_acks = true,
                                   .cell_only = options.cell_only});
  if (!sent) {
    return console.fail("Error sending query: " + sent.error());
  }
  if (!json) console.out << "Starting reachability test...\n" << std::flush;
  const auto start = std::chrono::steady_clock::now();
  auto last = start;
  const InterruptDescriptor interrupt;
  for (;;) {
    const auto record = client->next_record(interrupt.descriptor());
    if (!record || !*record) {
      return console.fail("Test interrupted");
    }
    const auto reply = decode_as<QueryRecord>(as_bytes((*record)->body));
    if (!reply || reply->type == "done") break;
    if (reply->type == "incomplete") result.incomplete[reply->from] = reply->payload;
    if (reply->type == "counted-acks")
      result.incomplete[reply->from] = reply->payload + " further acks are not named";
    // A Serf agent may send spurious acks without a sender; see query.cc.
    if (reply->type != "ack" || reply->from.empty()) continue;
    if (options.verbose && !json)
      console.out << "\tAck from '" << printable(reply->from) << "'\n" << std::flush;
    ++result.acks;
    if (!result.acks_from.insert(reply->from).second) {
      result.has_duplicate = true;
      if (!json) console.out << "Duplicate response from '" << printable(reply->from) << "'\n";
    }
    last = std::chrono::steady_clock::now();
  }
  if (json) return print_reachability_json(result, members, console);
  if (options.verbose) {
    const std::chrono::duration<double> total = std::chrono::steady_clock::now() - start;
    const std::chrono::duration<double> to_last = last - start;
    console.out << fmt::format("Query time: {:.2f} sec, time to last response: {:.2f} sec\n",
                               total.count(), to_last.count());
  }
  return print_reachability_text(result, console);
}

}  // namespace

Command reachability_command() {
  return {"reachability", "Test network reachability of all members", reachability_help(),
          run_reachability};
}

}  // namespace starling::agent::cli
