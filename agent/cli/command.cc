#include "agent/cli/command.h"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <iterator>

#include <unistd.h>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <re2/re2.h>

#include "agent/base/listen_socket.h"
#include "agent/config/setup.h"
#include "node/member/base/go_text.h"
#include "node/member/base/tag_expression.h"
#include "node/member/mirror/tag_text.h"

namespace starling::agent::cli {
namespace {

constexpr const char* service_directory = "/run/starling";
constexpr std::string_view service_socket = "/run/starling/rpc";

// Returns true if a process of this user listens on 127.0.0.1:7373.
bool user_owns_default_port() {
  const re2::RE2 row(fmt::format(R"(: 0100007F:1CCD \S+ 0A \S+ \S+ \S+ +{} )", geteuid()));
  std::ifstream sockets("/proc/net/tcp");
  for (std::string line; std::getline(sockets, line);) {
    if (re2::RE2::PartialMatch(line, row)) return true;
  }
  return false;
}

// The socket is absent while the packaged agent restarts. Any local user could then listen on the
// TCP port, receive tokens and keys, and return forged members.
std::string default_rpc_address() {
  if (dial_unix(private_rpc_socket())) return private_rpc_socket();
  const bool packaged = access(service_directory, F_OK) == 0 &&
                        (access(service_socket.data(), F_OK) == 0 || !user_owns_default_port());
  return packaged ? service_socket.data() : "127.0.0.1:7373";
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

std::string from_environment(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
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
    : address(from_environment("SERF_RPC_ADDR")), token(from_environment("SERF_RPC_AUTH")) {}

void RpcFlags::define(FlagSet& flags) {
  flags.text({"rpc-addr", "127.0.0.1:7373",
              "RPC address of the agent: host:port, or the path of a UNIX\n"
              "socket such as /run/starling.sock. Defaults to\n"
              "SERF_RPC_ADDR if that is set, or else to the socket of\n"
              "this user's agent or of the package, if there is one."},
             address);
  flags.text({"rpc-auth", "token",
              "RPC authentication token. Defaults to SERF_RPC_AUTH if\n"
              "that is set."},
             token);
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

std::expected<std::vector<std::string>, int> parse_flags(FlagSet& flags,
                                                         std::span<const std::string> arguments,
                                                         const Help& help, Console& console) {
  auto positional =
      flags.parse(arguments, console.as_serf ? FlagSet::Syntax::go : FlagSet::Syntax::exact);
  const std::optional<std::string> format = flags.value("format");
  // Parsing stops at an invalid flag, which may precede the one that selects the error's format.
  const auto spells_json = [&] {
    return re2::RE2::PartialMatch(fmt::format(" {} ", fmt::join(arguments, " ")),
                                  " --?format[= ]json ");
  };
  console.json = format == "json" || (format && !positional && spells_json());
  if (!positional) {
    const FlagError& error = positional.error();
    if (error.help_requested) {
      // After an argument, -h may be meant as a value, so a script must not see success.
      const auto is_word = [](const std::string& argument) { return !argument.starts_with('-'); };
      const bool as_value =
          !help.usage.ends_with("[options]") && std::ranges::any_of(arguments, is_word);
      console.help() << help << "\n";
      return std::unexpected(as_value ? 1 : 0);
    }
    if (!console.as_serf || console.json) return std::unexpected(refuse(error.text, help, console));
    console.err << error.text << "\n";
    console.out << help << "\n";
    return std::unexpected(1);
  }
  const std::string name = help.usage.substr(0, help.usage.find(' '));
  // Serf checks the format of these commands after it has connected, with other messages.
  const bool checked_later =
      console.as_serf && (name == "members" || name == "info" || name == "query");
  if (flags.given("format") && !checked_later) {
    if (const auto error = FormatFlag{*format}.validate())
      return std::unexpected(console.fail(*error));
  }
  if (!console.as_serf && flags.given("rpc-addr") && flags.value("rpc-addr") == "")
    return std::unexpected(
        refuse("-rpc-addr is empty; omit it for the local agent", help, console));
  if (!console.as_serf && !positional->empty() && help.usage == name + " [options]")
    return std::unexpected(refuse(name + " takes no arguments", help, console));
  return std::move(*positional);
}

std::expected<Tags, std::string> parse_tag_filters(const std::vector<std::string>& pairs,
                                                   const Console& console) {
  auto tags = parse_tags(pairs);
  if (tags && tags->size() < pairs.size() && !console.as_serf)
    return std::unexpected("-tag repeats a key; separate its alternatives with '|'");
  return tags;
}

// Members without RE2 refuse nested groups, so each alternative that they accept has its own
// anchors.
std::expected<std::string, std::string> anchored_expression(const std::string& expression) {
  if (const re2::RE2 compiled(expression, re2::RE2::Quiet); !compiled.ok()) {
    return std::unexpected(fmt::format("invalid regular expression {}: {}",
                                       member::go_quote(expression), compiled.error()));
  }
  std::string anchored, alternative;
  for (const char character : expression + '|') {
    if (character == '|' && member::compile_simple_expression(alternative)) {
      anchored += "|^" + std::exchange(alternative, {}) + "$";
    } else {
      alternative += character;
    }
  }
  return alternative.empty() ? anchored.substr(1) : "^(?:" + expression + ")$";
}

std::optional<RpcClient> connect(const RpcFlags& rpc, Console& console) {
  const std::string address = rpc.address.empty() ? default_rpc_address() : rpc.address;
  auto client = RpcClient::connect(address, rpc.token);
  if (client) return std::move(*client);
  console.fail("Error connecting to starling agent: " + client.error() +
               connection_advice(address));
  return std::nullopt;
}

std::expected<bool, std::string> is_known(RpcClient& client, const std::string& name,
                                          bool cell_only) {
  bool known = false;
  MembersFilteredRequest request{.name = re2::RE2::QuoteMeta(name), .status = "", .tags = {}};
  request.cell_only = cell_only;
  const auto compare = [&](const MemberInfo& member) { known = known || member.name == name; };
  const auto done = client.members_filtered(request, compare);
  if (done && (known || cell_only)) return known;
  // A member of the agent's own cell is known without a directory.
  request.cell_only = done ? !own_cell(client).empty() : done.error().code == ErrorCode::not_ready;
  if (request.cell_only && client.members_filtered(request, compare) && known) return true;
  if (done && request.cell_only) {
    request.cell_only = false;
    request.status = departed_statuses;
    return client.members_filtered(request, compare) && known;
  }
  if (done) return false;
  return std::unexpected(done.error().text);
}

std::string own_cell(RpcClient& client) {
  return client.stats().value_or(Stats{})["starling"]["cell"];
}

int refuse(std::string_view message, const Help& help, Console& console) {
  if (console.json) return console.fail(message);
  if (console.as_serf) {
    console.out << message << (message.empty() ? "" : "\n\n") << help << "\n";
    return 1;
  }
  return console.fail(
      fmt::format("{}\nUsage: starling {}\nRun 'starling help {}' for details.{}", message,
                  help.usage, help.usage.substr(0, help.usage.find(' ')),
                  message.starts_with("flag provided") && !help.usage.ends_with("[options]")
                      ? " Put -- before an argument that begins with a dash."
                      : ""));
}

}  // namespace starling::agent::cli
