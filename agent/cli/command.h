// The Command type and the parts that all subcommands share: the console, RPC flags and help.
//
// See docs/protocol/serf.md section 18. Each subcommand has its own file, with one function that
// returns its Command. Under the name `serf`, the program has Serf's flag syntax, defaults, JSON
// and output streams.
#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <ostream>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "agent/base/flags.h"
#include "agent/cli/rpc_client.h"
#include "node/member/mirror/tag_text.h"

namespace starling::agent::cli {

// The output streams of a command and its error format. parse_flags() sets `json`.
struct Console {
  std::ostream& out;
  std::ostream& err;
  bool colored = false;  // `out` is a terminal that supports color
  bool as_serf = false;  // the program's name is `serf`
  bool json = false;     // -format=json: an error is printed as {"error": "..."}

  std::ostream& errors() const { return as_serf ? out : err; }
  std::ostream& help() const { return as_serf ? err : out; }
  // Prints an error and returns exit status 1.
  int fail(std::string_view sentence) const;
};

// A configuration file key. It is documented by its equivalent `flag`, or by `help` if it has none.
struct KeyDescription {
  std::string_view key;
  std::string hint;
  std::string_view flag, help;
  bool unstable = false;
};

// The documentation of a command. Help text, shell completion and manual page are generated from
// it.
struct Help {
  std::string usage;  // "members [options]"
  std::string about;  // one or more paragraphs, each line indented by two spaces
  std::vector<FlagDescription> flags;
  std::string text;  // the complete help
  std::vector<KeyDescription> keys = {};

  friend std::ostream& operator<<(std::ostream& out, const Help& help) { return out << help.text; }
};

struct Command {
  std::string_view name;
  std::string_view synopsis;
  Help help;
  std::function<int(std::span<const std::string> arguments, Console& console)> run;
  bool forwarded = false;       // starling-lab implements the command and has its complete help
  std::string_view group = {};  // its heading in the list of commands
};

// The flags of every command that connects to an agent: -rpc-addr and -rpc-auth, which default to
// their environment variables.
struct RpcFlags {
  RpcFlags();
  void define(FlagSet& flags);
  std::string address;  // empty: the local agent
  std::string token;
};

// -format=text|json. With json, a command prints its result as one JSON object.
struct FormatFlag {
  void define(FlagSet& flags);
  bool json() const { return format == "json"; }
  // Returns an error message if the format is invalid, otherwise nullopt.
  std::optional<std::string> validate() const;
  std::string format = "text";
};

// The flags of a command that sends a request to the agent and has no flags of its own.
struct RequestFlags {
  FlagSet flags();
  RpcFlags rpc;
  FormatFlag format;
};

// Escapes the terminal control characters in a JSON text.
std::string printable_json(std::string_view json);
// Prints one line of JSON. Invalid UTF-8 is replaced. Terminal control characters are escaped,
// which does not change the decoded value.
void print_json(std::ostream& out, const nlohmann::ordered_json& value);

// Escapes untrusted section names, keys and values so that each prints on one line. See
// printable().
Stats printable_stats(const Stats& stats);

// Builds the help from the usage line, the description and the flags.
Help help_text(std::string_view usage, std::string_view text, const FlagSet& flags);

// Parses the flags and returns the positional arguments. On an error or -help, prints it and
// returns the exit status. Also validates -format, and refuses arguments if the usage line has
// none.
std::expected<std::vector<std::string>, int> parse_flags(FlagSet& flags,
                                                         std::span<const std::string> arguments,
                                                         const Help& help, Console& console);

// Connects to the agent. On failure, prints "Error connecting ..." and returns nullopt.
std::optional<RpcClient> connect(const RpcFlags& rpc, Console& console);

// Connects to the agent and executes one operation. On failure, prints `failure` with the cause and
// returns nullopt.
template <class Request>
std::optional<ResponseOf<Request>> call_agent(const RpcFlags& rpc, Console& console,
                                              const std::string& failure, const Request& request) {
  std::optional<RpcClient> client = connect(rpc, console);
  if (!client) return std::nullopt;
  auto response = client->call(request);
  if (response) return std::move(*response);
  console.fail(failure + ": " + response.error().text);
  return std::nullopt;
}

// Reports a usage error: prints `message` and the usage line, or only the message in JSON mode.
// Returns exit status 1.
int refuse(std::string_view message, const Help& help, Console& console);

Command agent_command();
Command bench_command();
Command cells_command();
Command check_command();
Command completion_command();
Command config_command();
Command decode_command();
Command event_command();
Command explain_command();
Command follow_command();
Command force_leave_command();
Command host_command();
Command hosted_command();
Command info_command();
Command inspect_command();
Command join_command();
Command keygen_command();
Command keys_command();
Command kv_command();
Command leave_command();
Command maintenance_command();
Command man_command();
Command members_command();
Command monitor_command();
Command query_command();
Command reachability_command();
Command render_command();
Command rtt_command();
Command services_command();
Command status_command();
Command tags_command();
Command token_command();
Command top_command();
Command topics_command();
Command trace_command();
Command unhost_command();
Command version_command();

// Returns whether the agent knows a member with this name, or the RPC error. With `cell_only`, it
// must be in the agent's cell.
std::expected<bool, std::string> is_known(RpcClient& client, const std::string& name,
                                          bool cell_only = false);

// Returns the agent's cell, or "" in a flat cluster or if the request fails.
std::string own_cell(RpcClient& client);

// Returns all subcommands, sorted by name.
std::vector<Command> all_commands();

// Runs the program and returns its exit status. `arguments` excludes the program name.
int run(std::span<const std::string> arguments, Console& console);

// Parses the KEY=REGEXP values of -tag. A repeated key is an error, unless the program is `serf`.
std::expected<Tags, std::string> parse_tag_filters(const std::vector<std::string>& pairs,
                                                   const Console& console);
// Returns an expression that finds a match only if `expression` matches the whole text. Fails if
// `expression` is invalid, because anchors would make a pattern such as "*" match everything.
std::expected<std::string, std::string> anchored_expression(const std::string& expression);

}  // namespace starling::agent::cli
