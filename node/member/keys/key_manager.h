// Manages the cluster's encryption keys at run time. Applies key queries to the local keyring, and
// sends key queries to all members on behalf of clients.
//
// See protocol/serf sections 11 and 16.3. Local changes run one at a time. So do client requests,
// because two concurrent ones could leave members with different keyrings. Host::on_keyring() is
// called after each change. The keyring held here contains only changes that the engine has
// confirmed.
//
// A list-keys response contains a key only if a query has installed it, or if the response is
// encrypted with that key all the way. Other keys appear as fingerprints, which the requester
// replaces with the keys that it holds itself.
//
// Owned by Member; control thread only. At most changes_max changes are queued; further
// ones are rejected. A client request waits in its queue without a timeout.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "node/member/base/serial_queue.h"
#include "node/member/commands/context.h"
#include "node/member/keys/key_change.h"
#include "node/member/mirror/mirror.h"
#include "node/member/query/query_manager.h"
#include "wire/keyring.h"

namespace starling::member {

class KeyManager {
 public:
  static constexpr std::size_t changes_max = 64;
  // If at most this many members do not respond to a request, they receive it once more.
  static constexpr std::size_t retried_members_max = 8;
  struct Options {
    Keyring keyring;                                // the engine's initial keyring
    std::function<void(const Keyring&)> on_change;  // called before Host::on_keyring()
    std::size_t response_bytes_max = 1024;          // size limit of a query response
    bool key_queries = true;                        // see allow_queries()
    bool plaintext = false;  // the engine sends or accepts plaintext; key queries are then refused
  };
  // The texts of the errors are Serf's.
  using Applied = std::function<void(const Error& error)>;
  using Done = std::function<void(const KeyOutcome&, const Error& error)>;

  // Registers handlers for the key queries with the QueryManager.
  KeyManager(Context& context, QueryManager& query_manager, const MembersMirror& members,
             Options options);
  KeyManager(const KeyManager&) = delete;
  KeyManager& operator=(const KeyManager&) = delete;

  // A member forwards the request of another cell even if it would refuse it itself.
  enum class Origin : std::uint8_t { client, other_cell };
  // Client operations: change or list the keys of every member. `done` may be called during the
  // call.
  void change(KeyChange change, const std::string& base64_key, Done done,
              Origin origin = Origin::client);
  // `base64_proof` is the signed empty payload, or "".
  void list(Done done, const std::string& base64_proof = {}, Origin origin = Origin::client);
  // Changes only the local keyring. `done` may be called during the call.
  void change_local(KeyChange change, const AesKey& key, Applied done);
  // Replaces the local keyring in one step, without reporting or saving it. Fails if the old or
  // the new keyring is empty. `done` may be called during the call.
  void replace_local(const Keyring& keyring, Applied done);
  // Makes each change wait for `save`. Its error goes to the requester, but does not undo the
  // change.
  using Save = std::function<void(const Keyring&, Applied)>;
  void save_with(Save save) { save_ = std::move(save); }
  // If false, the member refuses all key queries, and change() fails without sending the key.
  void allow_queries(bool allowed) { options_.key_queries = allowed; }
  bool allows_queries() const { return refusal().empty(); }
  std::uint64_t queries_refused() const { return queries_refused_; }

  const Keyring& keyring() const { return options_.keyring; }

 private:
  // A pending change to the local keyring.
  struct OwnChange {
    KeyChange change{};
    std::string key;  // raw, of any length
    Applied done;
    bool from_query = false;
    std::shared_ptr<const Keyring> replacement = {};  // if set, `change` and `key` are unused
  };
  // A pending key query to the cluster.
  struct ClusterRequest {
    std::string name;
    std::string payload;
    bool lists = false;
    Done done;
  };

  void on_change_query(KeyChange change, const SeenQuery& query,
                       const QueryManager::Responder& respond);
  void add_change(OwnChange change);
  void begin_change();
  void end_change(const Error& error);
  void begin_replacement();
  void set_keyring(const Keyring& keyring);
  // Returns the reason for refusing key queries, or "".
  std::string_view refusal() const;
  // Logs a key query. Responds with the refusal and returns false if there is one.
  bool admit_query(std::string_view what, const SeenQuery& query,
                   const QueryManager::Responder& respond);
  void respond_with_keys(const SeenQuery& query, const QueryManager::Responder& respond);

  void ask(const ClusterRequest& cluster_request);
  // Sends the current request to the `missing` members, or to all members if that is empty.
  void send_query(std::vector<std::string> missing);
  void retry_missing(MembersMirror::Walk walk = {}, std::vector<std::string> missing = {});
  Error outcome_error() const;
  void on_response(std::string_view from, std::string_view payload);
  void end_request(const Error& error);

  Context& context_;
  QueryManager& query_manager_;
  const MembersMirror& members_;
  Options options_;
  Save save_;
  std::vector<AesKey> gossiped_;  // the keys of the keyring that a query has installed
  std::uint64_t queries_refused_ = 0;
  SerialQueue<OwnChange> changes_{[this](OwnChange&) { begin_change(); }};
  SerialQueue<ClusterRequest> requests_{
      [this](const ClusterRequest& cluster_request) { ask(cluster_request); }};
  KeyOutcome outcome_;                  // outcome of the current request
  QueryTicket ticket_ = 0;              // 0 if the current request has no open query
  std::set<std::uint64_t> responders_;  // name hashes of the members in `outcome_`
  std::set<std::string> retried_;       // the members that have received the current request again
};

}  // namespace starling::member
