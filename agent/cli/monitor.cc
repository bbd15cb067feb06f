#include "agent/cli/color.h"
#include "agent/cli/command.h"
#include "agent/cli/go_value.h"
#include "agent/cli/interrupt.h"
#include "agent/cli/json_text.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

struct MonitorFlags {
  RpcFlags rpc;
  FormatFlag format;
  std::string log_level = "INFO";
  FlagSet flags() {
    FlagSet set;
    set.text({"log-level", "info", "Minimum level of the log lines to show."}, log_level);
    format.define(set);
    rpc.define(set);
    return set;
  }
};

Help monitor_help() {
  MonitorFlags options;
  return help_text("monitor [options]",
                   "  Prints the agent's recent log lines, then streams new log lines and all\n"
                   "  events until interrupted. With -format=json, each is one object per line,\n"
                   "  with the key \"log\" or \"event\".\n",
                   options.flags());
}

void show(const RpcClient::Record& record, bool is_log, Console& console) {
  if (is_log) {
    const auto raw = decode_as<LogRecord>(as_bytes(record.body));
    if (!raw) return;
    // a Serf agent logs untrusted text unescaped
    const std::string line = printable_lines(raw->line);
    console.out << (console.colored ? paint(line, color_of_log_line(line)) : line) << "\n";
  } else {
    const auto lines = format_event(as_bytes(record.body));
    if (!lines) return;
    console.out << (console.colored ? paint("Event Info:", Color::bold) : "Event Info:") << "\n"
                << *lines;
  }
  console.out.flush();
}

void show_json(const RpcClient::Record& record, bool is_log, Console& console) {
  if (is_log) {
    if (const auto shown = decode_as<LogRecord>(as_bytes(record.body))) {
      print_json(console.out, {{"log", shown->line}});
    }
    return;
  }
  if (const auto event = record_json(record.body)) print_json(console.out, {{"event", *event}});
}

int run_monitor(std::span<const std::string> arguments, Console& console) {
  MonitorFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, monitor_help(), console);
  if (!positional) return positional.error();
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  const auto events = client->stream({.type = "*"});
  if (!events) {
    return console.fail("Error starting stream: " + events.error());
  }
  const auto logs = client->monitor({.log_level = options.log_level});
  if (!logs) {
    console.fail("Error starting monitor: " + logs.error());
    static_cast<void>(client->call(StopRequest{*events}));
    return 1;
  }
  const InterruptDescriptor interrupt;
  client->interrupt_by(interrupt.descriptor());
  for (;;) {
    const auto record = client->next_record(interrupt.descriptor());
    if (!record) {
      if (console.json) return console.fail("the agent has exited or crashed");
      return console.fail(
          "\nRemote side ended the monitor! This usually means that the\n"
          "remote side has exited or crashed.");
    }
    if (!*record) return 0;  // closing the connection ends both subscriptions
    const bool is_log = (*record)->subscription == *logs;
    if (options.format.json()) {
      show_json(**record, is_log, console);
    } else {
      show(**record, is_log, console);
    }
  }
}

}  // namespace

Command monitor_command() {
  return {"monitor", "Stream the agent's logs and events", monitor_help(), run_monitor};
}

}  // namespace starling::agent::cli
