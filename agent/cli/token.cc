#include <fmt/ranges.h>

#include "agent/cli/command.h"
#include "agent/config/join_token.h"

namespace starling::agent::cli {
namespace {

struct TokenFlags : RequestFlags {
  JoinTokenRequest request;
  FlagSet flags() {
    FlagSet set = RequestFlags::flags();
    set.list({"seed", "address",
              "Address or DNS name that new hosts contact. May be repeated.\n"
              "Default: this agent and up to four live peers."},
             request.seeds);
    return set;
  }
};

Help token_help() {
  TokenFlags options;
  return help_text(
      "token [options]",
      "  Prints a join token. Give it to a new agent in STARLING_JOIN_TOKEN or with\n"
      "  -join-token-file. The token contains the cluster's keys, so keep it secret. It\n"
      "  is valid until those keys are removed.\n",
      options.flags());
}

int run_token(std::span<const std::string> arguments, Console& console) {
  TokenFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, token_help(), console);
  if (!positional) return positional.error();
  const auto response = call_agent(options.rpc, console, "Error creating a token", options.request);
  if (!response) return 1;
  if (console.json) {
    print_json(console.out, {{"join_token", response->token}});
  } else {
    if (const auto token = decode_join_token(response->token))
      console.err << fmt::format("New hosts must reach one of: {}\n",
                                 fmt::join(token->seeds, ", "));
    console.out << response->token << "\n";
  }
  return 0;
}

}  // namespace

Command token_command() {
  return {"token", "Print the token with which hosts join the cluster", token_help(), run_token};
}

}  // namespace starling::agent::cli
