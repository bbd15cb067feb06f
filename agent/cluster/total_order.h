// The agent's part in total order broadcast.
//
// A published event goes to the topic's sequencer, which assigns its id, and is then gossiped.
// Missing events are fetched from the sequencer, which retains what it has sequenced. With the
// option `sequencer`, this agent is a sequencer itself. Sequencers advertise their topic prefixes,
// or `all`, in the tag `sequencer`.
//
// Connects the agent to the state machines in order/. Owned by the agent; control thread only.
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

// Returns whether the journal is in etcd, where several sequencers can share it. Otherwise it is
// local: each local journal has its own order, so a topic must have only one sequencer.
bool shares_journal(const Config& config);
class TotalOrder : private order::Publisher::Delegate,
                   private order::Sequencer::Delegate,
                   private order::OptimisticDelivery::Delegate {
 public:
  // All references must outlive this object.
  struct Parts {
    const Config& config;
    EngineRunner& engine;
    Log& log;
    DirectDispatcher& dispatcher;
    Ordering& ordering;
    std::uint64_t seed = 0;
  };
  TotalOrder(Parts parts, const Keyring& keyring);
  ~TotalOrder() override;

  void publish(const PublishRequest& request, StopRule gossip, Backend::PublishDone done);
  // Call when the agent sees its first peer, before on_member() for that peer.
  void on_first_peer();
  // `living` is the number of live members.
  void on_member(const events::Member& member, std::size_t living);
  // A callback that updates the agent's sequencer tags. `since` is when this agent became a
  // sequencer, in microseconds since 1970; 0 removes the tags. Not used with a shared journal,
  // where the tag is set at startup.
  using Claim = std::function<void(std::uint64_t since)>;
  void on_claim(Claim claim) { claim_ = std::move(claim); }
  void rekey(const Keyring& keyring) { keys_.rekey(keyring); }
  // For `starling info`.
  void add_stats(Tags& numbers) const;

 private:
  struct Request {
    PublishRequest what;
    StopRule gossip;
    Hlc hlc{};
    Backend::PublishDone done;
  };
  struct Recheck {
    std::string topic;
    std::string sequencer;  // the sequencer to query, which may have newer events
  };

  // order::Publisher::Delegate
  std::string_view sequencer_of(std::string_view topic, std::uint32_t attempt) override;
  void on_sequenced(std::uint64_t token, const order::StampedEvent& event) override;
  void on_failure(std::uint64_t token, order::Publisher::Failure failure,
                  std::string_view why) override;
  // order::Sequencer::Delegate
  Duration spread_time() override;
  bool has(std::string_view topic, Hlc hlc) override;
  void gossip(const order::StampedEvent& event) override;
  void on_state(order::Sequencer::State state, std::string_view why) override;

  // order::OptimisticDelivery::Delegate
  bool is_delivered(std::string_view topic, std::string_view sender, Hlc hlc) override;
  void on_tentative(const order::OptimisticDelivery::Event& event) override;
  void on_void(const order::OptimisticDelivery::Event& event) override;

  Sequencers::Candidate candidate(std::uint64_t since) const;
  std::optional<Sequencers::Competitor> competitor() const;
  void recover_from_younger();
  void open_soon(Duration time);
  void open_journal();
  void step_down(const Sequencers::Competitor& other);
  void recheck_topics_of(std::string_view name);
  void warn_of_overlap(std::string_view name);
  void check_election();
  void run_rechecks(Instant now);
  void read(const order::ReplyTo& from, Bytes message);
  void take_missing(const order::Events& events);
  void compare_heads(Instant now);
  void send_heads(const order::ReplyTo& from, const order::HeadsRequest& heads_request,
                  std::size_t request_bytes);
  void refuse(const order::ReplyTo& from, Bytes message);
  void fetch_missing(Instant now);
  void poll();

  const Parts parts_;
  order::TokenKeys keys_;
  order::Publisher publisher_;
  order::OptimisticDelivery optimistic_;
  std::map<std::uint64_t, Request> requests_;  // by token
  std::uint64_t last_token_ = 0;
  Sequencers sequencers_;
  FailedSequencerQuery failed_sequencer_query_;
  order::FetchScheduler fetches_;
  order::AntiEntropy anti_entropy_;
  std::multimap<Instant, Recheck> rechecks_;
  // by topic, the sequencer to fetch from first
  std::map<std::string, std::string, std::less<>> asked_first_;
  std::size_t living_ = 0;  // live members
  Rng rng_;
  Claim claim_;
  std::uint64_t since_ = 0;                        // the advertised start time
  std::vector<std::string> predecessors_;          // previous writers of the local journal
  std::pair<std::string, bool> stepped_down_for_;  // competitor's name, and whether it was alive
  std::unique_ptr<order::Journal> journal_;
  std::unique_ptr<order::Sequencer> sequencer_;  // destroyed before its journal
  EventLoop::TimerId timer_ = 0;
  EventLoop::TimerId opening_ = 0;  // timer for open_journal()
  bool has_peers_ = false;
  bool has_asked_ = false;  // the failed-sequencer query was sent
  int asks_left_ = 0;       // failed-sequencer queries still to send after starting without peers
};

}  // namespace starling::agent
