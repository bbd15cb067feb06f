// SeedLookup: resolves the join commands and SRV names at the start, so that the agent can
// advertise the address that reaches their results. io::seed_addresses() covers the other targets.
//
// Owned by the agent; control thread only.
#pragma once

#include "agent/config/config.h"
#include "agent/host/join_commands.h"

namespace starling::agent {

class SeedLookup {
 public:
  static constexpr Duration time_max = std::chrono::seconds(10);
  using Done = std::function<void(std::vector<IpAddress>)>;

  // Returns the targets that need this lookup.
  static std::vector<std::string> targets_of(const Config& config);
  // Calls `done` once, later, with the addresses of the first target that resolves, or with none
  // after all have failed or after time_max. `loop` and `log` must outlive this object, and `done`
  // may destroy it.
  SeedLookup(EventLoop& loop, Log& log, const std::vector<std::string>& targets, Done done);
  ~SeedLookup() { loop_.cancel(timer_); }

 private:
  void finish_after(Duration delay);

  EventLoop& loop_;
  const Done done_;
  Resolver resolver_;
  JoinCommands commands_;
  std::size_t pending_;
  std::vector<IpAddress> found_;
  EventLoop::TimerId timer_ = 0;
};

}  // namespace starling::agent
