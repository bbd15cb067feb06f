#include "agent/config/setup.h"

#include <cstdlib>
#include <filesystem>

#include <unistd.h>

#include "agent/base/listen_socket.h"
#include "agent/base/shell.h"
#include "agent/config/join_token.h"
#include "io/errno_text.h"
#include "io/storage/state_files.h"
#include "io/storage/text_file.h"
#include "node/member/base/go_text.h"
#include "node/member/keys/key_change.h"

namespace starling::agent {
namespace {

std::string environment_value(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

// An agent for development must not join the cluster of the user's shell.
bool has_token_variable(const Config& given) {
  return !given.dev && std::getenv(join_token_variable) != nullptr;
}

std::string rpc_socket_in(const std::string& data_directory) {
  std::error_code ignored;
  return std::filesystem::absolute(data_directory, ignored) / "rpc";
}

// The first host has no token to save, so this empty file preserves its defaults.
std::string founder_mark_path(const std::string& data_directory) {
  return data_directory + "/bootstrap";
}

std::string saved_token_path(const std::string& data_directory) {
  return data_directory + "/join-token";
}

std::expected<std::string, std::string> find_token(const Config& given,
                                                   const std::string& data_directory) {
  if (!given.join_token.empty()) {
    if (given.join_token_file.empty()) return given.join_token;
    return std::unexpected("set only one of join_token and join_token_file");
  }
  if (looks_like_join_token(given.join_token_file))
    return std::unexpected("join_token_file takes a path; use join_token for the token itself");
  const std::string saved = saved_token_path(data_directory);
  const bool has_saved = !data_directory.empty() && io::file_exists(saved);
  if (!given.join_token_file.empty() && (!has_saved || io::file_exists(given.join_token_file))) {
    const auto text = io::read_text_file(given.join_token_file);
    if (text && !text->empty()) return text;
    return std::unexpected("join_token_file: " + (text ? "the file is empty" : text.error()));
  }
  if (const std::string text = environment_value(join_token_variable);
      !text.empty() && has_token_variable(given))
    return text;
  if (has_saved) return io::read_text_file(saved);
  // A failed command substitution must not start an unencrypted cluster.
  if (!has_token_variable(given) || given.bootstrap) return "";
  return std::unexpected(std::string(join_token_variable) +
                         " is empty; set it to the output of 'starling token'");
}

bool is_saved_token(const Config& config) {
  return decode_join_token(io::read_text_file(saved_token_path(config.data_dir)).value_or("")) ==
         decode_join_token(config.join_token);
}

}  // namespace

std::string default_data_directory() {
  const std::string state = environment_value("XDG_STATE_HOME"), home = environment_value("HOME");
  if (!state.empty()) return state + "/starling";
  return geteuid() == 0 || home.empty() ? "/var/lib/starling" : home + "/.local/state/starling";
}

std::string private_rpc_socket() {
  return rpc_socket_in(default_data_directory());
}

bool has_unusual_rpc_socket(const Config& config) {
  return !config.data_dir.empty() && config.rpc_addr == rpc_socket_in(config.data_dir) &&
         config.rpc_addr != private_rpc_socket();
}

std::string setup_warning(const Config& config) {
  if (config.bootstrap || !config.join_token.empty()) {
    if (has_unusual_rpc_socket(config))
      return "Commands reach this agent with -rpc-addr or SERF_RPC_ADDR=" + config.rpc_addr;
    if (!unix_path_of(config.rpc_addr).empty() || !config.rpc_auth.empty() ||
        !config.rpc_auth_file.empty())
      return "";
    return "Warning: every local user can read the keys through RPC; set -rpc-addr to a UNIX "
           "socket";
  }
  const std::string directory = default_data_directory();
  if (config.dev || !config.data_dir.empty() || !config.keyring_file.empty() ||
      !config.encrypt_key.empty() || !io::file_exists(directory + "/keyring.json"))
    return "";
  return "Warning: starting without encryption; to return to this host's cluster, add -data-dir " +
         directory;
}

std::expected<Config, std::string> setup_defaults(const Config& given) {
  Config defaults;
  const bool requested = given.bootstrap || !given.join_token.empty() ||
                         !given.join_token_file.empty() || has_token_variable(given);
  defaults.data_dir =
      requested && given.data_dir.empty() ? default_data_directory() : given.data_dir;
  const auto text = find_token(given, defaults.data_dir);
  if (!text) return std::unexpected(text.error());
  defaults.bootstrap = given.bootstrap || (!defaults.data_dir.empty() &&
                                           io::file_exists(founder_mark_path(defaults.data_dir)));
  if (given.dev) defaults.bind = "127.0.0.1:7946";
  if (given.dev || defaults.bootstrap || !text->empty()) {
    defaults.http_addr = "127.0.0.1:7380";
    defaults.dns_addr = "127.0.0.1:8600";
  }
  if (defaults.bootstrap || !text->empty()) {
    defaults.rejoin_after_leave = true;
    defaults.rpc_addr = rpc_socket_in(defaults.data_dir);
  }
  if (requested && !given.encrypt_key.empty())
    return std::unexpected("-encrypt cannot be combined with -bootstrap or a join token");
  if (text->empty()) return defaults;
  const auto token = decode_join_token(*text);
  if (!token) return std::unexpected(token.error());
  defaults.join_token = *text;
  defaults.retry_join = token->seeds;
  defaults.label = token->label;
  defaults.profile = token->profile;
  defaults.cell = token->cell;
  return defaults;
}

std::expected<Keyring, std::string> setup_keys(const Config& config, const Keyring& saved) {
  if (!saved.empty()) return saved;
  std::vector<std::string> texts;
  if (const auto token = decode_join_token(config.join_token)) {
    texts = token->keys;
  } else if (config.bootstrap) {
    if (io::file_exists(config.data_dir + "/snapshot"))
      return std::unexpected(
          config.data_dir +
          " is from a cluster whose key is missing; use a join token, or empty the directory");
    std::array<char, 32> key{};
    if (getentropy(key.data(), key.size()) != 0)
      return std::unexpected("getentropy failed: " + io::errno_text(errno));
    texts = {base64_encode({key.data(), key.size()})};
  }
  Keyring keys;
  for (const std::string& text : texts) {
    if (!keys.add(*decode_key(text))) return std::unexpected("Invalid join token: too many keys");
  }
  return keys;
}

std::expected<std::string, std::string> save_setup(const Config& config,
                                                   const std::string& keyring_path,
                                                   const Keyring& keys) {
  if (!config.bootstrap && config.join_token.empty()) return "";
  const auto token = decode_join_token(config.join_token);
  if (const std::string mark = founder_mark_path(config.data_dir);
      config.bootstrap && !io::file_exists(mark)) {
    if (const auto marked = io::write_text_file(mark, ""); !marked)
      return std::unexpected(marked.error());
  }
  if (!io::file_exists(keyring_path)) {
    const auto written = io::write_text_file(keyring_path, node::keyring_text(keys));
    if (!written) return std::unexpected(written.error());
    if (!token) return "Created an encrypted cluster. Run 'starling token' to add hosts.";
  }
  if (!token || is_saved_token(config)) return "";
  if (std::ranges::none_of(token->keys,
                           [&](const auto& key) { return keys.contains(*decode_key(key)); }))
    return "Warning: ignoring the keys of the join token, which may be revoked; to use them, "
           "remove " +
           keyring_path;
  const auto written = io::write_text_file(saved_token_path(config.data_dir), config.join_token);
  if (!written) return std::unexpected(written.error());
  return "";
}

}  // namespace starling::agent
