// Auto-rejoin: finds the cluster again after isolation or a partition.
//
// The initial join runs only at startup. Its targets may have been unreachable then, and all other
// members can fail or move later. So a member without live peers retries the -join and -retry-join
// addresses (resolving names again each time), the members in its snapshot, and failed members that
// were reaped. The delay between attempts grows to `pause_alone_max`; the member never gives up.
//
// A member with live peers can still be in a partition, so it occasionally tries one address that
// has no known live member. The delay between these partition checks grows to five minutes, or only
// to `pause_alone_max` if more former members are missing than peers are alive. That limit is
// raised to one second per live peer, so that a cluster of any size makes about one check per
// second at most.
//
// The member never dials its own address or that of a live member. As in Serf's reconnect, a
// successful attempt is a push/pull without a join intent. Owned by Member; control thread only.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "core/base/rng.h"
#include "node/member/commands/context.h"
#include "node/member/mirror/mirror.h"

namespace starling::member {

class AutoRejoin {
 public:
  struct Options {
    std::vector<std::string> configured;  // join targets, in the syntax of -join
    std::vector<Endpoint> earlier;        // the peers of the previous run
    std::uint16_t default_port = 0;
    // Returns true if this member listens on the endpoint. Live members are checked separately.
    std::function<bool(const Endpoint&)> is_own = [](const Endpoint&) { return false; };
    bool replay = false;  // deliver events from before the first join
    Duration pause_min = std::chrono::seconds(1);
    Duration pause_alone_max = std::chrono::seconds(30);
    // How long former members are retried while there are live peers. Serf's reconnect_timeout.
    Duration remembered_for = std::chrono::hours(24);
    std::uint64_t seed = 0;
  };

  // The background lookups that a Host should run at once: one more than an attempt needs, so that
  // one hung lookup does not block the others.
  static constexpr std::size_t concurrent_lookups = 4;

  // `found` is called when an isolated
  // member that has tried to rejoin has live peers again.
  AutoRejoin(Context& context, const MembersMirror& members, Options options,
             std::function<void()> found);
  AutoRejoin(const AutoRejoin&) = delete;
  AutoRejoin& operator=(const AutoRejoin&) = delete;

  // Call about once per second. `others` is the number of live members not hosted by this node.
  void tick(Instant now, std::size_t others);
  // Records the endpoint of a reaped member that had failed, as opposed to left.
  void remember(Instant now, const Endpoint& endpoint);
  // Stops all further attempts. Called when the member leaves.
  void stop() { stopped_ = true; }

  bool busy() const { return dials_ > 0 || !lookups_.empty(); }
  // Returns the maximum delay between attempts. `missing` counts former members that are not alive.
  Duration pause_max(std::size_t others, std::size_t missing) const;

 private:
  static constexpr std::size_t remembered_max = 1024;
  struct Remembered {
    Endpoint target;
    Instant until;
  };

  void load_snapshot_members(Instant now);
  void forget_found(Instant now);
  void begin(std::size_t others);
  void set_pause(Instant now, Duration pause);
  void resolve_and_dial(const std::string& target, std::size_t dials_max);
  void dial(const Endpoint& endpoint);
  std::vector<Endpoint> without_live_members(std::vector<Endpoint> endpoints) const;

  Context& context_;
  const MembersMirror& members_;
  const Options options_;
  std::function<void()> found_;
  Rng rng_;

  std::vector<std::string> configured_;  // shuffled, like the initial remembered_
  std::vector<Remembered> remembered_;   // former members that were not alive at the last attempt
  std::size_t next_configured_ = 0, next_remembered_ = 0;  // round-robin cursors
  bool try_remembered_ = false;  // partition checks alternate between the two lists

  bool began_ = false;
  bool alone_ = true;
  bool tried_alone_ = false;
  // Whether the member has had a peer in this run or, according to the snapshot, in the previous
  // one.
  bool had_peers_ = false;
  bool stopped_ = false;
  std::size_t dials_ = 0;          // dials in flight; the next attempt waits for them
  std::set<std::string> lookups_;  // names being resolved; the next attempt skips them
  Duration pause_{};
  Instant next_{};
};

}  // namespace starling::member
