// Liveness of the agent, and the status of its node as GET /readyz and systemd receive it.
//
// Owned by the agent; control thread only.
#pragma once

#include "node/node.h"

namespace starling::agent {

class Health {
 public:
  // The agent is unhealthy if the shards, queried every second, do not respond for this long.
  static constexpr Duration response_timeout = std::chrono::seconds(5);
  // A boot waits at most this long for the first join attempts.
  static constexpr Duration join_time_max = std::chrono::seconds(10);

  // `node` must outlive this object.
  Health(const node::Node& node, Instant now) : node_(node), created_(now), last_response_(now) {}

  void shards_responded(Instant now) { last_response_ = now; }
  // Returns why the agent is unhealthy, or an empty string if it is healthy.
  std::string_view liveness_error(Instant now) const {
    return now - last_response_ > response_timeout ? "a shard has not responded for 5 seconds" : "";
  }
  // Returns why the agent is not ready, or an empty string. An unhealthy agent is never ready.
  std::string readiness_error(Instant now) const {
    const std::string reason = node_.status().not_ready;
    return reason.empty() ? std::string(liveness_error(now)) : reason;
  }
  // Unlike readiness, this does not wait for peers, so that a boot ends while the seeds are down.
  bool has_started(Instant now) const {
    const node::Phase phase = node_.status().phase;
    return phase > node::Phase::starting && phase <= node::Phase::serving &&
           (!node_.is_starting() || now - created_ >= join_time_max);
  }

 private:
  const node::Node& node_;
  const Instant created_;
  Instant last_response_;
};

}  // namespace starling::agent
