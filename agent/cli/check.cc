#include "agent/cli/command.h"

namespace starling::agent::cli {
namespace {

struct CheckFlags {
  RequestFlags request;
  bool fail = false;
  std::string output;
  FlagSet flags() {
    FlagSet set = request.flags();
    set.boolean({"fail", "", "Report a failure instead of a pass."}, fail);
    set.text({"output", "text", "Text that the agent logs if the state changes."}, output);
    return set;
  }
};

Help check_help() {
  CheckFlags options;
  return help_text("check id [options]",
                   "  Reports that the TTL check of a local service instance passes. The\n"
                   "  instance goes down unless the next report arrives within the TTL.\n",
                   options.flags());
}

int run_check(std::span<const std::string> arguments, Console& console) {
  CheckFlags options;
  FlagSet flags = options.flags();
  const auto id = parse_flags_and_name(flags, arguments, check_help(), console);
  if (!id) return id.error();
  if (id->empty()) return refuse("One service id must be specified.", check_help(), console);
  if (const auto error = options.request.format.validate()) return console.fail(*error);
  std::optional<RpcClient> client = connect(options.request.rpc, console);
  if (!client) return 1;
  const std::string status = options.fail ? "critical" : "passing";
  const auto done = client->update_check({.id = *id, .status = status, .output = options.output});
  if (!done) return console.fail("Error updating check: " + done.error());
  if (options.request.format.json()) {
    print_json(console.out, {{"id", *id}, {"status", status}});
  } else {
    console.out << "Check of " << *id << " is " << status << "\n";
  }
  return 0;
}

}  // namespace

Command check_command() {
  return {"check", "Report the result of a TTL check", check_help(), run_check};
}

}  // namespace starling::agent::cli
