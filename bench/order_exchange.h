// One sequencer and its publishers in one thread, connected by two queues instead of a network.
//
// Owned by a benchmark. The journal has its own thread, as in an agent.
#pragma once

#include <deque>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "order/journals/journal_thread.h"
#include "order/publisher.h"
#include "order/sequencer.h"
#include "tests/order/journals/application_loop.h"

namespace starling::bench {

class OrderExchange final : private order::DirectSender, private order::Sequencer::Delegate {
 public:
  static constexpr std::size_t event_bytes = 256;

  struct Load {
    std::size_t publishers = 1;
    std::size_t events_each = 1;  // events in flight per publisher
    // Upper bound of a random pause between a response and the publisher's next event. The pause
    // keeps publishers from synchronizing with the journal's batches.
    Duration pause_max = Duration::zero();
  };
  OrderExchange(std::unique_ptr<order::Store> store, const Load& load);

  // Runs for `time`. Returns the latency in ms from publication to sequencing of each event.
  std::vector<double> run(Duration time);
  std::uint64_t sequenced() const { return sequenced_; }

 private:
  struct Sender final : order::DirectSender, order::Publisher::Delegate {
    Sender(OrderExchange& all, std::size_t number);

    void send(std::string_view, Bytes message) override;
    void send_to_random_peer(Bytes) override {}
    void reply(const order::ReplyTo&, Bytes) override {}
    std::string_view sequencer_of(std::string_view, std::uint32_t) override { return "s"; }
    void on_sequenced(std::uint64_t token, const order::StampedEvent& event) override;
    void on_failure(std::uint64_t token, order::Publisher::Failure failure,
                    std::string_view why) override;
    void publish(Instant now);
    void pause(Instant now);

    OrderExchange* exchange;
    std::size_t number;
    std::size_t open = 0;
    Instant next{};  // when the next event is due
    std::uint64_t last_hlc = 0;
    order::Publisher publisher;
  };
  struct QueuedMessage {
    std::size_t publisher = 0;
    std::vector<std::byte> message;
  };

  void send(std::string_view, Bytes) override {}
  void send_to_random_peer(Bytes) override {}
  void reply(const order::ReplyTo& reply_to, Bytes message) override;
  Duration spread_time() override { return std::chrono::seconds(1); }
  bool has(std::string_view, Hlc) override { return true; }
  void gossip(const order::StampedEvent&) override {}
  void on_state(order::Sequencer::State, std::string_view) override {}

  void poll();

  const Load load_;
  const std::string payload_ = std::string(event_bytes, 'x');
  std::minstd_rand rng_;
  test::ApplicationLoop loop_;
  order::JournalThread journal_;
  order::TokenKeys keys_;
  order::Sequencer sequencer_;
  std::vector<std::unique_ptr<Sender>> senders_;
  std::deque<QueuedMessage> submissions_, answers_;
  std::uint64_t sequenced_ = 0;
  std::vector<double> ms_;
};

}  // namespace starling::bench
