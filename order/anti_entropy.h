// Anti-entropy for total order (Demers et al. 1987): detects that a topic's last events are
// missing.
//
// A missing event is normally revealed by its successor, but there may be none for a long time. So
// about every ten seconds a member compares heads with a random peer; a sequencer also reports its
// journal's heads. Events that gossip has not delivered a few seconds later are fetched from the
// sequencer. Wall clocks are not involved.
//
// Each request names a few dozen topics, in rotation. The response covers those topics and, as
// space allows, the other topics with the newest events.
//
// Used by the hold-back queue's thread. The application polls it only while a sequencer is known,
// so other clusters pay nothing. Tracks at most 256 heads.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "core/base/rng.h"
#include "core/base/time.h"
#include "order/direct_sender.h"
#include "order/messages.h"

namespace starling::order {

// The target rate of fetch requests at a sequencer, per second, when all members fetch at once.
// Members add random delays to stay near it.
inline constexpr double rechecks_per_second = 2'000;

class AntiEntropy {
 public:
  static constexpr Duration interval = std::chrono::seconds(10);  // on average
  using Positions = std::vector<std::pair<std::string, Hlc>>;
  using Has = std::function<bool(std::string_view topic, Hlc hlc)>;

  AntiEntropy(DirectSender& post, std::uint64_t seed) : post_(&post), rng_(seed) {}

  // Sends a heads request if one is due, with the local heads from `heads` (HoldbackQueue::heads).
  // Returns the heads that peers reported and that gossip should have delivered by now. Pass them
  // to HoldbackQueue::hint_head.
  Positions poll(Instant now, const std::function<Positions()>& heads);
  // Accepts one response per request. `spread_time` is the time gossip needs to reach all members;
  // `has` is HoldbackQueue::has. Delays grow with the cluster size to spread out the fetches.
  void take(Instant now, const Heads& answer, Duration spread_time, std::size_t members,
            const Has& has);
  // Instant::max() until first polled.
  Instant next_due() const { return std::min(next_round_, next_head_); }

 private:
  struct Awaited {
    Hlc last{};
    Instant due{};
  };
  void send_request(const Positions& heads);
  Positions overdue(Instant now);

  DirectSender* post_;
  Rng rng_;
  std::map<std::string, Awaited> awaited_;  // by topic
  std::size_t next_topic_ = 0;              // index into the heads
  bool asked_ = false;
  Instant next_round_ = Instant::max(), next_head_ = Instant::max();
};

}  // namespace starling::order
