#include "core/cluster_time/time_keeper.h"

#include <utility>

#include "core/base/endpoint.h"
#include "core/state/freshness.h"
#include "core/state/send.h"

namespace starling {

namespace {

constexpr Duration wall_reading_interval = std::chrono::milliseconds(100);
constexpr Duration ballot_retry_interval = std::chrono::milliseconds(250);
constexpr Duration vote_timeout = std::chrono::seconds(3);
// The least time between the starts of two votes, and the same if the second would only repeat it.
constexpr Duration vote_pause = std::chrono::seconds(1), repeat_pause = std::chrono::seconds(5);
// Between votes while some clock is wrong, and otherwise. At 100 ppm, an hour adds 0.36 s.
constexpr Duration doubtful_vote_interval = std::chrono::seconds(10),
                   routine_vote_interval = std::chrono::hours(1);
// Repairs can wait for the first vote, and must not stall without a majority.
constexpr Duration first_vote_patience = 2 * vote_timeout;
constexpr Duration settled_time = doubtful_vote_interval + repeat_pause;
constexpr Duration clock_warning_interval = std::chrono::minutes(10);

bool is_set_clock(std::uint64_t wall_us) {
  return wall_us >= set_clock_us_min && wall_us < time_us_max;
}

void report_clock(ShardState& shard, Instant now, TraceKind kind, const Endpoint& peer,
                  TimeLead offset, std::string_view text = {}) {
  const auto seconds = std::chrono::round<std::chrono::seconds>(offset).count();
  shard.counters.clock_warnings += seconds != 0;
  shard.report.trace(
      now, kind, {.endpoint = peer, .number = static_cast<std::uint64_t>(seconds), .text = text},
      shard.counters);
}

}  // namespace

TimeKeeper::TimeKeeper(ShardState& shard, const SenderLogs& logs, Instant start)
    : shard_(shard),
      clock_(shard.view->clock),
      tree_(logs.tree()),
      remote_(shard, logs.cells()),
      active_(shard.id == ShardId{} && shard.options.environment.wall_us != nullptr),
      next_reading_(start),
      tree_version_(tree_.version()) {
  if (!active_) return;
  const Environment& environment = shard.options.environment;
  wall_ = lead_of(environment.wall_us(environment.context, start), start);
  clock_.set_lead(wall_);
}

CommandResult TimeKeeper::set_voters(const commands::SetTimeVoters& command) {
  return !shard_.options.fleet_label.empty() && remote_.set(command) ? CommandResult::ok
                                                                     : CommandResult::refused;
}

bool TimeKeeper::is_corrected() const {
  return clock_.lead() != wall_;
}

// After a step, the cluster time keeps running as before until the vote.
void TimeKeeper::read_wall_clock(Instant now) {
  if (now < next_reading_) return;
  next_reading_ = now + wall_reading_interval;
  const Environment& environment = shard_.options.environment;
  const TimeLead wall = lead_of(environment.wall_us(environment.context, now), now);
  if (std::chrono::abs(wall - std::exchange(wall_, wall)) > ClusterClock::following_max) {
    outcome_ = Outcome::unknown;
    support_ = 0;
    request_vote(voter_count_ == 0 ? Duration::zero() : vote_pause);
  }
  if (std::chrono::abs(wall - clock_.lead()) <= ClusterClock::following_max) clock_.set_lead(wall);
}

void TimeKeeper::send(Instant now, const TimePeer& to, TimeNonce nonce, TimeNonce echo) {
  send_time(shard_, now, to,
            {.nonce = nonce,
             .echo = echo,
             .wall_us = time_us_at(now, wall_),
             // A confirmed time yields to no single host, so that host has to yield.
             .has_peers = has_peers() || support_ > 0,
             .settled = is_settled(now),
             .disputed = outcome_ == Outcome::disputed});
}

void TimeKeeper::on_message(Instant now, const Endpoint& from, const TimeMessage& message) {
  if (!active_) return void(++shard_.counters.messages_dropped);
  read_wall_clock(now);
  const Instant issued = issued_at(shard_, message.echo).value_or(Instant::max());
  const bool proven = issued <= now && issued >= now - vote_timeout;
  if (!message.voters.empty()) return remote_.on_message(now, from, message, proven);
  const Instant asked_at = proven ? issued : now;
  // The peer has read its clocks during the round trip. No delay may look like a difference.
  const auto estimate = [&](std::uint64_t time_us) {
    return std::clamp(clock_.lead(), lead_of(time_us, now), lead_of(time_us, asked_at));
  };
  const TimeLead theirs = estimate(message.cluster_us);
  const bool differs = !clocks_agree(theirs, clock_.lead());
  const TimePeer peer{from, message.fleet};
  if (message.nonce.tag != 0 && may_respond(shard_)) {
    const bool asks = differs && message.echo.tag == 0;
    send(now, peer, asks ? time_nonce(shard_, now) : TimeNonce{}, message.nonce);
  }

  if (proven && differs && message.settled && message.has_peers)
    accept_foreign_time(now, from, theirs);
  if (proven && message.echo.ballot != no_ballot) {
    if (!voting_ || asked_at < began_ || message.echo.ballot >= voter_count_) return;
    Voter& voter = voters_[message.echo.ballot];
    voter = {.peer = voter.peer,
             .responded = true,
             .wall = is_set_clock(message.wall_us) ? estimate(message.wall_us) : unset_clock,
             .cluster = theirs};
    last_ballot_ = {.has_peers = message.has_peers, .uptime_s = message.uptime_s};
  } else if (!has_voters() && (!contact_ || !has_peers())) {
    if (!proven || !differs) return;
    contact_ = peer;
    request_vote(voter_count_ == 0 ? Duration::zero() : vote_pause);
  } else if (differs || (message.disputed && outcome_ == Outcome::agreed && !is_settled(now))) {
    request_vote(is_settled(now) ? repeat_pause : vote_pause);
  }
}

void TimeKeeper::accept_foreign_time(Instant now, const Endpoint& peer, TimeLead lead) {
  const TimeLead offset = lead - clock_.lead();
  if (std::chrono::abs(offset) <= shard_.options.replay_window / 2) return;
  std::optional<std::size_t> chosen;
  for (std::size_t index = 0; index < ClusterClock::foreign_max; ++index) {
    const ClusterClock::Foreign other = clock_.foreign(index);
    if (now >= other.until) {
      foreign_since_[index] = now;
      chosen = chosen.value_or(index);
    } else if (std::chrono::abs(other.lead - lead) <= ClusterClock::following_max) {
      chosen = index;
      break;
    }
  }
  if (chosen) clock_.set_foreign(*chosen, {lead, now + ClusterClock::foreign_lease});
  // While a majority changes, members disagree for a moment.
  if (chosen && now < foreign_since_[*chosen] + ClusterClock::foreign_lease) return;
  if (now < next_foreign_warning_) return;
  next_foreign_warning_ = now + clock_warning_interval;
  report_clock(shard_, now, TraceKind::clock_disputed, peer, offset,
               chosen ? "its part of the cluster keeps another time"
                      : "its messages are dropped, because the cluster has too many times");
}

void TimeKeeper::request_vote(Duration pause) {
  next_vote_ = std::min(next_vote_, began_ + pause);
}

// Each address has one vote. Returns true if `peer` has become a voter.
bool TimeKeeper::add_voter(const TimePeer& peer, bool has_vote) {
  const IpAddress address = unmapped(peer.at.address);
  // One host could respond for any number of multicast groups.
  const Bytes ip = address.bytes();
  if (ip.empty() || (ip.size() == 4 ? (ip[0] >> 4) == std::byte{14} : ip[0] == std::byte{255}))
    return false;
  const auto has_address = [&](const Voter& other) {
    return unmapped(other.peer.at.address) == address;
  };
  if (std::ranges::any_of(voters(), has_address)) return false;
  const bool added = has_vote && voter_count_ < voters_.size();
  if (added) voters_[voter_count_++] = {peer};
  sampled_ |= !added;
  return added;
}

// In a large cluster, each zone has as many votes as a branch has candidates.
void TimeKeeper::choose_in_cluster() {
  const std::span<const BranchId> branches = tree_.occupied();
  const bool by_zone =
      level_of(branches.front()) < tree_zone_levels && shard_.log_peers() > time_voters_max;
  std::size_t zone_votes = 0;
  bool in_own_zone = false;
  for (const BranchId branch : branches) {
    if (!in_own_zone) {
      in_own_zone = level_of(branch) >= tree_zone_levels;
      zone_votes = in_own_zone ? 1 : 0;
    }
    sampled_ |= tree_.size(branch) > tree_direct_max;
    tree_.for_each_candidate(branch, [&](const TreeMember& member) {
      zone_votes += add_voter({member.at}, !by_zone || zone_votes < tree_direct_max);
    });
  }
}

// The branches take turns, so that a new time spreads from voter to voter through the whole cell.
void TimeKeeper::choose_in_fleet() {
  for (std::uint32_t turn = 0; turn < tree_direct_max; ++turn) {
    for (const BranchId branch : tree_.occupied()) {
      std::uint32_t index = 0;
      tree_.for_each_candidate(branch, [&](const TreeMember& member) {
        if (index++ == turn) add_voter({member.at}, voter_count_ + 1 < TimeVoters::per_cell_max);
      });
    }
  }
  const TimeVoters remote = remote_.list();
  sampled_ |= remote.sampled;
  remote.members.for_each([this](const Endpoint& at) { add_voter({at, true}); });
}

void TimeKeeper::choose_voters() {
  voter_count_ = 0;
  sampled_ = false;
  if (!has_voters() && contact_) add_voter(*contact_);
  if (!has_voters()) return;
  contact_.reset();
  remote_.in_fleet() ? choose_in_fleet() : choose_in_cluster();
  const auto own = std::ranges::find(voters(), shard_.options.advertise.address,
                                     [](const Voter& voter) { return voter.peer.at.address; });
  if (own != voters().end() && voter_count_ > 1) *own = voters_[--voter_count_];
}

void TimeKeeper::begin_vote(Instant now) {
  choose_voters();
  // The outcome of the cell's own vote must not confirm the time meanwhile.
  if (std::exchange(cell_only_, remote_.missing()) && !cell_only_) outcome_ = Outcome::unknown;
  // One host can claim any uptime, so it prevails only over a node whose time has no support.
  sampled_ |= voter_count_ == 1 && has_peers() && (contact_ || outcome_ != Outcome::unknown);
  tree_version_ = tree_.version();
  began_ = now;
  next_vote_ = Instant::max();
  voting_ = voter_count_ > 0;
  if (!voting_) return end_vote(now, support_ > 0 ? clock_.lead() : wall_);
  retry_at_ = now;
  // A silent voter must not keep two sides apart for the whole vote.
  if (now >= settled_until_) settled_from_ = now + ballot_retry_interval;
  settled_until_ = now + settled_time;
}

void TimeKeeper::count_ballots(Instant now) {
  std::array<Ballot, time_voters_max + 1> ballots;
  ballots[0] = {is_set_clock(time_us_at(now, wall_)) ? std::optional(wall_) : std::nullopt,
                clock_.lead(), has_peers(),
                static_cast<std::uint32_t>((now - shard_.created) / std::chrono::seconds(1))};
  std::size_t count = 1;
  for (const Voter& voter : voters()) {
    if (!voter.responded) continue;
    Ballot& ballot = ballots[count++] = last_ballot_;
    if (voter.wall != unset_clock) ballot.wall = voter.wall;
    ballot.cluster = voter.cluster;
  }
  const Electorate electorate{std::span(ballots).first(count), voter_count_ + 1 - count, sampled_};

  // A key holder can shrink the electorate with forged leaves. Only a majority of the earlier one
  // therefore moves a confirmed time. Of two hosts, one without a clock must follow the other.
  const bool may_move = support_ <= (ballots[0].wall ? 0u : 1u) || 2 * (count - 1) > support_ + 1;
  const bool waits = electorate.silent > 0 && now < began_ + vote_timeout;
  const std::optional<TimeLead> majority = majority_of_clocks(electorate);
  // A node that is about to join needs the time of its contact's cluster, whatever two clocks show.
  const bool joins = count == 2 && ballots[1].has_peers && !ballots[0].has_peers;
  // The other cells may have outvoted the clocks of this one.
  const bool outvoted =
      majority && cell_only_ && std::ranges::any_of(voters(), [&](const Voter& voter) {
        return voter.wall != unset_clock && clocks_agree(voter.wall, *majority) &&
               !clocks_agree(voter.cluster, *majority);
      });
  if (majority && !outvoted && (!joins || clocks_agree(*majority, ballots[1].cluster))) {
    if (!may_move && waits && *majority != clock_.lead()) return;
    if (!may_move && refuses(now, *majority)) return end_vote(now, std::nullopt);
    outcome_ = Outcome::agreed;
    if (has_peers()) support_ = std::max(support_, voter_count_);
    if (!may_move) return end_vote(now, clock_.lead());
    // A correction ends at a smaller difference than it begins, so that it does not flap.
    const TimeLead tolerance = is_corrected() ? ClusterClock::following_max : clock_tolerance;
    return end_vote(now, std::chrono::abs(*majority - wall_) <= tolerance ? wall_ : *majority);
  }
  if (waits) return;
  std::optional<TimeLead> median = median_of_times(electorate);
  if (median && !may_move && refuses(now, *median)) median.reset();
  if (!median) {
    contact_.reset();
  } else {
    const bool any_set = std::ranges::any_of(
        electorate.ballots, [](const Ballot& ballot) { return ballot.wall.has_value(); });
    outcome_ = any_set && !outvoted ? Outcome::disputed : Outcome::unknown;
    if (clocks_agree(*median, clock_.lead())) median = clock_.lead();
  }
  end_vote(now, median);
}

// Call for the result of a vote that must not move the time. Warns if it would.
bool TimeKeeper::refuses(Instant now, TimeLead result) {
  if (clocks_agree(result, clock_.lead())) return false;
  if (now >= next_foreign_warning_) {
    next_foreign_warning_ = now + clock_warning_interval;
    report_clock(shard_, now, TraceKind::clock_disputed, voters_[0].peer.at, result - clock_.lead(),
                 "too few peers show that time to replace a confirmed one");
  }
  return true;
}

// `result` is nullopt if too few voters have responded.
void TimeKeeper::end_vote(Instant now, std::optional<TimeLead> result) {
  voting_ = false;
  settled_from_ = std::min(settled_from_, now);
  if (voter_count_ == 0 && outcome_ == Outcome::disputed) outcome_ = Outcome::unknown;
  if (result) {
    shard_.counters.clock_steps += !clocks_agree(*result, clock_.lead());
    if (const TimeLead back = clock_.lead() - *result; back > shard_.options.replay_window &&
                                                       has_freshness(shard_) &&
                                                       (clock_.has_voted() || voter_count_ > 0))
      report_clock(shard_, now, TraceKind::clock_set_back, {}, back);
    const bool follows = std::chrono::abs(*result - wall_) <= ClusterClock::following_max;
    clock_.set_lead(follows ? wall_ : *result);
    warn(now);
  }
  if (voter_count_ > 0 && (result || now >= shard_.created + first_vote_patience))
    clock_.set_voted();
  if (!result && !clock_.has_voted()) request_vote(vote_pause);
  // A further message makes a voter with another time vote too.
  for (Voter& voter : voters())
    voter.to_ask = voter.responded && !clocks_agree(voter.cluster, clock_.lead());
  const bool doubtful = !result || outcome_ == Outcome::disputed || is_corrected();
  // The times of the votes differ by node, so that those that started together do not vote so.
  const Duration spread = std::chrono::milliseconds(time_nonce(shard_, now).tag % 600'000);
  next_vote_ = std::min(next_vote_,
                        now + (doubtful ? doubtful_vote_interval : routine_vote_interval - spread));
}

void TimeKeeper::warn(Instant now) {
  const TimeLead offset = wall_ - clock_.lead();
  // A vote with a contact precedes a join, after which most clocks may well agree.
  if (outcome_ == Outcome::disputed && !has_peers()) return;
  const Warning warning = outcome_ == Outcome::disputed ? Warning::disputed
                          : offset == TimeLead::zero()  ? Warning::none
                          : offset > TimeLead::zero()   ? Warning::ahead
                                                        : Warning::behind;
  if (std::exchange(warned_, warning) == warning &&
      (warning == Warning::none || now < next_warning_))
    return;
  next_warning_ = now + clock_warning_interval;
  if (warning != Warning::disputed)
    return report_clock(shard_, now, TraceKind::clock_wrong, {}, offset);
  const auto ahead = [this](const Voter& voter) {
    return voter.wall == unset_clock ? TimeLead::zero() : voter.wall - wall_;
  };
  const Voter& furthest = *std::ranges::max_element(
      voters(), {}, [&](const Voter& voter) { return std::chrono::abs(ahead(voter)); });
  report_clock(shard_, now, TraceKind::clock_disputed, furthest.peer.at, ahead(furthest),
               "no majority of the clocks agrees");
}

Instant TimeKeeper::end_poll(Instant now) {
  if (!active_) return Instant::max();
  read_wall_clock(now);
  if (const auto peer = std::exchange(shard_.freshness.peer_to_ask, std::nullopt))
    send(now, {*peer}, time_nonce(shard_, now));
  if (voting_) count_ballots(now);
  if (tree_version_ != tree_.version() && has_voters() &&
      (voter_count_ == 0 || contact_ || outcome_ == Outcome::disputed))
    request_vote(voter_count_ == 0 || contact_ ? Duration::zero() : vote_pause);
  if (remote_.take_change())
    request_vote(voter_count_ == 0 || cell_only_ ? Duration::zero() : vote_pause);
  const bool is_due = !voting_ && now >= next_vote_;
  const std::optional<Instant> list_due =
      is_due || remote_.missing() ? remote_.refresh(now) : std::nullopt;
  // A new member needs its cell's time before the cell has reached the backbone.
  if (is_due && (!list_due || remote_.missing())) begin_vote(now);
  clock_.set_confirmed(outcome_ == Outcome::agreed && has_voters() && !cell_only_);

  if (voting_ && now >= retry_at_) {
    retry_at_ = now + ballot_retry_interval;
    for (Voter& voter : voters()) voter.to_ask = !voter.responded;
  }
  for (std::uint8_t index = 0; index < voter_count_; ++index) {
    Voter& voter = voters_[index];
    if (!voter.to_ask) continue;
    if (shard_.out.packets_left() == 0) return now;
    voter.to_ask = false;
    send(now, voter.peer, time_nonce(shard_, now, voting_ ? index : no_ballot));
  }
  if (list_due && !remote_.missing()) return *list_due;
  return std::min(voting_ ? retry_at_ : next_vote_, list_due.value_or(Instant::max()));
}

}  // namespace starling
