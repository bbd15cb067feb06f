// TimeKeeper: sets the node's cluster time (core/state/cluster_clock.h); see concepts/time. This is
// the only header that other directories use.
//
// The cluster time is the wall clock, unless a vote has found that clock wrong (ballots.h). A vote
// follows the first peer, a step of the wall clock, and any message with another time. The voters
// come from the table of the broadcast tree, which has one member per node, and all zones. In a
// fleet, most come from other cells (remote_voters.h). Only a response that echoes a nonce counts,
// so a recording moves no clock.
//
// Members may still disagree, for example in two equal halves. A node then also accepts envelopes
// with the peer's time, which that peer would accept anyway, so that no vote can split a cluster.
//
// Active on shard 0 of a node that has a wall clock. Every function runs on the shard's thread.
#pragma once

#include "core/cluster_time/ballots.h"
#include "core/cluster_time/remote_voters.h"

namespace starling {

class TimeKeeper {
 public:
  // Both references must outlive this object. Reads the wall clock.
  TimeKeeper(ShardState& shard, const SenderLogs& logs, Instant start);

  CommandResult set_voters(const commands::SetTimeVoters& command);
  void on_message(Instant now, const Endpoint& from, const TimeMessage& message);
  // Call at the end of each poll. Returns when to call it again.
  Instant end_poll(Instant now);

 private:
  enum class Outcome : std::uint8_t { unknown, agreed, disputed };
  enum class Warning : std::uint8_t { none, ahead, behind, disputed };
  static constexpr TimeLead unset_clock = TimeLead::min();
  struct Voter {
    TimePeer peer;
    bool to_ask = false, responded = false;
    TimeLead wall = unset_clock, cluster{};  // of its response
  };

  std::span<Voter> voters() { return std::span(voters_).first(voter_count_); }
  bool has_voters() const { return !tree_.occupied().empty() || !remote_.empty(); }
  bool has_peers() const { return shard_.has_live_peers() || !remote_.empty(); }
  bool is_corrected() const;
  bool is_settled(Instant now) const { return now >= settled_from_ && now < settled_until_; }
  void read_wall_clock(Instant now);
  void send(Instant now, const TimePeer& to, TimeNonce nonce, TimeNonce echo = {});
  void accept_foreign_time(Instant now, const Endpoint& peer, TimeLead lead);
  void request_vote(Duration pause);
  bool add_voter(const TimePeer& peer, bool has_vote = true);
  void choose_in_cluster();
  void choose_in_fleet();
  void choose_voters();
  void begin_vote(Instant now);
  void count_ballots(Instant now);
  bool refuses(Instant now, TimeLead result);
  void end_vote(Instant now, std::optional<TimeLead> result);
  void warn(Instant now);

  ShardState& shard_;
  ClusterClock& clock_;
  const TreeTable& tree_;
  RemoteVoters remote_;
  const bool active_;
  TimeLead wall_{};
  Instant next_reading_{};
  std::uint32_t tree_version_;  // at the last vote
  // Unless has_voters(), the only voter: a node that has shown another time.
  std::optional<TimePeer> contact_;

  std::array<Voter, time_voters_max> voters_;
  std::size_t voter_count_ = 0;
  bool sampled_ = false, voting_ = false;
  bool cell_only_ = false;  // the last vote lacked the list of remote voters, and confirms nothing
  Ballot last_ballot_;      // its seniority counts if it is the only one
  Instant began_ = Instant::min(), retry_at_{}, next_vote_ = Instant::max();
  Outcome outcome_ = Outcome::unknown;
  // The most voters of a vote with a majority since the last step of the wall clock.
  std::size_t support_ = 0;
  Instant settled_from_{}, settled_until_ = Instant::min();  // see TimeMessage::settled

  std::array<Instant, ClusterClock::foreign_max> foreign_since_{};
  Warning warned_ = Warning::none;
  Instant next_warning_{}, next_foreign_warning_ = Instant::min();
};

}  // namespace starling
