// Anti-entropy in total order: how a member finds that it lacks the last events of a topic.
//
// An event names the one before it, so the next event shows what is missing. But the next may come
// tomorrow, and gossip may have died with its sender, cut off from everybody. So about every ten
// seconds a member asks a random other one where it has come further; one that is a sequencer
// answers for its journal, too. What the answer shows is fetched from the sequencer as usual.
// Those who have it double with each round, and nobody works more in a larger cluster.
//
// A question names some dozen topics, the next question the next ones. Of the others, and of those
// that the member does not know, the answer has some dozen with the newest events.
//
// Owned by whoever owns the inbox, used by its thread. The owner gives it turns only while it knows
// of a sequencer: other clusters pay nothing. Nothing fails.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "core/base/rng.h"
#include "core/base/time.h"
#include "order/notes.h"
#include "order/post.h"

namespace starling::order {

class AntiEntropy {
 public:
  static constexpr Duration interval = std::chrono::seconds(10);  // on average

  AntiEntropy(Post& post, std::uint64_t seed) : post_(&post), rng_(seed) {}

  // Calls `heads()` for how far this member has come (Inbox::heads) when it is time to ask.
  template <class HeadsHere>
  void turn(Instant now, HeadsHere&& heads) {
    if (due_ != Instant::max() && now < due_) return;
    if (due_ != Instant::max()) ask(heads());
    due_ = now + interval / 2 + Duration(rng_.below(interval.count()));
  }
  // Instant::max() before the first turn.
  Instant next_due() const { return due_; }

  // The heads of an answer that gossip, which takes `spread_time`, should have brought by `clock`.
  // For younger ones all members of a busy topic would ask the sequencer. Views of the answer.
  static std::vector<TopicHead> overdue(const Heads& answer, Mark clock, Duration spread_time);

 private:
  void ask(const std::vector<std::pair<std::string, Mark>>& heads);

  Post* post_;
  Rng rng_;
  std::size_t next_topic_ = 0;  // by its place among the heads
  Instant due_ = Instant::max();
};

}  // namespace starling::order
