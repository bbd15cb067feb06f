// The agent's replica of the KV store.
//
// The store holds small cluster-wide settings. Reads are local, and writes spread by gossip
// (order/kv_replica.h). This class adds the clock, timers, persistence and client requests.
//
// A separate thread rewrites the whole `kv_file` a few seconds after a change. It also does so once
// an hour, so that the file's age shows how long the replica was offline. A file older than a day
// is stale: peers have dropped their tombstones by then, so it could resurrect deleted keys. A
// stale file is merged only if all responding peers have empty stores, or if no peer responds.
// Owned by the agent; control thread only.
#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <string>

#include "agent/base/file_saver.h"
#include "agent/config/options.h"
#include "agent/log/log.h"
#include "agent/loop/event_loop.h"
#include "agent/members/requests.h"
#include "order/kv_file_format.h"
#include "order/kv_replica.h"

namespace starling::agent {

class KvManager {
 public:
  // `save_interval` is the delay before a change is saved. `isolated_start_delay` is how long the
  // manager waits for responses from peers before it merges a stale file.
  static constexpr Duration save_interval = std::chrono::seconds(2);
  static constexpr Duration isolated_start_delay = std::chrono::seconds(10);

  using OnChange = std::function<void(const KvChange& change)>;
  // All references must outlive the manager. `config` is read at construction.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Log& log;
    order::DirectSender& post;
    OnChange on_change;  // called when a key is set or deleted
    std::uint64_t seed = 0;
  };
  KvManager(Parts parts, std::optional<order::MapFile> file);
  ~KvManager() { stop(); }
  KvManager(const KvManager&) = delete;
  KvManager& operator=(const KvManager&) = delete;

  void set_members(std::size_t living);  // the number of live members, including the local one
  void take(const order::ReplyTo& from, Bytes message);
  // Executes a client request. The error is meant for the client.
  std::expected<KvResponse, std::string> handle(const KvRequest& request);
  // Adds statistics for `starling info`.
  void add_stats(Tags& numbers) const;

  // Saves pending changes. Idempotent.
  void stop();

 private:
  std::expected<KvResponse, std::string> write(const KvRequest& request);
  void tick();
  void wait();  // arms the timer for the next deadline
  void decide_on_old_file();
  void use_old_file();
  void save();

  const Parts parts_;
  const std::string own_name_;
  order::LwwMap map_;
  order::KvReplica sync_;
  EventLoop::TimerId tick_timer_ = 0;
  Instant tick_at_{};

  const bool has_file_;
  FileSaver saver_;
  EventLoop::TimerId save_timer_ = 0;
  Instant saved_at_;
  bool changed_ = false;                    // since the last save
  std::optional<order::MapFile> old_file_;  // a stale file, not yet merged
  const Instant started_;
};

}  // namespace starling::agent
