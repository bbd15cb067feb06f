#include "agent/cli/command.h"

namespace starling::agent::cli {
namespace {

struct CheckFlags {
  RequestFlags request;
  bool fail = false, warn = false;
  std::string output;
  FlagSet flags() {
    FlagSet set = request.flags();
    set.boolean({"fail", "", "Report a failure instead of a pass."}, fail);
    set.boolean({"warn", "", "Report a warning, which keeps the instance in DNS."}, warn);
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
  const auto id = parse_flags(flags, arguments, check_help(), console);
  if (!id) return id.error();
  if (id->size() != 1) return refuse("One service id must be specified.", check_help(), console);
  if (options.fail && options.warn) return console.fail("-fail cannot be combined with -warn");
  const std::string status = options.fail ? "critical" : options.warn ? "warning" : "passing";
  const auto done =
      call_agent(options.request.rpc, console, "Error updating check",
                 CheckUpdateRequest{.id = id->front(), .status = status, .output = options.output});
  if (!done) return 1;
  if (options.request.format.json()) {
    print_json(console.out, {{"id", id->front()}, {"status", status}});
  } else {
    console.out << "Check of " << id->front() << " is " << status << "\n";
  }
  return 0;
}

}  // namespace

Command check_command() {
  return {"check", "Report the result of a TTL check", check_help(), run_check};
}

}  // namespace starling::agent::cli
