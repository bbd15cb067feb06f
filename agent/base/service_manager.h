// ServiceManager: reports the agent's state to systemd with sd_notify(3) datagrams, sent to
// NOTIFY_SOCKET. Does nothing if that variable is not set.
//
// With Type=notify, the unit counts as started once the agent is ready, and `systemctl status`
// shows the member count. With WatchdogSec, systemd restarts an agent whose shards hang. Child
// processes inherit systemd's environment variables. That is harmless, because systemd ignores
// their notifications unless NotifyAccess allows them.
//
// Never blocks. If alive() cannot send its notification, its next call tries again. Owned by the
// agent; control thread only.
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
  struct Settings {
    std::string socket;   // a path, or @ and an abstract name; empty disables notifications
    Duration watchdog{};  // systemd kills the agent after this long without a ping; zero: never
  };
  // Reads NOTIFY_SOCKET, and WATCHDOG_USEC if it applies to this process.
  static Settings settings_from_environment();

  explicit ServiceManager(const Settings& settings);

  // Sends readiness, status and watchdog pings as needed. Call about once per second, and only
  // while all shards respond. `not_ready_reason` is empty if the agent is ready. `started`
  // sends READY=1 regardless, and the reason only as the status.
  void alive(Instant now, std::string_view not_ready_reason, const starling::Stats& stats,
             bool started = false);
  // Send RELOADING=1 and READY=1, unless the agent is still starting.
  void reloading(Instant now);
  void reloaded();
  void stopping();

 private:
  bool send(std::string_view lines);  // returns false if the datagram was not sent

  io::File socket_;
  Duration watchdog_{};
  Instant last_ping_{};
  std::string status_;  // the last STATUS sent
  bool ready_ = false;  // READY=1 has been sent
};

}  // namespace starling::agent
