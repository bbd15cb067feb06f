// SyncTrigger: decides when a differing digest in a probe's ack starts a comparison of the tables,
// ahead of the periodic one.
//
// - In a small cluster the first difference triggers a comparison.
// - In a larger one, most differences are updates that gossip is still spreading. The difference
//   must last for log2(members) probe intervals, in which no ack matches and the local table does
//   not change.
// - A peer with `missing_rows_min` more rows is further ahead than gossip explains, and triggers a
//   comparison although the local table keeps changing.
// - A comparison that leaves the local table unchanged doubles the wait for the next one, so a
//   permanent difference costs a logarithmic number of comparisons.
// - After an initial burst, at most one comparison starts per push/pull interval.
//
// Each shard has its own trigger, and a share of the rate. Single-threaded.
#pragma once

#include <optional>

#include "core/base/time.h"
#include "core/digest/digest_table.h"

namespace starling {

class SyncTrigger {
 public:
  static constexpr std::uint32_t small_cluster_members_max = 32;
  static constexpr std::uint32_t missing_rows_min = 256;
  static constexpr std::uint32_t burst = 8;  // per node

  struct Options {
    Duration probe_interval{};
    Duration push_pull_interval{};  // zero disables the trigger
    std::uint32_t shards = 1;
  };
  explicit SyncTrigger(const Options& options) : options_(options) {}

  struct Roots {
    Root ours, theirs;
  };
  // Records the digest of one ack. Returns true if the caller should compare tables with its
  // sender.
  bool on_ack(Instant now, const Roots& roots);

 private:
  Options options_;
  Root ours_;                     // at the previous ack
  std::optional<Instant> since_;  // start of the wait; empty if the previous ack matched
  Duration backoff_{};
  Instant triggered_at_ = Instant::min();
  Instant paid_until_ = Instant::min();  // the rate limit's theoretical arrival time (GCRA)
};

}  // namespace starling
