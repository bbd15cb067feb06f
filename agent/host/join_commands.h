// JoinCommands: resolves join targets of the form "exec=COMMAND", for cloud discovery.
//
// The command runs in a shell with the agent's environment, and prints join addresses separated by
// white space. Only configured commands run, because join targets also come from clients and mDNS.
//
// Owned by EngineRunner; control thread only. No call waits for a command. The destructor kills the
// commands that are still running.
#pragma once

#include <expected>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/dns/resolver.h"
#include "agent/base/log/log.h"
#include "agent/base/script.h"
#include "core/base/rng.h"
#include "node/member/host.h"

namespace starling::agent {

// Returns the distinct addresses in a command's output, sorted. Fails if there is none, or if a
// word is not a join address.
std::expected<std::vector<std::string>, std::string> parse_join_output(std::string_view output);

class JoinCommands {
 public:
  // A longer output fails the lookup.
  static constexpr std::size_t output_bytes_max = 256U << 10;
  // A join contacts every address in turn, so a lookup uses a random sample of a longer list.
  static constexpr std::size_t addresses_max = 64;

  // `loop` and `log` must outlive this object. A command is terminated after `time_limit`.
  JoinCommands(EventLoop& loop, Log& log, Duration time_limit = std::chrono::seconds(30));

  // Permits the commands among `targets`, which must come from the configuration.
  void allow(std::span<const std::string> targets);
  // Runs the target if it is a permitted command, and resolves its output with `resolver`, which
  // must outlive this object. Passes any other target to `resolver`. `lookup.done` is called later.
  void resolve(Lookup lookup, Resolver& resolver);

 private:
  std::expected<std::vector<std::string>, std::string> addresses_of(const ScriptResult& result);
  void resolve_all(const std::vector<std::string>& addresses, const Lookup& lookup,
                   Resolver& resolver);

  Log& log_;
  const Duration time_limit_;
  Rng rng_;
  std::set<std::string> allowed_;
  ScriptRunner runner_;
};

}  // namespace starling::agent
