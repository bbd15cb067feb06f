// Hearsay: which sequencers have failed, as other members know it.
//
// The problem: one that has failed keeps its topics, since it may only be cut off; but a member
// that has never seen it cannot know of it, because newcomers are told of nobody who is gone. So
// whoever is about to order topics with a journal of its own asks some members first. Owned by
// TotalOrder, control thread only.
#pragma once

#include <string>

#include "agent/cluster/sequencer_election.h"
#include "order/direct_sender.h"
#include "order/messages.h"

namespace starling::agent {

class FailedSequencerQuery {
 public:
  // Both outlive it. `topics`: as the tag of this agent says them.
  FailedSequencerQuery(std::string topics, order::DirectSender& notes, Sequencers& sequencers)
      : topics_(std::move(topics)), notes_(notes), sequencers_(sequencers) {}

  // How long an answer may take.
  static constexpr Duration answer_time = std::chrono::milliseconds(500);
  // Asks some members, whose answers go to take(); those that nobody waits for are ignored.
  void ask(Instant now);
  void take(const order::Failed& failed, Instant now);

  // Another member asks, with a note of `came` bytes.
  void answer(const order::ReplyTo& from, const order::FailedWanted& wanted, std::size_t came,
              Instant now) const;

 private:
  const std::string topics_;
  order::DirectSender& notes_;
  Sequencers& sequencers_;
  Instant listens_until_{};
};

}  // namespace starling::agent
