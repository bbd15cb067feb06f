#include <sys/ioctl.h>
#include <unistd.h>

#include "sim/lab/cli/lab.h"
#include "sim/lab/cli/lab_command.h"

namespace starling::agent::cli {
namespace {

Help lab_help() {
  lab::LabFlags options;
  FormatFlag format;
  FlagSet flags = options.flags();
  format.define(flags);
  return help_text("lab [options]",
                   "  Compares the latency and cost of the stop rules, which decide when a member\n"
                   "  stops forwarding an event. Runs the agent's rule code in a network model\n"
                   "  with up to ten million members, for each combination of -members, -loss and\n"
                   "  -gossip. Copies, ids and bytes are sent per member for one event. Times are\n"
                   "  medians over all runs.\n",
                   flags);
}

int run_lab(std::span<const std::string> arguments, Console& console) {
  lab::LabFlags values;
  FormatFlag format;
  FlagSet flags = values.flags();
  format.define(flags);
  const auto positional = parse_flags(flags, arguments, lab_help(), console);
  if (!positional) return positional.error();
  const auto options = values.finish();
  if (!options) return console.fail("Error: " + options.error());

  winsize window{};
  const bool terminal =
      isatty(STDERR_FILENO) == 1 && ioctl(STDERR_FILENO, TIOCGWINSZ, &window) == 0;
  const auto passed = lab::run_lab(*options, {.out = console.out,
                                              .progress = console.err,
                                              .json = console.json,
                                              .colored = console.colored,
                                              .shows_progress = terminal,
                                              .columns = window.ws_col > 0 ? window.ws_col : 80u});
  if (!passed) return console.fail("Error: " + passed.error());
  return *passed ? 0 : 1;
}

}  // namespace

Command lab_command() {
  return {lab_summary.name, lab_summary.synopsis, lab_help(), run_lab};
}

}  // namespace starling::agent::cli
