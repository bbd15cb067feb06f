// Liveness and readiness of the agent, as reported by GET /healthz, GET /readyz and to systemd.
//
// Only readiness depends on other members, and only until the join is confirmed. Otherwise a
// partition would restart every agent or take it out of service. Owned by the agent; control thread
// only.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "agent/status/view_status.h"
#include "core/base/time.h"
#include "node/member/join/join_monitor.h"

namespace starling::agent {

// The strongest reason that the agent has to expect an existing cluster.
enum class PeerSource : std::uint8_t { none, mdns, targets, snapshot };

class Health {
 public:
  // The agent is unhealthy if the shards, queried every second, do not respond for this long.
  static constexpr Duration response_timeout = std::chrono::seconds(5);
  // Startup waits at most this long for the first join attempts, and readiness for an mDNS peer.
  static constexpr Duration join_time_max = std::chrono::seconds(10);

  explicit Health(Instant now) : last_response_(now) {}

  void shards_responded(Instant now) { last_response_ = now; }
  void started(Instant now) { started_ = now; }
  void joins_tried() { joins_tried_ = true; }  // successfully or not
  void expect_peers(PeerSource source) { source_ = source; }
  // `refusal` is JoinMonitor::refusal().
  void set_join(Instant now, member::JoinState state, std::string_view refusal);
  // Adds the state of the members of other cells to table().
  void set_remote_view(ViewSource view) { remote_view_ = std::move(view); }
  // What readiness depends on besides the join.
  struct Progress {
    bool kv_ready = true;
    bool kv_loading = false;     // see KvReplica::loading()
    bool expects_fleet = false;  // the agent knows of another cell
    bool joined_fleet = false;   // it has reached one; must not become false again
  };
  void set_progress(std::function<Progress()> progress) { progress_ = std::move(progress); }
  void leaving() { leaving_ = true; }
  // Records that a limit keeps members out of the table, which makes the agent unready with
  // `error` as the reason. An empty string clears the condition.
  void set_limit_error(std::string error) { limit_error_ = std::move(error); }

  // Returns why the agent is unhealthy, or an empty string if it is healthy.
  std::string_view liveness_error(Instant now) const;
  // Returns why the agent is not ready, or an empty string. An unhealthy agent is never ready.
  std::string_view readiness_error(Instant now) const;
  // Like readiness_error(), but does not wait for peers, so that a boot ends while seeds are down.
  std::string_view startup_error(Instant now) const;
  // Returns whether the member list is complete. `stale` covers only other cells.
  ViewStatus table(Instant now) const;

 private:
  bool is_first_member(Instant now) const;
  bool is_loading_kv(Instant now) const;

  std::function<Progress()> progress_ = [] { return Progress{}; };
  PeerSource source_ = PeerSource::none;
  member::JoinState join_ = member::JoinState::alone;
  bool was_first_member_ = false;
  ViewSource remote_view_ = complete_view;
  std::string refusal_;
  Instant last_response_;
  std::optional<Instant> started_;
  std::string limit_error_;
  bool joins_tried_ = false, leaving_ = false;
};

}  // namespace starling::agent
