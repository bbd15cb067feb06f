// What systemd is told about the agent while it runs: sd_notify(3), a datagram to the socket that
// the unit's environment names.
//
// With Type=notify a unit counts as started when the agent is ready, `systemctl status` says how
// many members there are, and with WatchdogSec an agent whose shards hang is started anew. The
// variables stay in the environment: of what the agent starts systemd believes nothing, unless
// NotifyAccess says so. Does nothing where there is no such socket. Never waits: what is lost is
// said again soon. Owned by the agent, control thread only.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "core/api/counters.h"
#include "core/base/time.h"
#include "io/file.h"

namespace starling::agent {

class ServiceManager {
 public:
  struct Place {
    std::string socket;   // a path, or @ and an abstract name; empty: nobody wants to know
    Duration watchdog{};  // after so long without a word the agent is ended; zero: never
  };
  // NOTIFY_SOCKET, and WATCHDOG_USEC if it is meant for this process.
  static Place named_by_environment();

  explicit ServiceManager(const Place& place);

  // To be called about once a second, but only while all shards answer. `unreadiness` says what
  // keeps the agent from its work; empty: it is ready.
  void alive(Instant now, std::string_view unreadiness, const starling::Stats& stats);
  // Calls `read`, which takes the configuration anew.
  void reload(Instant now, const std::function<void()>& read);
  void stopping();

 private:
  bool send(std::string_view lines);  // false: lost

  io::File socket_;
  Duration watchdog_{};
  Instant last_word_{};
  std::string status_;  // as it was last told
  bool ready_ = false;  // has been told
};

}  // namespace starling::agent
