#include "agent/host/seed_lookup.h"

#include "agent/config/node_addresses.h"
#include "node/member/join/join_loop.h"

namespace starling::agent {

std::vector<std::string> SeedLookup::targets_of(const Config& config) {
  std::vector<std::string> targets = config.start_join;
  targets.insert(targets.end(), config.retry_join.begin(), config.retry_join.end());
  std::erase_if(targets, [](const std::string& target) {
    return !join_command_of(target) &&
           !std::string_view(target).substr(target.find('/') + 1).starts_with('_');
  });
  return targets;
}

SeedLookup::SeedLookup(EventLoop& loop, Log& log, const std::vector<std::string>& targets,
                       Done done)
    : loop_(loop),
      done_(std::move(done)),
      resolver_(loop, JoinLoop::concurrent_lookups),
      commands_(loop, log),
      pending_(targets.size()) {
  finish_after(time_max);
  commands_.allow(targets);
  const auto resolved = [this](const Lookup::Answer& answer) {
    if (answer && found_.empty()) {
      for (const Endpoint& endpoint : answer->endpoints) found_.push_back(endpoint.address);
    }
    if (--pending_ == 0 || answer) finish_after({});
  };
  for (const std::string& target : targets)
    commands_.resolve({.target = target, .default_port = gossip_port, .done = resolved}, resolver_);
}

void SeedLookup::finish_after(Duration delay) {
  loop_.cancel(timer_);
  timer_ = loop_.after(delay, [this] { Done{done_}(std::move(found_)); });
}

}  // namespace starling::agent
