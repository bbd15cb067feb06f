// The values that the failure detector (core/detector) reports to the application.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>

#include "core/base/time.h"

namespace starling {

// The number of starling peers that send heartbeats to a member with a detection time.
inline constexpr std::uint32_t observers_per_member = 3;

// The result of a quorum probe.
enum class QuorumResult : std::uint8_t {
  alive,         // the target acked: directly, through a voter, or over TCP
  gone,          // the target did not ack, and the observer has the evidence for a verdict
  no_majority,   // the target did not ack, and the voters that replied are not a majority
  inconclusive,  // the target did not ack, and too few replies arrived in time for a result
  deferred,      // the probe did not run to its end: the node was overloaded or at its rate limit
};

constexpr std::string_view to_text(QuorumResult result) {
  switch (result) {
    case QuorumResult::alive:
      return "alive";
    case QuorumResult::gone:
      return "gone";
    case QuorumResult::no_majority:
      return "no-majority";
    case QuorumResult::inconclusive:
      return "inconclusive";
    case QuorumResult::deferred:
      return "deferred";
  }
  return "";
}

// The state of the network path from an observer to a live member. In every state except `healthy`
// the member is degraded: it stays alive, and its failure may be detected later than it requested.
enum class PathState : std::uint8_t {
  healthy,
  lossy,        // many recent heartbeats needed a retry
  slow,         // a long round trip or a recent pause has raised the detection time
  indirect,     // the member acks only pings that another member relays
  tcp_only,     // the member acks only pings over TCP
  unreachable,  // the member acks no ping, and the observer does not reach a majority
};

constexpr std::string_view to_text(PathState state) {
  switch (state) {
    case PathState::healthy:
      return "healthy";
    case PathState::lossy:
      return "lossy";
    case PathState::slow:
      return "slow";
    case PathState::indirect:
      return "indirect";
    case PathState::tcp_only:
      return "tcp-only";
    case PathState::unreachable:
      return "unreachable";
  }
  return "";
}

// An observer repeats TraceKind::path_degraded at this interval while the path stays degraded.
// Traces can be dropped, so an application should forget a path after three intervals without one.
inline constexpr Duration path_report_interval = std::chrono::seconds(10);

}  // namespace starling
