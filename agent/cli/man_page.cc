#include "agent/cli/man_page.h"

#include <fmt/format.h>

#include "agent/base/version.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

std::string heading(std::string_view title) {
  return fmt::format(".TH {} 1 \"\" \"starling {}\" \"starling manual\"\n", to_upper(title),
                     program_version);
}

// Converts indented lines to troff. An empty line starts a new paragraph.
std::string paragraphs(std::string_view text) {
  std::string out;
  bool empty_before = false;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    std::string_view line = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    while (line.starts_with(' ')) line.remove_prefix(1);
    if (line.empty()) {
      empty_before = !out.empty();
      continue;
    }
    if (std::exchange(empty_before, false)) out += ".PP\n";
    out += troff_text(line) + "\n";
  }
  return out;
}

std::string option(const FlagDescription& flag) {
  std::string out = ".TP\n\\fB\\-" + troff_text(flag.text.name) + "\\fR";
  if (!flag.text.hint.empty()) out += "=\\fI" + troff_text(flag.text.hint) + "\\fR";
  return out + "\n" + paragraphs(flag.text.help);
}

std::string config_key_entry(const KeyDescription& key) {
  std::string out = ".TP\n\\fB" + troff_text(key.key) + "\\fR";
  if (!key.flag.empty()) return out + "\nSame as \\fB\\-" + troff_text(key.flag) + "\\fR.\n";
  if (!key.hint.empty()) out += "=\\fI" + troff_text(key.hint) + "\\fR";
  return out + "\n" + paragraphs(key.help);
}

}  // namespace

std::string troff_text(std::string_view text) {
  std::string out;
  bool line_begins = true;
  for (const char c : text) {
    // troff would parse a line that begins with one of these characters as a request.
    if (line_begins && (c == '.' || c == '\'')) out += "\\&";
    line_begins = c == '\n';
    if (c == '\\') {
      out += "\\e";
    } else if (c == '-') {
      out += "\\-";
    } else {
      out += c;
    }
  }
  return out;
}

std::string man_overview(std::span<const Command> commands) {
  std::string out = heading("starling");
  out +=
      ".SH NAME\n"
      "starling \\- cluster membership, failure detection and events\n"
      ".SH SYNOPSIS\n"
      ".B starling\n"
      "[\\fB\\-\\-version\\fR] [\\fB\\-\\-help\\fR] \\fIcommand\\fR [\\fIarguments\\fR]\n"
      ".SH DESCRIPTION\n"
      "starling is a Serf\\-compatible gossip agent. Each agent is a member of a cluster: it\n"
      "tracks membership, detects failures, and broadcasts events and queries. It interoperates\n"
      "with Serf agents and Serf RPC clients. Most other commands connect to a running agent.\n"
      ".SH COMMANDS\n";
  for (const Command& command : commands) {
    out += fmt::format(".TP\n.BR starling\\-{} (1)\n{}\n", troff_text(command.name),
                       troff_text(command.synopsis));
  }
  out +=
      ".SH ENVIRONMENT\n"
      ".TP\n.B SERF_RPC_ADDR\nRPC address of the agent. Overridden by \\fB\\-rpc\\-addr\\fR.\n"
      ".TP\n.B SERF_RPC_AUTH\nRPC authentication token. Overridden by \\fB\\-rpc\\-auth\\fR.\n"
      ".TP\n.B NO_COLOR\nDisables colored output if set and not empty.\n"
      ".SH EXIT STATUS\n"
      "0 on success, 1 on error, 127 for an unknown command. Errors go to standard error.\n";
  return out;
}

std::string man_page(const Command& command) {
  const std::string name = "starling-" + std::string(command.name);
  std::string out = heading(name);
  out += fmt::format(".SH NAME\n{} \\- {}\n", troff_text(name), troff_text(command.synopsis));
  std::string_view rest = command.help.usage;
  rest.remove_prefix(std::min(command.name.size(), rest.size()));
  while (rest.starts_with(' ')) rest.remove_prefix(1);
  out += fmt::format(".SH SYNOPSIS\n\\fBstarling {}\\fR", troff_text(command.name));
  if (!rest.empty()) out += " " + troff_text(rest);
  out += "\n.SH DESCRIPTION\n" + paragraphs(command.help.about);
  if (!command.help.flags.empty()) out += ".SH OPTIONS\n";
  for (const FlagDescription& flag : command.help.flags) out += option(flag);
  if (!command.help.keys.empty()) {
    out +=
        ".SH CONFIGURATION FILES\nA configuration file contains one JSON object. A dot in a key "
        "denotes a nested object: {\"mdns\": {\"interface\": \"eth0\"}}.\n";
  }
  for (const KeyDescription& key : command.help.keys) out += config_key_entry(key);
  std::string unstable;
  for (const KeyDescription& key : command.help.keys) {
    if (key.unstable) unstable += troff_text(key.key) + "\n";
  }
  if (!unstable.empty())
    out += ".SH UNSTABLE OPTIONS\nA minor release may change these tuning options:\n" + unstable;
  return out + ".SH SEE ALSO\n.BR starling (1)\n";
}

}  // namespace starling::agent::cli
