#include <sys/ioctl.h>
#include <unistd.h>

#include "tools/commands.h"
#include "tools/lab/lab.h"

namespace starling::agent::cli {
namespace {

Help lab_help() {
  return experiment_help<lab::LabFlags>(
      "lab",
      "  Compares the latency and cost of the stop rules, which decide when a member\n"
      "  stops forwarding an event. Runs the agent's rule code in a network model\n"
      "  with up to ten million members, for each combination of -members, -loss and\n"
      "  -gossip. Copies, ids and bytes are sent per member for one event. Times are\n"
      "  medians over all runs.\n");
}

int run_lab(std::span<const std::string> arguments, Console& console) {
  return run_experiment<lab::LabFlags>(
      "lab", lab_help(), arguments, console, [&](const lab::LabOptions& options) {
        winsize window{};
        const bool terminal =
            isatty(STDERR_FILENO) == 1 && ioctl(STDERR_FILENO, TIOCGWINSZ, &window) == 0;
        return lab::run_lab(options, {.out = console.out,
                                      .progress = console.err,
                                      .json = console.json,
                                      .colored = console.colored,
                                      .shows_progress = terminal,
                                      .columns = window.ws_col > 0 ? window.ws_col : 80u});
      });
}

}  // namespace

Command lab_command() {
  return {lab_summary.name, lab_summary.synopsis, lab_help(), run_lab};
}

}  // namespace starling::agent::cli
