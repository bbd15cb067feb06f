// Serves the requests of clients from the agent's node::Store. Owned by the agent; control thread
// only.
#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <string>

#include "agent/base/metric_sink.h"
#include "agent/host/requests.h"
#include "node/member/base/callback_list.h"
#include "node/store.h"

namespace starling::agent {

class KvManager {
 public:
  // Called for each change, and with KvChange::live on becoming ready.
  using OnChange = std::function<void(const KvChange& change)>;
  // See node::Store.
  KvManager(node::Node& node, OnChange on_change, std::optional<kv::MapFile> file,
            std::uint64_t seed);
  KvManager(const KvManager&) = delete;
  KvManager& operator=(const KvManager&) = delete;

  // Executes a client request.
  std::expected<KvResponse, Error> handle(const KvRequest& request);
  // Expires keys. Fails if the replica is not ready, unless `stale` is set.
  std::expected<void, Error> prepare_read(bool stale);
  // Returns at most `count` entries with this prefix whose keys follow `after`, even if the replica
  // is not ready.
  std::vector<KvEntry> list(std::string_view prefix, std::string_view after,
                            std::size_t count) const;
  // Receives the same calls as `on_change`.
  CallbackList<const KvChange&>& changes() { return changes_; }

  const kv::KvReplica& replica() const { return store_.replica(); }
  std::uint64_t file_errors() const { return node_.kv_file.errors(); }
  void collect(MetricSink& sink) const;

 private:
  void notify(const KvChange& change);

  node::Node& node_;
  const OnChange on_change_;
  CallbackList<const KvChange&> changes_;
  node::Store store_;
};

}  // namespace starling::agent
