// The map of keys and values that all members share, as this agent holds it.
//
// Small settings for a whole cluster: reads are local, writes reach everybody by gossip
// (order/kv_replica.h). Here the map gets its clock, its timer, its file and its clients' words.
//
// The file is written whole, some seconds after a change, on a thread of its own; and once an hour,
// so that its age says how long the map has been away. After a day members may have forgotten what
// was deleted, so an old file waits: it is merged when all who answer have empty maps, or nobody
// does, and otherwise not at all. Owned by the agent, control thread only.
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
  // How soon after a change the file is written, and how long an old one waits for others.
  static constexpr Duration save_interval = std::chrono::seconds(2);
  static constexpr Duration isolated_start_delay = std::chrono::seconds(10);

  using OnChange = std::function<void(const KvChange& change)>;
  // All outlive the host. `config` is read at the start.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Log& log;
    order::DirectSender& post;
    OnChange on_change;  // an entry is new or gone
    std::uint64_t seed = 0;
  };
  KvManager(Parts parts, std::optional<order::MapFile> file);
  ~KvManager() { stop(); }
  KvManager(const KvManager&) = delete;
  KvManager& operator=(const KvManager&) = delete;

  void set_members(std::size_t living);  // this one included
  void take(const order::ReplyTo& from, Bytes note);
  // The error is a sentence for the client.
  std::expected<KvAnswer, std::string> answer(const KvRequest& request);
  // What it holds and has done, for `starling info`.
  void add_numbers(Tags& numbers) const;

  // Writes what is not in the file yet. Idempotent.
  void stop();

 private:
  std::expected<KvAnswer, std::string> write(const KvRequest& request);
  void turn();
  void wait();  // until something is due
  void judge_old_file();
  void use_old_file();
  void save();

  const Parts parts_;
  const std::string own_name_;
  order::LwwMap map_;
  order::KvReplica sync_;
  EventLoop::TimerId turn_timer_ = 0;
  Instant turn_at_{};

  const bool has_file_;
  FileSaver saver_;
  EventLoop::TimerId save_timer_ = 0;
  Instant saved_at_;
  bool changed_ = false;                    // since it was saved
  std::optional<order::MapFile> old_file_;  // that waits
  const Instant started_;
};

}  // namespace starling::agent
