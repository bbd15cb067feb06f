// Anti-entropy in total order: how a member finds that it lacks the last events of a topic.
//
// An event names the one before it, so the next event shows what is missing. But the next may come
// tomorrow, and gossip may have died with its sender, cut off from everybody. So about every ten
// seconds a member asks a random other one where it has come further; one that is a sequencer
// answers for its journal, too. What gossip has not brought some seconds later is fetched from the
// sequencer as usual. Those who have it double with each round. No wall clock has a say.
//
// A question names some dozen topics, the next question the next ones. Of the others, and of those
// that the member does not know, the answer has the few with the newest events.
//
// Owned by whoever owns the inbox, used by its thread. The owner gives it turns only while it knows
// of a sequencer: other clusters pay nothing. At most 256 heads wait. Nothing fails.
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

// Questions that a sequencer gets from all members together, when all have the same doubt.
inline constexpr double doubts_a_second = 2'000;

class AntiEntropy {
 public:
  static constexpr Duration interval = std::chrono::seconds(10);  // on average
  using Positions = std::vector<std::pair<std::string, Hlc>>;
  using Has = std::function<bool(std::string_view topic, Hlc mark)>;

  AntiEntropy(DirectSender& post, std::uint64_t seed) : post_(&post), rng_(seed) {}

  // Calls `heads` for how far this member has come (Inbox::heads) when it is time to ask. Returns
  // the heads of others that gossip should have brought by now, for Inbox::heard_of.
  Positions turn(Instant now, const std::function<Positions()>& heads);
  // One answer to each question counts. `spread_time`: how long gossip takes to reach everybody.
  // `has`: Inbox::has. In a large cluster heads wait longer, so that few ask at once.
  void take(Instant now, const Heads& answer, Duration spread_time, std::size_t members,
            const Has& has);
  // Instant::max() before the first turn.
  Instant next_due() const { return std::min(next_round_, next_head_); }

 private:
  struct Awaited {
    Hlc last{};
    Instant due{};
  };
  void ask(const Positions& heads);
  Positions overdue(Instant now);

  DirectSender* post_;
  Rng rng_;
  std::map<std::string, Awaited> awaited_;  // by topic
  std::size_t next_topic_ = 0;              // by its place among the heads
  bool asked_ = false;
  Instant next_round_ = Instant::max(), next_head_ = Instant::max();
};

}  // namespace starling::order
