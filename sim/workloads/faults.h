// The fault plan of a run: when each fault and user operation begins and ends.
//
// The whole plan is generated from the seed before the run. The seed also disables some kinds of
// fault (swarm testing), because a run with every fault at once rarely gets far enough to expose
// subtle defects. Disabled kinds still consume their random numbers, so disabling one to simplify a
// failing run does not change the schedule of the others. Value types; single-threaded.
#pragma once

#include <bitset>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/time.h"
#include "sim/world/node_id.h"
#include "sim/world/random.h"

namespace starling::sim {

enum class FaultKind : std::uint8_t {
  loss,              // `amount`: probability per datagram
  duplicate,         // `amount`: probability per datagram
  reorder,           // `amount`: probability per datagram
  corrupt,           // `amount`: probability per datagram
  one_way,           // traffic from `node` to `other` is dropped
  partition,         // splits the nodes by `group_of_node`
  crash,             // the process of `node` dies; its kernel closes its streams
  power_loss,        // the machine of `node` loses power and sends nothing
  pause,             // the process of `node` is suspended, then resumed
  stall,             // messages to and from `node` wait while its timers run, as in Lifeguard
  slow_streams,      // `amount`: bytes per second per stream
  stream_loss,       // `amount`: probability per chunk
  leave,             // `node` leaves gracefully and restarts when the fault ends
  set_meta,          // `node` changes its metadata; no end
  user_event,        // `node` sends a user event; no end
  force_leave,       // `node` force-leaves `other`, even if that is alive; no end
  query,             // `node` sends a query; `amount` selects filters and options; no end
  move,              // the process of `node` dies and restarts at another address
  host,              // the hosted member that `amount` selects migrates to `node`; no end
  rotate_keys,       // rotates the encryption key on all nodes; no end
  name_conflict,     // `node` sends `other` a forged address for one of the two; no end
  invalid_message,   // `other` receives the invalid message that `amount` selects; no end
  slow_application,  // the application of `node` stops draining events
  zone_cut,          // groups 0 and 1 cannot reach each other, but both reach group 2
  latency_step,      // `amount`: seconds added to the round trip between different groups
  reject,            // a firewall rejects the traffic between groups 0 and 1
  udp_blocked,       // datagrams to group 1 are dropped, while TCP works
  mass_failure,      // group 1 crashes at once, or loses power if `amount` is at least 0.5
};
inline constexpr std::size_t fault_kinds = static_cast<std::size_t>(FaultKind::mass_failure) + 1;
using FaultMask = std::bitset<fault_kinds>;
std::string_view to_text(FaultKind kind);
// Returns true if faults of this kind have a `group_of_node`.
bool has_groups(FaultKind kind);
std::optional<FaultKind> fault_kind_from(std::string_view text);

struct Fault {
  FaultKind kind{};
  // Relative to the start of fault injection. A crash or power loss ends with a restart.
  Duration begin{};
  Duration end{};
  NodeId node{};
  NodeId other{};
  double amount = 0;
  std::vector<std::uint8_t> group_of_node;
};
// "crash n003 4.2s..9.1s"
std::string to_text(const Fault& fault);

struct FaultPlan {
  std::vector<Fault> faults;  // of the enabled kinds only

  // The beginning or end of one fault.
  struct Change {
    Duration at;
    std::uint32_t fault;  // index into `faults`
    bool begins;
  };
  // Returns all beginnings and ends, sorted by time.
  std::vector<Change> changes() const;
};

// Generates a plan. The seed selects the enabled kinds, unless `every_kind` enables all of them.
// The kinds in `without` are then removed.
FaultPlan sample_plan(Random random, std::size_t nodes, Duration length, FaultMask without,
                      bool every_kind = false);

}  // namespace starling::sim
