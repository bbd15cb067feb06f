// VoterSample: supplies the cell's engine with the members of other cells that vote on the cluster
// time (core/cluster_time/remote_voters.h).
//
// A member of the backbone takes them from its live rows and their successors. Zones take turns,
// and so do the cells of a zone, in an order of this member's own. Control thread only.
#pragma once

#include "node/fleet/topology.h"

namespace starling::fleet {

class VoterSample {
 public:
  // `topology` must outlive this object.
  explicit VoterSample(Topology& topology);

 private:
  std::string choose() const;  // returns encoded TimeVoters
  void update();

  Topology& topology_;
  std::optional<std::string> installed_;
  bool connected_ = false;  // at the last update()
  Instant next_scan_{};
  member::Timer update_;
  member::CallbackHandle backbone_, rows_, roles_;
};

}  // namespace starling::fleet
