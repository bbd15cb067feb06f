#include "agent/cli/command.h"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <iterator>

#include <unistd.h>

#include <fmt/format.h>
#include <re2/re2.h>

#include "agent/base/listen_socket.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

constexpr const char* service_directory = "/run/starling";
constexpr std::string_view service_socket = "/run/starling/rpc";

// Tests the directory, because the socket is absent while the agent restarts. Any local user could
// then listen on the TCP port, receive tokens and keys, and return forged members.
std::string_view default_rpc_address() {
  return access(service_directory, F_OK) == 0 ? service_socket : "127.0.0.1:7373";
}

// Returns the remedy for a failed connection to `address`, or an empty string.
std::string connection_advice(std::string_view address) {
  const std::string path(unix_path_of(address));
  if (path.empty() || access(path.c_str(), W_OK) == 0) return "";
  if (errno == EACCES) {
    return "\nRun the command as root or as a member of the socket's group. With the Debian "
           "package, run 'usermod -aG starling USER' and log in again.";
  }
  if (path != service_socket) return "";
  return "\nStart the agent. If it listens on another address, set -rpc-addr or SERF_RPC_ADDR.";
}

std::string from_environment(const char* name, std::string_view fallback) {
  const char* const value = std::getenv(name);
  return std::string(value != nullptr && *value != '\0' ? value : fallback);
}

// Returns true if the command defines `flag` and `arguments` contains one of its `forms`.
bool has_flag(const FlagSet& flags, std::string_view flag, std::span<const std::string> arguments,
              std::initializer_list<std::string_view> forms) {
  const auto is_form = [&](std::string_view argument) {
    return std::ranges::find(forms, argument) != forms.end();
  };
  return flags.value(flag).has_value() && std::ranges::any_of(arguments, is_form);
}

}  // namespace

std::string printable_json(std::string_view json) {
  std::string out;
  while (!json.empty()) {
    const Character character = first_character(json);
    json.remove_prefix(character.bytes.size());
    if (is_terminal_control(character.code)) {
      fmt::format_to(std::back_inserter(out), "\\u{:04x}",
                     static_cast<std::uint32_t>(character.code));
    } else {
      out += character.bytes;
    }
  }
  return out;
}

RpcFlags::RpcFlags()
    : address(from_environment("SERF_RPC_ADDR", default_rpc_address())),
      token(from_environment("SERF_RPC_AUTH", "")) {}

void RpcFlags::define(FlagSet& flags) {
  flags.text({"rpc-addr", "127.0.0.1:7373",
              "RPC address of the agent: host:port, or the path of a UNIX\n"
              "socket such as /run/starling.sock. Defaults to\n"
              "SERF_RPC_ADDR if that is set, or else to /run/starling/rpc\n"
              "if the directory /run/starling exists."},
             address);
  flags.text({"rpc-auth", "token",
              "RPC authentication token. Defaults to SERF_RPC_AUTH if\n"
              "that is set."},
             token);
  flags.boolean({"strict", "",
                 "Print errors to standard error, and fail if a named member\n"
                 "is unknown. By default, as in Serf, errors go to standard\n"
                 "output and unknown members are accepted."},
                strict);
}

void FormatFlag::define(FlagSet& flags) {
  flags.text({"format", "text|json", "Output format."}, format);
}

FlagSet RequestFlags::flags() {
  FlagSet set;
  format.define(set);
  rpc.define(set);
  return set;
}

std::optional<std::string> FormatFlag::validate() const {
  if (format == "text" || format == "json") return std::nullopt;
  return "Invalid output format " + go_quote(format);
}

void print_json(std::ostream& out, const nlohmann::ordered_json& value) {
  out << printable_json(value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace))
      << "\n"
      << std::flush;
}

Stats printable_stats(const Stats& stats) {
  Stats shown;
  for (const auto& [section, values] : stats) {
    Tags& into = shown[printable(section)];
    for (const auto& [key, value] : values) into[printable(key)] = printable(value);
  }
  return shown;
}

