// A swarm from options to exit status: plan, engines, build-up, acts, report.
//
// The whole subcommand but its command line. Runs on the caller's thread, which starts the others.
#pragma once

#include <expected>
#include <functional>
#include <ostream>
#include <string>

#include "agent/swarm/run_result.h"

namespace starling::agent::swarm {

// Everything that follows from the options; `cores` are those of this machine, and `rehearsed` is
// what rehearse() has said, or zero.
SwarmPlan make_plan(const SwarmOptions& options, unsigned cores, Duration rehearsed = {});

// The processor time of a probe on this machine, in a small swarm of the same kind. Takes two
// seconds or so. Zero where that swarm does not form.
Duration rehearse(const SwarmOptions& options, unsigned cores);

struct SwarmConsole {
  std::ostream& out;
  bool json = false;  // `out` gets the report as JSON and nothing else
  bool coloured = false;
  bool page = false;                            // `out` is a terminal for a redrawn page
  std::function<bool()> interrupted = nullptr;  // asked at every tick; may be empty
};

// Whether the swarm formed and every act kept its bound; or what went wrong, as a sentence.
std::expected<bool, std::string> run_swarm(const SwarmOptions& options, SwarmConsole& console);

}  // namespace starling::agent::swarm
