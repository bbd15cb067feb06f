// The state of one run of the model. Internal to model.cc.
#pragma once

#include <array>
#include <deque>

#include "sim/lab/calendar.h"
#include "sim/lab/experiment.h"
#include "sim/lab/model_member.h"
#include "sim/lab/tree.h"
#include "sim/lab/walks.h"
#include "sim/lab/wire_sizes.h"

namespace starling::sim::lab {

class Model {
 public:
  Model(const Experiment& experiment, std::uint64_t seed);
  Outcome run();

 private:
  // Member flags: has the event, is stopped now, has been stopped at least once. They are stored
  // apart from State because every message reads them.
  enum Flag : std::uint8_t { has = 1, away = 2, churned = 4 };

  std::uint32_t ticks(Duration time) const {
    return static_cast<std::uint32_t>(std::max<Duration::rep>(1, (time + tick_ / 2) / tick_));
  }
  std::uint32_t until_round(std::uint32_t interval);
  bool is(Member member, Flag flag) const { return (flags_[member] & flag) != 0; }
  bool is_starling_peer(Member member) const { return member < starling_peers_; }
  // Picks one of the first `count` members other than `member`.
  Member other_of(Member member, std::uint32_t count) {
    const auto picked = static_cast<Member>(random_.below(count - (member < count ? 1 : 0)));
    return picked >= member ? picked + 1 : picked;
  }
  void pick_targets(Member member, std::uint32_t limit, std::uint32_t count);

  bool over() const;
  void take(const Message& message);
  std::uint32_t size_of(const Message& message) const;
  // `pushed` is true for a message that was not requested.
  void send(const Message& message, bool pushed = false);
  void deliver(const Message& message) {
    if (experiment_.loss > 0 && random_.chance(experiment_.loss)) return;
    if (is_idle(message)) ++background_;
    calendar_.put(ticks(experiment_.latency.sample(message.from, message.to, random_)), message);
  }
  void later(std::uint32_t ahead, Member member, Kind kind) {
    calendar_.put(ahead, {.to = member, .kind = kind});
  }

  void learn(Member member, std::uint8_t hop);
  void on_event(const Message& message);
  void on_id(const Message& message);
  void send_request(Member member);
  void on_ask_again(Member member);
  void on_request(const Message& message);
  void on_checksum(const Message& message);
  void on_difference(const Message& message);
  void on_probe(const Message& message);
  void on_ping(const Message& message);
  void on_root(const Message& message);

  void count_packet(std::uint32_t bytes) {
    ++outcome_.packets;
    outcome_.bytes += packet_bytes(bytes);
  }
  void count_log_packet(std::uint32_t bytes) { count_packet(bytes + crc_bytes); }
  void relay(Member member, std::uint8_t depth);
  void send_to_child(const Message& packet);
  void on_packet(const Message& message);
  void on_ack_timeout(const Message& message);
  void respond(const Message& message, RepairStep step, std::uint32_t bytes);
  void on_repair(const Message& message);

  void round(Member member);
  void count_effect(State& state) const;
  void gossip(Member member);
  bool queued(Member member) const {
    return gossips_ && is(member, has) && !queue_[states_[member].gossiped].done;
  }
  bool fetch(Member from, Member to);
  bool piggyback(Member from, Member to);

  void sweep();
  void apply_churn();
  void leave(Member member);
  void pick_dead();

  const Experiment& experiment_;
  const Duration tick_;
  const std::uint32_t members_;
  const std::uint32_t starling_peers_;  // their count; they have the lowest member numbers
  const StopRule rule_;
  const std::uint32_t fanout_;  // peers per round
  const std::uint32_t window_;  // ticks per slice
  const bool counts_duplicates_;
  const bool gossips_;  // memberlist's queue carries the event
  const WireSizes sizes_;
  const Walks walks_;
  const Tree tree_;  // of the starling peers; empty if the event spreads by gossip
  Random random_;
  Calendar<Message> calendar_;
  std::vector<std::uint8_t> flags_;
  std::vector<State> states_;
  std::array<Step, stop_messages_max + 1> queue_{};  // steps of `count`, by messages sent
  std::vector<Member> targets_;
  std::vector<Tree::Branch> branches_;

  struct Arrival {
    std::uint32_t us;
    Member member;
  };
  std::vector<Arrival> arrivals_;
  struct Return {
    std::uint64_t at;
    Member member;
  };
  std::deque<Return> returns_;  // earliest first
  double leaving_ = 0;          // members due to stop, including fractions
  std::uint32_t slice_ = 0;
  std::uint32_t missing_ = 0;     // eligible starling peers without the event
  std::uint64_t background_ = 0;  // scheduled items that do not keep the run going
  Outcome outcome_;
};

}  // namespace starling::sim::lab
