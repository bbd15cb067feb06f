#include "agent/config/journal_options.h"

#include <cerrno>

#include <unistd.h>

#include "io/journal/server_url.h"
#include "io/storage/text_file.h"
#include "node/member/base/go_text.h"

namespace starling::agent {

namespace {

std::optional<std::string> check_etcd_options(const Config& config,
                                              std::vector<std::string>& warnings) {
  if (config.journal.contains('@')) {
    return "-journal must not contain credentials; use -etcd-user and -etcd-password-file";
  }
  std::size_t plain = 0, position = 0;
  for (const std::string& url : etcd_urls(config)) {
    ++position;
    const auto server = order::parse_server_url(url);
    if (!server) {
      return "-journal must list etcd servers as etcd:https://HOST:PORT,...; entry " +
             std::to_string(position) + " is not such a URL";
    }
    plain += server->tls ? 0 : 1;
  }
  if (plain > 0 &&
      (plain < position || !config.etcd_ca_file.empty() || !config.etcd_cert_file.empty())) {
    return "-journal must not combine http:// with https://, -etcd-ca-file or -etcd-cert-file";
  }
  if (config.etcd_cert_file.empty() != config.etcd_key_file.empty()) {
    return "-etcd-cert-file and -etcd-key-file must be set together";
  }
  const int passwords = !config.etcd_password.empty() + !config.etcd_password_file.empty();
  if (passwords != (config.etcd_user.empty() ? 0 : 1)) {
    return "-etcd-user must be set together with either -etcd-password-file or etcd_password";
  }
  for (const std::string& path : {config.etcd_ca_file, config.etcd_cert_file, config.etcd_key_file,
                                  config.etcd_password_file}) {
    if (!path.empty() && access(path.c_str(), R_OK) != 0) {
      return "Cannot read a file for etcd: " + io::file_failure("open", path, errno).error();
    }
  }
  if (plain > 0 && passwords > 0) {
    warnings.push_back(
        "Warning: the etcd password is sent in clear text; use https:// in -journal");
  }
  return std::nullopt;
}

}  // namespace

std::vector<std::string> etcd_urls(const Config& config) {
  constexpr std::string_view scheme = "etcd:";
  if (!config.journal.starts_with(scheme)) return {};
  return split(std::string_view(config.journal).substr(scheme.size()), ',');
}

std::optional<std::string> check_journal_options(const Config& config,
                                                 std::vector<std::string>& warnings) {
  if (!config.sequencer.empty() && config.journal.empty()) {
    return "-sequencer requires -journal: a directory, or etcd:https://HOST:PORT";
  }
  if (!config.journal.empty() && config.sequencer.empty()) {
    warnings.push_back("Warning: -journal has no effect without -sequencer");
  }
  if (!etcd_urls(config).empty()) return check_etcd_options(config, warnings);
  if (config.journal.contains("://")) {
    return "-journal must be a directory, or etcd:https://HOST:PORT";
  }
  return std::nullopt;
}

}  // namespace starling::agent
