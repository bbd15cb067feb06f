#include <array>
#include <utility>

#include <fmt/format.h>

#include "agent/cli/columns.h"
#include "agent/cli/command.h"
#include "agent/cli/sign_flags.h"

namespace starling::agent::cli {
namespace {

struct KeysFlags {
  RpcFlags rpc;
  SignFlags signing;
  FormatFlag format;
  std::string install, use, remove;
  bool list = false;
  FlagSet flags() {
    FlagSet set;
    set.text({"install", "key", "Add this key to the keyring of every member."}, install);
    set.text({"use", "key",
              "Make this the primary key, which members use to encrypt.\n"
              "It must already be installed on every member."},
             use);
    set.text({"remove", "key",
              "Remove this key from the keyring of every member. The\n"
              "primary key cannot be removed."},
             remove);
    set.boolean({"list", "", "List all keys and the number of members that have each."}, list);
    format.define(set);
    signing.define(set);
    rpc.define(set);
    return set;
  }
};

Help keys_help() {
  KeysFlags options;
  return help_text("keys [options] list | install KEY | use KEY | remove KEY",
                   "  Changes or lists the encryption keys of a running cluster. To rotate a key,\n"
                   "  install the new key, use it, then remove the old key. Keys are base64, as\n"
                   "  printed by keygen. As in Serf, each operation can also be given as a flag.\n"
                   "\n"
                   "  The exit status is 0 if every member responded without an error. After a\n"
                   "  failure, some members may have applied the change; it is safe to repeat the\n"
                   "  command.\n",
                   options.flags());
}

struct KeyChangeMessages {
  std::string_view before, after, failure;
};
constexpr KeyChangeMessages messages_for(KeyChange change) {
  switch (change) {
    case KeyChange::install:
      return {"Installing key on all members...", "Successfully installed key!",
              "Error installing key"};
    case KeyChange::use:
      return {"Changing primary key on all members...", "Successfully changed primary key!",
              "Error changing primary key"};
    case KeyChange::remove:
      return {"Removing key on all members...", "Successfully removed key!", "Error removing key"};
  }
  return {};
}

void print_failures(const RpcClient::KeysResponse& response, std::string_view failure,
                    std::ostream& out) {
  Columns columns;
  for (const auto& [member, message] : response.outcome.messages) {
    columns.add({{"failed:"}, {member}, {message}});
  }
  if (!response.outcome.messages.empty()) {
    columns.print(out, false);
    out << "\n";
  }
  out << "\n" << failure << ": " << response.error << "\n";
}

int print_keys_json(const RpcClient::KeysResponse& response, Console& console) {
  const KeyOutcome& outcome = response.outcome;
  nlohmann::ordered_json shown;
  if (!response.error.empty()) shown["error"] = response.error;
  if (outcome.keys) shown["keys"] = *outcome.keys;
  shown["members"] = outcome.num_nodes;
  shown["answers"] = outcome.num_resp;
  shown["failures"] = outcome.num_err;
  shown["messages"] = outcome.messages;
  const bool failed = !response.error.empty();
  print_json(failed ? console.errors() : console.out, shown);
  return failed ? 1 : 0;
}

int list(RpcClient& client, const KeysFlags& options, Console& console) {
  const bool json = options.format.json();
  if (!json) console.out << "==> Asking all members for installed keys...\n" << std::flush;
  const auto signer = options.signing.signer();
  auto response = client.list_keys(
      signer ? base64_encode(signer->sign({member::CommandKind::keys, "list-keys"})) : "");
  if (!response) response = RpcClient::KeysResponse{{}, response.error()};
  if (json) return print_keys_json(*response, console);
  if (!response->error.empty()) {
    print_failures(*response, "Failed to gather member keys", console.errors());
    return 1;
  }
  console.out << "==> Keys gathered, listing cluster keys...\n\n";
  Columns columns;
  if (!response->outcome.keys) response->outcome.keys.emplace();
  for (const auto& [key, count] : *response->outcome.keys) {
    columns.add({{key}, {fmt::format("[{}/{}]", count, response->outcome.num_nodes)}});
  }
  columns.print(console.out, false);
  console.out << "\n";
  return 0;
}

struct RequestedKeyChange {
  KeyChange change;
  const std::string& key;
};

int change(RpcClient& client, RequestedKeyChange requested, const KeysFlags& options,
           Console& console) {
  const KeyChangeMessages texts = messages_for(requested.change);
  const bool json = options.format.json();
  if (!json) console.out << "==> " << texts.before << "\n" << std::flush;
  auto response = client.change_keys(requested.change, requested.key);
  if (!response) response = RpcClient::KeysResponse{{}, response.error()};
  if (json) return print_keys_json(*response, console);
  if (!response->error.empty()) {
    print_failures(*response, texts.failure, console.errors());
    return 1;
  }
  console.out << "==> " << texts.after << "\n";
  return 0;
}

int run_keys(std::span<const std::string> arguments, Console& console) {
  KeysFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, keys_help(), console);
  if (!positional) return positional.error();
  if (!positional->empty() && !console.as_serf) {
    std::vector<std::string> words = *positional;
    const bool known = words[0] == "list" || key_change_from(words[0] + "-key");
    if (!known || flags.given(words[0]) || words.size() != (words[0] == "list" ? 1U : 2U))
      return refuse("Invalid operation.", keys_help(), console);
    words[0] = '-' + words[0];
    static_cast<void>(flags.parse(words));
  }
  const std::array<std::pair<KeyChange, std::string*>, 3> changes{
      {{KeyChange::install, &options.install},
       {KeyChange::use, &options.use},
       {KeyChange::remove, &options.remove}}};
  std::size_t requested = options.list ? 1 : 0;
  for (const auto& [kind, key] : changes) requested += key->empty() ? 0 : 1;
  if (requested > 1) {
    return console.fail("Only one of -install, -use, -remove, or -list allowed");
  }
  if (requested == 0) {
    return refuse(console.as_serf && !console.json
                      ? ""
                      : "One of -install, -use, -remove, or -list must be specified",
                  keys_help(), console);
  }
  if (const auto error = options.signing.load()) return console.fail(*error);
  const auto signer = options.signing.signer();
  for (const auto& [kind, key] : changes) {
    if (key->empty() || !signer) continue;
    const auto raw = base64_decode(*key);
    if (!raw) return console.fail(raw.error());
    *key = base64_encode(signer->sign({member::CommandKind::keys, to_text(kind), {}, *raw}));
  }
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  if (options.list) return list(*client, options, console);
  for (const auto& [kind, key] : changes) {
    if (!key->empty()) return change(*client, {kind, *key}, options, console);
  }
  return 1;
}

}  // namespace

Command keys_command() {
  return {"keys", "Manage the cluster's encryption keys", keys_help(), run_keys};
}

}  // namespace starling::agent::cli
