#include "agent/base/log/printer.h"

#include <array>
#include <ctime>
#include <string>

#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::array<std::string_view, 5> hclog_levels{"trace", "debug", "info", "warn", "error"};

// RFC 3339 in UTC, with microseconds.
std::string hclog_timestamp() {
  std::timespec now{};
  std::timespec_get(&now, TIME_UTC);
  std::tm utc{};
  gmtime_r(&now.tv_sec, &utc);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:06}Z", utc.tm_year + 1900,
                     utc.tm_mon + 1, utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec,
                     now.tv_nsec / 1000);
}

}  // namespace

void Printer::print_json(const Record& record) {
  const std::string_view message = trim_space(record.message);
  if (message.empty()) return;
  out_ << fmt::format(R"({{"@level":"{}","@message":{},"@module":"{}","@timestamp":"{}"}})",
                      hclog_levels[static_cast<std::size_t>(record.level)],
                      json_quote(printable_text(message)), record.subsystem, hclog_timestamp())
       << "\n"
       << std::flush;
}

void Printer::status(LogLevel level, std::string_view text) {
  if (json_) return print_json({level, text});
  out_ << (text.empty() ? "" : "==> ") << printable_text(text) << "\n" << std::flush;
}

void Printer::detail(std::string_view text) {
  if (json_) return print_json({LogLevel::info, text});
  out_ << "    " << text << "\n" << std::flush;
}

void Printer::verbatim(LogLevel level, std::string_view lines) {
  if (json_) {
    for (const std::string& line : split(lines, '\n')) print_json({level, line});
  } else {
    out_ << lines << std::flush;
  }
}

void Printer::log(const LogLine& line) {
  if (!json_) return detail(line.text);
  const std::string_view message = line.message();
  const std::size_t end = message.find_first_not_of("abcdefghijklmnopqrstuvwxyz.");
  if (end == std::string_view::npos || message.substr(end, 2) != ": ") {
    return print_json({line.level, message});
  }
  print_json({.level = line.level,
              .message = message.substr(end + 2),
              .subsystem = message.substr(0, end)});
}

Log::Sink Printer::sink() {
  return [this](std::string_view line) {
    if (!json_) detail(line);
  };
}

void Printer::attach(Log& source) {
  if (!json_) return;
  source.listen([this, &source](const LogLine& line) {
    if (line.level >= source.threshold()) log(line);
  });
}

}  // namespace starling::agent
