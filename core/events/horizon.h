// The horizon: the time of the oldest head in a full log table. Earlier logs are forgotten, so no
// comparison can show that a member has missed them.
//
// That is harmless while heads spread long before the horizon passes them. Otherwise the member
// delivers a gap of events::Gap::any_sender. There are two signs:
//
// - The horizon is within 30 s of now, after a burst of senders.
// - A head arrives whose age is half of the horizon's. After an outage that began before the
//   horizon, the oldest remaining head is such news to one side. The other side may have missed
//   events too, and sees no sign. The gap is therefore a log without packets, which spreads like
//   any head. After its own downtime, a member has no such events, and tells no peer.
//
// Tables differ in size, so probes carry the horizon. The first sign also counts if all recent
// peers show it, and the second with the horizon of any of them.
#pragma once

#include <algorithm>
#include <array>
#include <optional>

#include "core/api/events.h"

namespace starling {

struct LogState;

// One for each shard.
class Horizon {
 public:
  Horizon() { peers_.fill(Instant::min()); }

  // Reports a head that this member lacked.
  void on_news(Instant now, Instant appended_at);
  // Reports the end of a time without heads of some peers, which began at `from`.
  void on_outage(Instant now, Instant from);
  // Reports that a cell has joined or returned while the table is full. If cell logs alone fill its
  // older half, no late head can show that cell an outage that began before the horizon. report()
  // therefore searches that half for a fleet log, and otherwise assumes such an outage.
  void on_cell_returned() { search_next_ = search_next_.value_or(0); }
  // Reports that the member resumes a run that ended at `stopped_at`, by the confirmed time. Has no
  // effect unless that is earlier than in the last call.
  void on_restart(Instant now, Instant stopped_at);
  // Reports a round of comparison. `peer` is the peer's horizon, or Instant::min() if it has none.
  void on_round(Instant now, Instant peer);
  // Returns the latest horizon of the recent peers. Shard 0 publishes it for all shards.
  Instant latest_of_peers() const { return std::ranges::max(peers_); }
  // Reports a loss that no log can account for any more.
  void on_loss(Instant now) { lost_at_ = now; }
  // Delivers the gap that is due. Call at the end of each poll. Returns when to call it again.
  Instant report(LogState& state, Instant now);

 private:
  // Returns false if the slice ends before the search does.
  bool continue_search(LogState& state, Instant now);

  std::optional<std::uint32_t> search_next_;  // the index of a log; see on_cell_returned()
  std::array<Instant, 6> peers_;              // the latest first
  Instant peers_earliest_ = Instant::min();
  Instant outage_from_ = Instant::max();  // as far back as the late news reaches
  Instant outage_seen_at_{};
  // Earlier heads had spread when the last run ended. If one is news, that run was in an outage.
  std::optional<Instant> spread_until_;
  Instant oldest_news_ = Instant::max();
  std::uint32_t outage_rounds_left_ = 0;
  Instant lost_at_ = Instant::min(), reported_at_ = Instant::min();
};

}  // namespace starling
