#include <csignal>

#include "agent/loop/signals.h"
#include "tools/commands.h"
#include "tools/swarm/swarm.h"

namespace starling::agent::cli {
namespace {

Help swarm_help() {
  return experiment_help<swarm::SwarmFlags>(
      "swarm",
      "  Runs a whole cluster in this process. Each engine hosts a share of the\n"
      "  members, keeps the full member table and speaks the production protocol. The\n"
      "  command bootstraps the cluster, runs the steps of -scenario, and measures\n"
      "  how long the engines take to report each change. It exits with 0 only if\n"
      "  every step meets its time bound. With -format json, it prints the results at\n"
      "  the end; see docs/reference/swarm-json.md.\n");
}

int run_swarm(std::span<const std::string> arguments, Console& console) {
  return run_experiment<swarm::SwarmFlags>(
      "swarm", swarm_help(), arguments, console, [&](const swarm::SwarmOptions& options) {
        // Created before any thread starts, so that all threads inherit the signal mask.
        Signals signals;
        bool ended = false;
        swarm::SwarmConsole swarm_console{.out = console.out,
                                          .json = console.json,
                                          .colored = console.colored,
                                          .interrupted = [&] {
                                            const auto signal = signals.take();
                                            ended = ended || signal == SIGINT || signal == SIGTERM;
                                            return ended;
                                          }};
        return swarm::run_swarm(options, swarm_console);
      });
}

}  // namespace

Command swarm_command() {
  return {swarm_summary.name, swarm_summary.synopsis, swarm_help(), run_swarm};
}

}  // namespace starling::agent::cli
