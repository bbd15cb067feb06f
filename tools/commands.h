// The commands of starling-lab, and their shared code. Both take only flags, run an experiment and
// print a report, as JSON with -format json.
//
// `Flags` must provide flags() and finish(). finish() returns the options or an error message.
#pragma once

#include "agent/cli/lab_program.h"

namespace starling::agent::cli {

Command lab_command();
Command swarm_command();

template <class Flags>
Help experiment_help(std::string_view name, std::string_view text) {
  Flags options;
  FormatFlag format;
  FlagSet flags = options.flags();
  format.define(flags);
  return help_text(std::string(name) + " [options]", text, flags);
}

// Parses the flags, calls `run(options)` and returns the exit status. `run` returns whether the
// experiment passed, or an error message.
template <class Flags, class Run>
int run_experiment(std::string_view name, const Help& help, std::span<const std::string> arguments,
                   Console& console, Run&& run) {
  Flags options;
  FormatFlag format;
  FlagSet flags = options.flags();
  format.define(flags);
  const auto positional = parse_flags(flags, arguments, help, console);
  if (!positional) return positional.error();
  if (!positional->empty()) {
    return refuse(std::string(name) + " takes no arguments", help, console);
  }
  if (const auto error = format.validate()) return console.fail(*error);
  const auto finished = options.finish();
  if (!finished) return console.fail("Error: " + finished.error());
  const std::expected<bool, std::string> done = run(*finished);
  if (!done) return console.fail("Error: " + done.error());
  return *done ? 0 : 1;
}

}  // namespace starling::agent::cli
