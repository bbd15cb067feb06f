#include "agent/host/join_commands.h"

#include <memory>
#include <sstream>
#include <utility>

#include "agent/base/random_seed.h"
#include "node/member/base/durations.h"
#include "node/member/base/go_text.h"

namespace starling::agent {

std::expected<std::vector<std::string>, std::string> parse_join_output(std::string_view output) {
  constexpr std::size_t quoted_bytes_max = 80;
  std::set<std::string> addresses;
  std::istringstream words{std::string(output)};
  for (std::string word; words >> word;) {
    if (validate_join_address(word)) {
      return std::unexpected("command printed " + go_quote(word.substr(0, quoted_bytes_max)) +
                             "; it must print only addresses, separated by white space");
    }
    addresses.insert(word);
  }
  if (addresses.empty()) return std::unexpected("command printed no addresses");
  return std::vector<std::string>(addresses.begin(), addresses.end());
}

JoinCommands::JoinCommands(EventLoop& loop, Log& log, Duration time_limit)
    : log_(log),
      time_limit_(time_limit),
      rng_(random_seed()),
      runner_(loop, {.time_limit = time_limit,
                     .kill_with_runner = true,
                     .output_bytes_max = output_bytes_max}) {}

void JoinCommands::allow(std::span<const std::string> targets) {
  allowed_.insert(targets.begin(), targets.end());
}

void JoinCommands::resolve(Lookup lookup, Resolver& resolver) {
  const auto command = join_command_of(lookup.target);
  if (!command || !allowed_.contains(lookup.target)) {
    return resolver.resolve(std::move(lookup.target), lookup.default_port, std::move(lookup.done));
  }
  const auto on_end = [this, lookup, &resolver](const ScriptResult& result) {
    const auto addresses = addresses_of(result);
    if (addresses) return resolve_all(*addresses, lookup, resolver);
    const std::string_view errors = trim_space(result.errors);
    lookup.done(std::unexpected(addresses.error() +
                                (errors.empty() ? "" : ": stderr=" + go_quote(errors))));
  };
  runner_.run({.command = std::string(*command),
               .environment = own_environment(),
               .input = {},
               .error_output = ErrorOutput::separate},
              {.on_slow = {}, .on_start = {}, .on_end = on_end});
}

std::expected<std::vector<std::string>, std::string> JoinCommands::addresses_of(
    const ScriptResult& result) {
  if (result.end == ScriptResult::End::timed_out) {
    return std::unexpected("command timed out after " + format_duration(time_limit_));
  }
  if (!result.succeeded()) return std::unexpected("command failed: " + to_text(result));
  if (result.output_bytes > output_bytes_max) {
    return std::unexpected(
        fmt::format("command printed more than {} bytes; select fewer hosts", output_bytes_max));
  }
  auto addresses = parse_join_output(result.output);
  if (!addresses || addresses->size() <= addresses_max) return addresses;
  log_.routine("join").info("agent: Using a sample of the discovered addresses: found={} used={}",
                            addresses->size(), addresses_max);
  for (std::size_t i = 0; i < addresses_max; ++i) {
    (*addresses)[i].swap((*addresses)[i + rng_.below(addresses->size() - i)]);
  }
  addresses->resize(addresses_max);
  return addresses;
}

void JoinCommands::resolve_all(const std::vector<std::string>& addresses, const Lookup& lookup,
                               Resolver& resolver) {
  struct Progress {
    std::size_t pending;
    std::vector<Endpoint> endpoints;
  };
  const auto progress = std::make_shared<Progress>(Progress{addresses.size(), {}});
  const auto on_answer = [&log = log_, progress, lookup](const Resolver::Answer& answer) {
    std::vector<Endpoint>& endpoints = progress->endpoints;
    if (answer) {
      endpoints.insert(endpoints.end(), answer->endpoints.begin(), answer->endpoints.end());
    } else {
      log.routine("join-failed").warn("agent: Skipping a discovered address: {}", answer.error());
    }
    if (--progress->pending > 0) return;
    if (endpoints.empty()) return lookup.done(answer);
    lookup.done(JoinTarget{.text = lookup.target, .node_name = {}, .endpoints = endpoints});
  };
  for (const std::string& address : addresses)
    resolver.resolve(address, lookup.default_port, on_answer);
}

}  // namespace starling::agent
