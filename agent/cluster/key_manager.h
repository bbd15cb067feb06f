// Manages the cluster's encryption keys at run time. Applies key queries to the local keyring, and
// sends key queries to all members on behalf of clients.
//
// See protocol/serf sections 11 and 16.3. Local changes run one at a time. So do client requests,
// because two concurrent ones could leave members with different keyrings. The keyring file is
// written after each change. The keyring held here contains only changes that the engine has
// confirmed.
//
// Owned by the agent; control thread only. At most changes_max incoming changes are queued; further
// ones are rejected. A client request waits in its queue without a timeout.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "agent/base/serial_queue.h"
#include "agent/cluster/engine_runner.h"
#include "agent/cluster/key_change.h"
#include "agent/cluster/query_manager.h"
#include "agent/log/log.h"
#include "agent/members/mirror.h"
#include "agent/members/requests.h"
#include "wire/keyring.h"

namespace starling::agent {

class KeyManager {
 public:
  static constexpr std::size_t changes_max = 64;
  struct Options {
    std::string own_name;
    Keyring keyring;                        // the engine's initial keyring
    std::string keyring_file;               // empty: do not persist the keyring
    std::size_t response_bytes_max = 1024;  // size limit of a query response
  };
  // Applies a change to the engine. `key` is the raw key. `done` receives Serf's error, or "".
  using Applied = std::function<void(const std::string& error)>;
  using Apply = std::function<void(KeyChange, const AesKey& key, Applied done)>;
  using Done = std::function<void(const KeyOutcome&, const std::string& error)>;

  // Registers handlers for the key queries with the QueryManager.
  KeyManager(QueryManager& query_manager, MembersMirror& members, Log& log, Apply apply,
             Options options);
  KeyManager(const KeyManager&) = delete;
  KeyManager& operator=(const KeyManager&) = delete;

  // Client operations: change or list the keys of every member.
  void change(KeyChange change, const std::string& base64_key, Done done);
  void list(Done done);

  const Keyring& keyring() const { return options_.keyring; }

 private:
  // A pending change to the local keyring.
  struct OwnChange {
    KeyChange change{};
    std::string query;  // the query payload
    QueryManager::Responder respond;
  };
  // A pending key query to the cluster.
  struct ClusterRequest {
    std::string name;
    std::string payload;
    bool lists = false;
    Done done;
  };

  void begin_change();
  void end_change(const std::string& error);
  void respond_with_keys(const QueryManager::Responder& respond) const;

  void ask(const ClusterRequest& cluster_request);
  void on_response(std::string_view from, std::string_view payload);
  void end_request(const std::string& error);

  QueryManager& query_manager_;
  MembersMirror& members_;
  Log& log_;
  Apply apply_;
  Options options_;
  SerialQueue<OwnChange> changes_{[this](OwnChange&) { begin_change(); }};
  SerialQueue<ClusterRequest> requests_{
      [this](const ClusterRequest& cluster_request) { ask(cluster_request); }};
  KeyOutcome outcome_;      // outcome of the current request
  QueryTicket ticket_ = 0;  // 0 if the current request has no open query
};

// Implements KeyManager::Apply by changing the engine's keyring.
void change_own_keys(EngineRunner& engine, KeyChange change, const AesKey& key,
                     KeyManager::Applied done);

}  // namespace starling::agent
