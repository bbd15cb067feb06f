// MemberCheckpoint: finds out whether the handlers have missed a departure across a restart.
//
// A restarted agent reports each live member as joined, but no peer repeats the departures. The
// checkpoints therefore have a checksum of the live members that the handlers know. A departure
// that the handlers may not have yet is noted at once, for a crash. The checksum cannot tell a join
// from a departure, so a join during the downtime counts too. So does each delayed handler that was
// still waiting. Control thread only.
#pragma once

#include <optional>
#include <string_view>
#include <unordered_set>

#include "node/state/checkpoints.h"

namespace starling::agent {

class MemberCheckpoint {
 public:
  // Create it before the first poll of the member. `snapshot` must outlive it.
  MemberCheckpoint(const node::Checkpoints& checkpoints, node::Snapshot& snapshot);

  // Call when a peer has become live, or has ceased to be.
  void on_member(std::string_view name, bool live);
  // Call for each event of a subscribed member, of which the handlers may not know.
  void on_remote_member(std::string_view name, bool live);
  // Call once the member list is loaded. Returns the least number of events that the handlers may
  // have missed, and 0 at each later call.
  std::uint64_t take_gap();
  // Adds the state to a checkpoint. Call only if the handlers' queues have all changes so far,
  // apart from `delayed` ones that the next run would not repeat.
  void save(node::Cursors& changes, std::size_t delayed);

 private:
  struct Handled {
    std::uint64_t version, checksum;
    friend bool operator==(const Handled&, const Handled&) = default;
  };
  void count(std::uint64_t hash, bool live);

  node::Snapshot& snapshot_;
  // The version rises at the first departure after each save().
  Handled current_{};
  std::uint64_t saved_version_ = 0;
  std::optional<Handled> earlier_;            // until take_gap()
  std::uint64_t earlier_delayed_ = 0;         // likewise
  std::unordered_set<std::uint64_t> remote_;  // the name hashes of the live subscribed members
};

}  // namespace starling::agent
