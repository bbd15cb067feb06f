// The agent's replica of the KV store.
//
// The protocol is in node/member/services/kv_service.h. This class adds client requests and file
// I/O: a separate thread rewrites the whole `kv_file`. Owned by the agent; control thread only.
#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <string>

#include "agent/base/event_loop.h"
#include "agent/base/file_saver.h"
#include "agent/base/log/log.h"
#include "agent/config/options.h"
#include "agent/host/requests.h"
#include "node/member/base/callback_list.h"
#include "node/member/services/kv_service.h"

namespace starling::agent {

class KvManager {
 public:
  static constexpr Duration save_interval = std::chrono::seconds(2);

  using OnChange = std::function<void(const KvChange& change)>;
  // All references must outlive the manager. `config` is read at construction.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Log& log;
    member::Member& member;
    OnChange on_change;    // called for each change, and with KvChange::live on becoming ready
    bool rejoins = false;  // the snapshot names other members
    std::uint64_t seed = 0;
  };
  KvManager(Parts parts, std::optional<kv::MapFile> file);
  ~KvManager() { stop(); }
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
  // Receives the same calls as Parts::on_change.
  CallbackList<const KvChange&>& changes() { return changes_; }

  const kv::KvReplica& replica() const { return service_.replica(); }
  std::uint64_t file_errors() const { return file_errors_; }
  // Adds statistics for `starling info`.
  void add_stats(Tags& numbers) const;

  // Saves pending changes. Idempotent.
  void stop();

 private:
  void on_file_discarded();
  void notify(const KvChange& change);
  void save();
  void check_save();

  const Parts parts_;
  const std::string path_;
  CallbackList<const KvChange&> changes_;
  KvService service_;

  FileSaver saver_;
  EventLoop::TimerId save_timer_ = 0;
  std::uint64_t file_errors_ = 0;
};

}  // namespace starling::agent