int Console::fail(std::string_view sentence) const {
  if (json) {
    print_json(errors(), {{"error", sentence}});
  } else {
    errors() << printable_text(sentence) << "\n";
  }
  return 1;
}

Help help_text(std::string_view usage, std::string_view text, const FlagSet& flags) {
  Help help{.usage = std::string(usage),
            .about = std::string(text),
            .flags = flags.descriptions(),
            .text = "Usage: starling " + std::string(usage) + "\n\n" + std::string(text)};
  if (const std::string options = flags.usage(); !options.empty()) {
    help.text += "\nOptions:\n\n" + options;
  }
  while (help.text.ends_with('\n')) help.text.pop_back();
  return help;
}

void add_keys(Help& help, std::vector<KeyDescription> keys) {
  help.text += "\n\nConfiguration file keys that have no flag:\n\n";
  for (const KeyDescription& key : keys) {
    if (key.flag.empty()) help.text += help_lines(key.key, key.hint, key.help);
  }
  while (help.text.ends_with('\n')) help.text.pop_back();
  help.keys = std::move(keys);
}

std::expected<std::vector<std::string>, int> parse_flags(FlagSet& flags,
                                                         std::span<const std::string> arguments,
                                                         std::string_view help, Console& console) {
  auto positional = flags.parse(arguments);
  // parse_flags_and_name() parses twice, so a mode set by the first pass must stay set.
  console.strict |= flags.value("strict") == "true";
  console.json |= flags.value("format") == "json";
  if (positional) return std::move(*positional);
  if (positional.error().help_requested) {
    console.err << help << "\n";
    return std::unexpected(0);
  }
  // Parsing stopped at the invalid flag, so search the arguments directly for -strict and
  // -format=json, which decide how the error is printed.
  console.strict |= has_flag(flags, "strict", arguments, {"-strict", "--strict"});
  console.json |= has_flag(flags, "format", arguments, {"-format=json", "--format=json"});
  if (console.json) return std::unexpected(console.fail(positional.error().text));
  console.err << positional.error().text << "\n";
  console.errors() << help << "\n";
  return std::unexpected(1);
}

std::expected<std::string, int> parse_flags_and_name(FlagSet& flags,
                                                     std::span<const std::string> arguments,
                                                     std::string_view help, Console& console) {
  const auto positional = parse_flags(flags, arguments, help, console);
  if (!positional) return std::unexpected(positional.error());
  if (positional->empty()) return std::string();
  const auto more = parse_flags(flags, std::span(*positional).subspan(1), help, console);
  if (!more) return std::unexpected(more.error());
  return more->empty() ? positional->front() : std::string();
}

std::optional<RpcClient> connect(const RpcFlags& rpc, Console& console) {
  auto client = RpcClient::connect(rpc.address, rpc.token);
  if (client) return std::move(*client);
  console.fail("Error connecting to starling agent: " + client.error() +
               connection_advice(rpc.address));
  return std::nullopt;
}

std::expected<bool, std::string> is_known(RpcClient& client, const std::string& name) {
  bool known = false;
  MembersFilteredRequest request{.name = re2::RE2::QuoteMeta(name), .status = "", .tags = {}};
  const auto compare = [&](const MemberInfo& member) { known = known || member.name == name; };
  const auto done = client.members_filtered(request, compare);
  if (done) return known;
  // A member of the agent's own cell is known without a directory.
  request.cell_only = done.error().code == ErrorCode::not_ready;
  if (request.cell_only && client.members_filtered(request, compare) && known) return true;
  return std::unexpected(done.error().text);
}

std::string own_cell(RpcClient& client) {
  return client.stats().value_or(Stats{})["starling"]["cell"];
}

int refuse(std::string_view message, std::string_view help, Console& console) {
  if (console.json) return console.fail(message);
  console.errors() << message << "\n\n" << help << "\n";
  return 1;
}

}  // namespace starling::agent::cli
