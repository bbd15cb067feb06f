// Printer: writes the agent's output as Serf's text, or as JSON lines (-log-json).
//
// A JSON line has the fields of HashiCorp's hclog: @level, @message, @module and @timestamp.
// Control characters and invalid UTF-8 in a message are escaped as in the text log. Each call
// flushes the stream. Use a Printer from one thread.
#pragma once

#include <ostream>
#include <string_view>

#include "agent/base/log/log.h"

namespace starling::agent {

class Printer {
 public:
  // `out` must outlive the printer.
  Printer(std::ostream& out, bool json) : out_(out), json_(json) {}

  // Print a message about startup, reload or shutdown, regardless of the log level. The text format
  // has the prefix "==> " and no level. An empty message is a blank line, which JSON omits.
  void info(std::string_view text) { status(LogLevel::info, text); }
  void warn(std::string_view text) { status(LogLevel::warn, text); }
  void err(std::string_view text) { status(LogLevel::err, text); }
  // Prints an indented line of the banner.
  void detail(std::string_view text);
  // Prints lines that have no prefix in the text format. `lines` is empty or ends with a newline.
  void verbatim(LogLevel level, std::string_view lines);
  // Prints a line of the log. Its subsystem, such as "agent.rpc", becomes @module.
  void log(const LogLine& line);

  // Returns the sink for the Log that is later passed to attach().
  Log::Sink sink();
  // Completes the connection to `source`. JSON lines are printed without waiting for
  // Log::open_gate(), so that their timestamps are in order. The printer must outlive `source`.
  void attach(Log& source);

 private:
  struct Record {
    LogLevel level;
    std::string_view message;
    std::string_view subsystem = "agent";
  };
  void status(LogLevel level, std::string_view text);
  void print_json(const Record& record);

  std::ostream& out_;
  bool json_;
};

}  // namespace starling::agent
