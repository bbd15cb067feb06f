// Election: decides when this member's sequencer writes its journal.
//
// With a shared journal, the journal fences writers, so the election only serves availability. A
// standby replaces the writer, without waiting for its lease, if the writer is not a live member,
// and the standby either sees more members than the writer or has seen it fail and sees a majority.
// A peer must also respond first, because an isolated member's own view is out of date.
//
// Indirect probes keep a writer alive that most members cannot reach. The writer therefore samples
// its peers, and records in the journal if most of them do not respond. A standby then replaces it,
// if nearly all of its own sample do.
//
// With separate journals nothing fences a second leader, and each would have its own order. A
// candidate therefore claims its topics in a tag, and steps down for any older claim, even of a
// failed member, which may only be partitioned. Gossip does not introduce failed members to a
// newcomer, so the candidate asks some peers for them first.
//
// Sans-I/O and single-threaded.
#pragma once

#include "node/order/sequencer.h"

namespace starling::order {

class Election {
 public:
  // Both references must outlive this object.
  Election(OrderState& state, Sequencer& sequencer);

  void on_sequencer_change(std::string_view name, const Directory::Change& change);
  // Handles a peer's response to the query for failed sequencers.
  void on_failed(const std::vector<Directory::Failed>& failed);
  Instant poll();

  SequencerState sequencer_state() const;
  // The journal's error, or the member for which this one stands by.
  const std::string& detail() const;

 private:
  enum class Phase : std::uint8_t { waiting, querying, claimed, open };

  Instant poll_shared();
  Instant poll_separate();
  Instant sample_peers(bool suspicious);
  void advance();
  std::optional<Directory::Competitor> competitor() const;
  void step_down(const Directory::Competitor& other);
  void query_peers(int count);
  void log_state();

  OrderState& state_;
  Sequencer& sequencer_;
  Journal& journal_;
  Phase phase_ = Phase::waiting;
  Instant due_;  // of the next phase, query or takeover
  Instant queried_at_ = Instant::min(), responded_at_ = Instant::min();
  std::uint32_t reach_ = UINT32_MAX;  // in the journal
  struct Sample {
    int asked = 0, responses = 0;
    Instant ends = Instant::min();
    int poor = 0;       // consecutive full samples to which most peers have not responded
    bool good = false;  // nearly all of the last full sample have
  } sample_;
  bool had_peers_ = false;
  int queries_left_ = 0;  // after a start without peers

  std::uint64_t since_ = 0;  // the advertised time of the claim
  std::vector<std::string> predecessors_;
  std::string yields_to_;
  bool yields_to_live_ = false;
  std::pair<SequencerState, std::string> logged_;
};

}  // namespace starling::order
