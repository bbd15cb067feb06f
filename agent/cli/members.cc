#include <algorithm>
#include <chrono>
#include <map>

#include "agent/api/http/member_json.h"
#include "agent/cli/command.h"
#include "agent/cli/interrupt.h"
#include "agent/cli/member_printer.h"
#include "agent/cli/scope_flag.h"

namespace starling::agent::cli {
namespace {

struct MembersFlags {
  RpcFlags rpc;
  bool detailed = false;
  FormatFlag format;
  std::string name;
  std::string role;
  std::string status;
  std::vector<std::string> tag_pairs;
  bool watch = false;
  bool cell_only = false;
  FlagSet flags() {
    FlagSet set;
    set.boolean({"detailed", "", "Also show protocol versions (text format only)."}, detailed);
    format.define(set);
    set.text({"name", "regexp", "Show only members whose entire name matches."}, name);
    set.text({"role", "regexp", "Deprecated form of -tag role=regexp."}, role);
    set.text({"status", "regexp", "Show only members whose entire status matches."}, status);
    set.list({"tag", "key=regexp",
              "Show only members that have this tag and whose entire tag\n"
              "value matches. May be repeated."},
             tag_pairs);
    set.boolean({"watch", "",
                 "Print the list again whenever it changes, until\n"
                 "interrupted. With -format=json, print one object per line\n"
                 "for each added, changed or removed member."},
                watch);
    define_scope(set, cell_only);
    rpc.define(set);
    return set;
  }
};

Help members_help() {
  MembersFlags options;
  return help_text("members [options]", "  Lists the cluster members known to the agent.\n",
                   options.flags());
}

// The JSON of each member, by name. -watch compares successive lists.
using MembersByName = std::map<std::string, std::string>;

void print_differences(const MembersByName& before, const MembersByName& now, Console& console) {
  const auto print_change = [&](std::string_view change, const std::string& member) {
    console.out << R"({"change": ")" << change << R"(", "member": )" << printable_json(member)
                << "}\n"
                << std::flush;
  };
  for (const auto& [name, member] : now) {
    const auto old = before.find(name);
    if (old == before.end()) {
      print_change("added", member);
    } else if (old->second != member) {
      print_change("changed", member);
    }
  }
  for (const auto& [name, member] : before) {
    if (!now.contains(name)) print_change("removed", member);
  }
}

// Polls the member list and prints changes. The pause between polls is 500 ms, or ten times the
// duration of the last request if that is longer.
int watch(RpcClient& client, const MembersFilteredRequest& filter, const MembersFlags& options,
          Console& console) {
  using Clock = std::chrono::steady_clock;
  if (const auto error = options.format.validate()) {
    return console.fail("Encoding error: " + *error);
  }
  const InterruptDescriptor interrupt;
  client.interrupt_by(interrupt.descriptor());
  MembersByName before;
  for (bool first = true;; first = false) {
    const auto began = Clock::now();
    MembersByName now;
    MemberPrinter printer(console, "text", options.detailed);
    const auto done = client.members_filtered(filter, [&](const MemberInfo& member) {
      append_json(now[member.name].erase(), member, false);
      printer.add(member);
    });
    if (!done && interrupt.interrupted()) return 0;
    if (!done) return console.fail("Error retrieving members: " + done.error().text);
    if (options.format.json()) {
      print_differences(before, now, console);
    } else if (first || now != before) {
      if (!first) console.out << "\n";
      printer.finish();
      console.out << std::flush;
    }
    before = std::move(now);
    const auto pause =
        std::max<Clock::duration>(std::chrono::milliseconds(500), 10 * (Clock::now() - began));
    if (interrupt.wait(std::chrono::ceil<std::chrono::milliseconds>(pause))) return 0;
  }
}

int run_members(std::span<const std::string> arguments, Console& console) {
  MembersFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, members_help(), console);
  if (!positional) return positional.error();
  auto tags = parse_tag_filters(options.tag_pairs, console);
  if (!tags) {
    return console.fail("Error: " + tags.error());
  }
  if (!options.role.empty()) {
    console.errors() << "Deprecation warning: 'Role' has been replaced with 'Tags'\n";
    (*tags)["role"] = options.role;
  }
  std::vector<std::string*> expressions{&options.name, &options.status};
  for (auto& [key, expression] : *tags) expressions.push_back(&expression);
  for (std::string* const expression : expressions) {
    if (console.as_serf) break;
    const auto anchored = anchored_expression(*expression);
    if (!anchored) return console.fail("Error: " + anchored.error());
    // As in Serf, the agent anchors only the start of the first alternative and the end of the
    // last.
    if (expression->contains('|')) *expression = *anchored;
  }
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  const MembersFilteredRequest filter{.name = options.name,
                                      .status = options.status,
                                      .tags = std::move(*tags),
                                      .cell_only = options.cell_only};
  if (options.watch) return watch(*client, filter, options, console);
  MemberPrinter printer(console, options.format.format, options.detailed);
  const auto done =
      client->members_filtered(filter, [&](const MemberInfo& member) { printer.add(member); });
  if (!done) return printer.fail("Error retrieving members: " + done.error().text);
  return printer.finish();
}

}  // namespace

Command members_command() {
  return {"members", "List the members of the cluster", members_help(), run_members};
}

}  // namespace starling::agent::cli
