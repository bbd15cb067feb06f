// Total order, as this agent takes part in it.
//
// What is published here goes to the topic's sequencer, which gives it its mark, and then out by
// gossip. What is missing here is asked for, since the sequencer keeps what it has marked. And with
// the option `sequencer` this agent is one itself. Sequencers are found by their tag `sequencer`,
// which says how the topics begin that they mark; `all` is every topic.
//
// Between the engine's owner and the machines of order/. Owned by the agent, control thread only.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "agent/cluster/delivery.h"
#include "agent/cluster/direct_dispatcher.h"
#include "agent/cluster/failed_sequencer_query.h"
#include "agent/cluster/sequencer_election.h"
#include "core/base/rng.h"
#include "order/anti_entropy.h"
#include "order/fetch_scheduler.h"
#include "order/optimistic.h"
#include "order/publisher.h"
#include "order/sequencer.h"
#include "order/token.h"

namespace starling::agent {

// Whether other sequencers may use the same journal. Otherwise each has an order of its own, and
// there may be only one for a topic.
bool shares_journal(const Config& config);
class TotalOrder : private order::Publisher::Delegate,
                   private order::Sequencer::Delegate,
                   private order::OptimisticDelivery::Delegate {
 public:
  // All outlive it.
  struct Parts {
    const Config& config;
    EngineRunner& engine;
    Log& log;
    DirectDispatcher& notes;
    Ordering& ordering;
    std::uint64_t seed = 0;
  };
  TotalOrder(Parts parts, const Keyring& keyring);
  ~TotalOrder() override;

  void publish(const PublishRequest& request, StopRule gossip, Backend::PublishDone done);
  // The agent sees another one for the first time. Before on_member() for it.
  void on_first_peer();
  // `living`: how many members live.
  void on_member(const events::Member& member, std::size_t living);
  // This agent has to say by its tags that it orders its topics, since when (microseconds since
  // 1970), or that it no longer does: 0. With a shared journal it has them from the start.
  using Claim = std::function<void(std::uint64_t since)>;
  void on_claim(Claim claim) { claim_ = std::move(claim); }
  void rekey(const Keyring& keyring) { keys_.rekey(keyring); }
  // For `starling info`.
  void add_numbers(Tags& numbers) const;

 private:
  struct Request {
    PublishRequest what;
    StopRule gossip;
    Hlc mark{};
    Backend::PublishDone done;
  };
  struct Recheck {
    std::string topic;
    std::string sequencer;  // that may know more
  };

  // order::Publisher::Owner
  std::string_view sequencer_of(std::string_view topic, std::uint32_t attempt) override;
  void on_sequenced(std::uint64_t token, const order::StampedEvent& event) override;
  void on_failure(std::uint64_t token, order::Publisher::Failure failure,
                  std::string_view why) override;
  // order::Sequencer::Owner
  Duration spread_time() override;
  bool has(std::string_view topic, Hlc mark) override;
  void gossip(const order::StampedEvent& event) override;
  void on_state(order::Sequencer::State state, std::string_view why) override;

  // order::Early::Owner
  bool is_delivered(std::string_view topic, std::string_view sender, Hlc mark) override;
  void on_tentative(const order::OptimisticDelivery::Event& event) override;
  void on_void(const order::OptimisticDelivery::Event& event) override;

  Sequencers::Candidate candidate(std::uint64_t since) const;
  std::optional<Sequencers::Competitor> competitor() const;
  void level_with_younger();
  void open_soon(Duration time);
  void open_journal();
  void step_down(const Sequencers::Competitor& other);
  void doubt_topics_of(std::string_view name);
  void warn_of_overlap(std::string_view name);
  void check_election();
  void doubt(Instant now);
  void read(const order::ReplyTo& from, Bytes note);
  void take_missing(const order::Events& events);
  void compare_heads(Instant now);
  void tell_heads(const order::ReplyTo& from, const order::HeadsRequest& wanted, std::size_t came);
  void refuse(const order::ReplyTo& from, Bytes note);
  void ask_for_missing(Instant now);
  void turn();

  const Parts parts_;
  order::TokenKeys keys_;
  order::Publisher publisher_;
  order::OptimisticDelivery optimistic_;
  std::map<std::uint64_t, Request> requests_;  // by token
  std::uint64_t last_token_ = 0;
  Sequencers sequencers_;
  FailedSequencerQuery failed_sequencer_query_;
  order::FetchScheduler questions_;
  order::AntiEntropy anti_entropy_;
  std::multimap<Instant, Recheck> doubts_;
  std::map<std::string, std::string, std::less<>> asked_first_;  // who, by topic
  std::size_t living_ = 0;                                       // members
  Rng rng_;
  Claim claim_;
  std::uint64_t since_ = 0;                   // what we have claimed
  std::vector<std::string> predecessors_;     // in our journal
  std::pair<std::string, bool> gave_way_to_;  // and whether it lived
  std::unique_ptr<order::Journal> journal_;
  std::unique_ptr<order::Sequencer> sequencer_;  // before its journal goes
  EventLoop::TimerId timer_ = 0;
  EventLoop::TimerId opening_ = 0;  // of the journal
  bool has_peers_ = false;
  bool has_asked_ = false;  // who has failed
  int asks_left_ = 0;       // of one that has begun alone
};

}  // namespace starling::agent
