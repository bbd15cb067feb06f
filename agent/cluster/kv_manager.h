// The agent's replica of the KV store.
//
// The protocol is in kv/kv_replica.h. This class adds the clock, timers, client requests and file
// I/O: a separate thread rewrites the whole `kv_file`. Owned by the agent; control thread only.
#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <string>

#include "agent/base/callback_list.h"
#include "agent/base/file_saver.h"
#include "agent/config/options.h"
#include "agent/log/log.h"
#include "agent/loop/event_loop.h"
#include "agent/members/requests.h"
#include "core/api/events.h"
#include "kv/kv_replica.h"

namespace starling::agent {

class KvManager final : private kv::KvReplica::Delegate {
 public:
  static constexpr Duration save_interval = std::chrono::seconds(2);

  using OnChange = std::function<void(const KvChange& change)>;
  // All references must outlive the manager. `config` is read at construction.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Log& log;
    DirectSender& post;
    // Passes an event to the engine, and later calls `done` with the outcome.
    std::function<void(const commands::UserEvent& event, std::function<void(bool ok)> done)>
        broadcast;
    OnChange on_change;    // called for each change, and with KvChange::live on becoming ready
    bool rejoins = false;  // the snapshot names other members
    std::uint64_t seed = 0;
  };
  KvManager(Parts parts, std::optional<kv::MapFile> file);
  ~KvManager() override { stop(); }
  KvManager(const KvManager&) = delete;
  KvManager& operator=(const KvManager&) = delete;

  void set_members(std::size_t living);  // the number of live members, including the local one
  void on_joined();                      // a join has succeeded
  void take(const ReplyTo& from, Bytes message);
  void take(const events::User& event);  // an event with the stamp StampKind::kv
  // Executes a client request.
  std::expected<KvResponse, kv::Error> handle(const KvRequest& request);
  // Expires keys. Fails if the replica is not ready, unless `stale` is set.
  std::expected<void, kv::Error> prepare_read(bool stale);
  // Returns at most `count` entries with this prefix whose keys follow `after`, even if the replica
  // is not ready.
  std::vector<KvEntry> list(std::string_view prefix, std::string_view after,
                            std::size_t count) const;
  // Receives the same calls as Parts::on_change.
  CallbackList<const KvChange&>& changes() { return changes_; }

  const kv::KvReplica& replica() const { return replica_; }
  std::uint64_t file_errors() const { return file_errors_; }
  // Adds statistics for `starling info`.
  void add_stats(Tags& numbers) const;

  // Saves pending changes. Idempotent.
  void stop();

 private:
  void broadcast(const commands::UserEvent& event) override;
  void on_change(const kv::MapEntry& entry) override;
  void on_ready() override;
  void on_file_discarded() override;
  void notify(const KvChange& change);
  void after_input();  // logs refused entries and arms the timer for the next deadline
  void save();
  void check_save();

  const Parts parts_;
  const std::string path_;
  CallbackList<const KvChange&> changes_;
  kv::KvReplica replica_;
  std::uint64_t refused_logged_ = 0;
  EventLoop::TimerId tick_timer_ = 0;
  Instant tick_at_{};

  FileSaver saver_;
  EventLoop::TimerId save_timer_ = 0;
  std::uint64_t file_errors_ = 0;
};

}  // namespace starling::agent
