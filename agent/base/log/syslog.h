// Sends log lines to syslog. protocol/serf section 16.6.
//
// Implements the local syslog protocol directly, to control the tag and facility and to report a
// missing daemon at startup. Sends never block. A broken connection is reopened. Owned by the
// agent; control thread only.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/log/log.h"
#include "io/file.h"

namespace starling::agent {

// Returns the code of a facility such as "LOCAL0" (16) or "DAEMON" (3), not yet multiplied by 8 as
// in a message's priority. Case-insensitive.
std::optional<int> syslog_facility_from(std::string_view text);
// Maps a log level to a syslog severity: TRACE 7, DEBUG 6, INFO 5, WARN 4, ERR 3.
int syslog_severity(LogLevel level);

class Syslog {
 public:
  // Connects to the first of `sockets` that accepts a connection. The error text matches Serf's.
  static std::expected<Syslog, std::string> open(std::string_view facility,
                                                 std::vector<std::string> sockets = {
                                                     "/dev/log", "/var/run/syslog",
                                                     "/var/run/log"});

  // Sends `line` without its time and level prefix. Returns false if the daemon has not accepted
  // it.
  [[nodiscard]] bool write(const LogLine& line);

 private:
  Syslog(int facility, std::vector<std::string> sockets)
      : facility_(facility), sockets_(std::move(sockets)) {}
  bool connect();

  int facility_;
  std::vector<std::string> sockets_;
  io::File socket_;
  bool stream_ = false;
};

}  // namespace starling::agent
