#include "agent/host/journal_factory.h"

#include <set>

#include "agent/config/journal_options.h"
#include "io/journal/etcd_store.h"
#include "io/journal/file_store.h"
#include "io/journal/journal_thread.h"
#include "io/storage/text_file.h"
#include "node/member/base/go_text.h"
#include "node/order/directory.h"

namespace starling::agent {

namespace {

// Slashes separate the components of a key, so they become dots.
std::string escape_key_component(std::string_view text) {
  std::string escaped;
  for (const char letter : text) {
    if (letter == '.' || letter == '%') {
      escaped += letter == '.' ? "%2E" : "%25";
    } else {
      escaped += letter == '/' ? '.' : letter;
    }
  }
  return escaped;
}

order::EtcdClient::Options etcd_client_options(const Config& config) {
  order::EtcdClient::Options options{
      .tls = {.authorities = config.etcd_ca_file,
              .certificate = config.etcd_cert_file,
              .key = config.etcd_key_file},
      .user = config.etcd_user,
      .password = [password = config.etcd_password,
                   path = config.etcd_password_file]() -> std::expected<std::string, std::string> {
        if (path.empty()) return password;
        const auto text = io::read_text_file(path);
        if (!text) return std::unexpected("cannot read the etcd password: " + text.error());
        return text->substr(0, text->find_first_of("\r\n"));
      }};
  for (const std::string& url : etcd_urls(config)) {
    options.servers.push_back(order::parse_server_url(url).value());
  }
  return options;
}

std::unique_ptr<order::Store> make_journal_store(const Config& config, const Keyring& keyring,
                                                 Log& log) {
  if (etcd_urls(config).empty()) {
    return std::make_unique<order::FileStore>(order::FileStore::Options{
        .directory = config.journal,
        .writer = config.node_name,
        .topics = order::list_text(order::parse_topic_list(config.sequencer))});
  }
  if (keyring.empty()) {
    log.warn(
        "agent: The etcd journal is unprotected: without a gossip key, any etcd client with access "
        "can read and forge its events; set -encrypt or -keyring-file");
  }
  return std::make_unique<order::EtcdStore>(
      order::EtcdStore::Options{.etcd = etcd_client_options(config),
                                .prefix = config.etcd_prefix,
                                .cluster = journal_cluster_key(config),
                                .group = journal_group_key(config),
                                .writer = config.node_name,
                                .compaction = config.etcd_compaction},
      keyring);
}

}  // namespace

std::string journal_cluster_key(const Config& config) {
  if (!config.journal_cluster_id.empty()) return escape_key_component(config.journal_cluster_id);
  return config.label.empty() ? "default" : escape_key_component(config.label);
}

std::string journal_group_key(const Config& config) {
  const std::vector<std::string> topics = split(config.sequencer, ',');
  std::string group;
  for (const std::string& topic : std::set(topics.begin(), topics.end())) {
    group += (group.empty() ? "" : ",") + escape_key_component(topic);
  }
  return group;
}

std::unique_ptr<order::Journal> make_journal(const Config& config, const Keyring& keyring,
                                             EventLoop& loop, Log& log,
                                             std::function<void()> after_callback) {
  if (config.sequencer.empty()) return nullptr;
  return std::make_unique<order::JournalThread>(
      make_journal_store(config, keyring, log),
      order::JournalThread::Application{
          .post = [&loop](std::function<void()> callback) { loop.post(std::move(callback)); },
          .after_callback = std::move(after_callback),
          .warn = [&log](std::string_view text) { log.warn("agent: {}", text); }});
}

}  // namespace starling::agent
