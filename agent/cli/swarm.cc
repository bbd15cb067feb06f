#include <csignal>

#include <unistd.h>

#include "agent/cli/experiment.h"
#include "agent/loop/signals.h"
#include "agent/swarm/swarm.h"

namespace starling::agent::cli {
namespace {

Help swarm_help() {
  return experiment_help<swarm::SwarmFlags>(
      "swarm",
      "  Runs a whole cluster inside this process: engines that each host a share\n"
      "  of the members and know all of them, and that speak the real protocol to\n"
      "  each other. Builds it up until everybody knows everybody, then does what\n"
      "  it is told to it, and measures how long the engines take to notice.\n"
      "  Exits with 0 only when all happened within the protocol's bounds. As JSON\n"
      "  the results come at the end, see docs/reference/swarm-json.md.\n");
}

int run_swarm(std::span<const std::string> arguments, Console& console) {
  return run_experiment<swarm::SwarmFlags>(
      "swarm", swarm_help(), arguments, console, [&](const swarm::SwarmOptions& options) {
        // Before any thread, so that all of them leave signals to this one.
        Signals signals;
        bool ended = false;
        swarm::SwarmConsole swarm_console{
            .out = console.out,
            .json = console.json,
            .coloured = console.coloured,
            .page = !console.json && console.coloured && isatty(STDOUT_FILENO) == 1,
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
  return {"swarm", "Run a large cluster in this process", swarm_help(), run_swarm};
}

}  // namespace starling::agent::cli
