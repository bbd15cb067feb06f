// A cluster of Ordering instances in virtual time, connected in memory.
//
// Direct messages can be lost, duplicated and reordered. Broadcasts arrive in each sender's order,
// and can be held or dropped for each receiver. A node is polled only when it has asked for it, so
// a missing wakeup fails a test. There is no failure detector: the test reports failures.
#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <set>

#include "core/base/rng.h"
#include "core/swim/versions.h"
#include "node/order/ordering.h"
#include "tests/node/order/memory_journal.h"
#include "tests/support/alloc_counter.h"
#include "wire/tags.h"

namespace starling::order {

using namespace std::chrono_literals;
using Texts = std::vector<std::string>;

inline std::string sequencer_meta(std::string_view topics, std::uint64_t since) {
  const std::string digits = std::to_string(since);
  const std::array<Tag, 2> tags{{{sequencer_tag, topics}, {since_tag, digits}}};
  std::array<std::byte, meta_bytes_max> buffer;
  Writer out(buffer);
  encode_meta(std::span(tags).first(topics.empty() ? 0 : since == 0 ? 1 : 2), out);
  return std::string(as_text(out.written()));
}

std::size_t allocations_of(const auto& work) {
  const test::AllocationCounter counter;
  work();
  return counter.count();
}

// Records deliveries: an event as its name, a gap as `gap`, and the others as `?NAME` and `!NAME`.
struct Received {
  void add(const Delivery& delivery) {
    if (delivery.kind == Delivery::Kind::progress) return;
    constexpr std::array marks{"", "gap", "?", "!"};
    names.push_back(marks[std::to_underlying(delivery.kind)] + std::string(delivery.name));
    payload = as_text(delivery.payload);
    all.push_back(delivery);
  }
  Texts names;
  std::vector<Delivery> all;  // the views are no longer valid
  std::string payload;        // of the last delivery
};

struct TestReader : Received {
  void read() {
    while (const Delivery* const delivery = consumer->next()) add(*delivery);
  }
  std::unique_ptr<Consumer> consumer;
};

struct TestOutcome final : OutcomeListener, Outcome {
  void on_outcome(std::uint64_t, const Outcome& outcome) override {
    EXPECT_FALSE(std::exchange(done, true));
    Outcome::operator=(outcome);
    error = text = outcome.error;
  }
  bool ok() const { return done && error.empty(); }
  bool done = false;
  std::string text;
};

class OrderCluster : public testing::Test {
 public:
  struct Broadcast {
    std::string name, payload, stamp;
    Instant sent_at = Instant::max();
  };
  struct Node final : Host {
    bool peers_are_cell_only = false;
    bool reaches_all_members(std::string_view) override { return !peers_are_cell_only; }
    Node(OrderCluster& owner, std::uint16_t index) : cluster(owner), number(index) {}
    Now now() const {
      const Duration wall = cluster.time.time_since_epoch() + 500'000h + clock_error;
      return {cluster.time, static_cast<std::uint64_t>(wall / 1us)};
    }
    OrderStatus status() const { return ordering->status(cluster.time); }
    SequencerState state() const { return ordering->sequencer_state(); }

    std::shared_ptr<TestOutcome> publish(const Publication& event) {
      auto outcome = std::make_shared<TestOutcome>();
      allocations +=
          allocations_of([&] { EXPECT_TRUE(ordering->publish(now(), event, outcome, 0)); });
      return outcome;
    }
    std::shared_ptr<TestOutcome> total(std::string_view event, std::string_view topic = "t") {
      return publish({.order = Order::total, .topic = topic, .name = event});
    }
    std::shared_ptr<TestOutcome> commit(std::string_view consumer, std::optional<Cursor> cursor) {
      auto outcome = std::make_shared<TestOutcome>();
      EXPECT_TRUE(ordering->commit(now(), consumer, cursor, outcome, 0));
      return outcome;
    }
    TestReader& subscribe(Subscription subscription) {
      TestReader& reader = readers.emplace_back();
      subscription.on_ready = [&reader] { reader.read(); };
      reader.consumer = ordering->subscribe(now(), std::move(subscription)).value();
      reader.read();
      return reader;
    }

    void send(std::string_view member, Bytes message) override {
      for (Node& to : cluster.nodes) {
        if (to.name == member) cluster.transmit(*this, to, message, false);
      }
    }
    void send_to_random_peer(Bytes message) override {
      Node& to = cluster.nodes[cluster.rng.next() % cluster.nodes.size()];
      if (&to != this) cluster.transmit(*this, to, message, false);
    }
    void reply(const ReplyTo& to, Bytes message) override {
      allocations -= allocations_of(
          [&] { cluster.transmit(*this, cluster.nodes[to.at.port - 1u], message, true); });
    }
    void broadcast(const commands::UserEvent& event) override {
      for (Node& to : cluster.nodes) {
        if (!cluster.connected(*this, to) || to.drops_broadcasts) continue;
        to.inbox[number].push_back({std::string(event.name), std::string(as_text(event.content())),
                                    std::string(as_text(event.stamp)), cluster.time});
      }
      ++incomplete;
    }
    void advertise(std::string_view topics, std::uint64_t since) override {
      meta = sequencer_meta(topics, since);
      cluster.tasks.push_back([this] { cluster.report(*this, MemberStatus::alive); });
    }
    void request_poll() override { due = {}; }
    void deliver(const Delivery& delivery) override {
      allocations -= allocations_of([&] { got.add(delivery); });
    }
    bool may_verify_response(const std::shared_ptr<const void>&, Bytes) override {
      return !is_busy;
    }
    bool may_read_entry(const std::shared_ptr<const void>&, Bytes, bool) override {
      return !is_busy;
    }
    void on_space() override { ++space_reports; }
    void log(Severity, const char*, std::string_view text) override { (logged += text) += '\n'; }

    OrderCluster& cluster;
    const std::uint16_t number;
    const std::string name = "n" + std::to_string(number);
    // Set by the test.
    Endpoint endpoint;  // its port is ignored
    Duration clock_error{};
    int side = 0;                           // of a partition
    std::uint64_t serf_members_missed = 0;  // by each of its broadcasts
    bool drops_broadcasts = false, drops_messages = false, is_serf = false;
    bool is_busy = false;                  // it postpones all verification
    bool is_held_back = false;             // its broadcasts do not complete
    std::set<std::uint16_t> unreachable;   // members with which it exchanges no direct message
    std::set<std::uint16_t> holds;         // senders whose broadcasts wait
    std::function<void(Bytes)> intercept;  // if set, receives the direct messages instead
    // Results.
    std::uint64_t seed = 0;
    Received got;
    std::string logged, meta;
    int space_reports = 0;
    std::size_t allocations = 0;  // without those of reply() and deliver()

    std::map<std::uint16_t, std::deque<Broadcast>> inbox;
    int incomplete = 0;
    Instant due{};
    std::unique_ptr<MemoryJournal> journal;
    std::unique_ptr<Ordering> ordering;
    std::deque<TestReader> readers;
  };

  // Adds a member, which is a sequencer if it has a store.
  Node& add(MemoryStore* store = nullptr, OrderOptions options = {}, Duration clock_error = {},
            std::optional<std::uint64_t> seed = {}) {
    Node& node = nodes.emplace_back(*this, static_cast<std::uint16_t>(nodes.size()));
    node.clock_error = clock_error;
    if (store != nullptr) node.journal = std::make_unique<MemoryJournal>(*store, node.name);
    options.self = node.name;
    node.seed = options.seed = seed.value_or(rng.next());
    options.journal = node.journal.get();
    node.ordering = std::make_unique<Ordering>(std::move(options), Keyring(), node, node.now());
    for (Node& other : nodes) {
      if (other.side == node.side) report(other, MemberStatus::alive);
    }
    return node;
  }
  // Adds a sequencer of the shared store, and waits until it has started.
  Node& add_sequencer(OrderOptions options = {}) {
    Node& node = add(&shared, std::move(options));
    run(200ms);
    return node;
  }
  // Isolates a member from its peers and from its journal, without informing the peers.
  void crash(Node& node) {
    node.side = -1 - node.number;
    if (node.journal) node.journal->stalled = true;
  }
  void report(const Node& member, MemberStatus status, Node& to) {
    events::Member event{.status = status,
                         .number = member.number,
                         .name = member.name,
                         .meta = as_bytes(member.meta)};
    event.versions.abilities = member.is_serf ? 0 : ability_extensions;
    to.ordering->on_member(time, event, &to == &member);
  }
  // Reports a live member to its side of a partition, and any other status to the other sides.
  void report(const Node& member, MemberStatus status) {
    for (Node& to : nodes) {
      if (connected(member, to) == (status == MemberStatus::alive)) report(member, status, to);
    }
  }

  void run(Duration duration) {
    for (const Instant end = time + duration; time < end;) {
      time += 1ms;
      for (const auto& task : std::exchange(tasks, {})) task();
      while (!messages.empty() && messages.begin()->first <= time) {
        messages.extract(messages.begin()).mapped()();
      }
      for (Node& node : nodes) node.allocations += allocations_of([&] { step(node); });
    }
  }

  Instant time{1h};
  Duration latency = 1ms;     // of direct messages
  unsigned loss_percent = 0;  // also enables duplication and reordering
  MemoryStore shared, separate{.shared = false}, other_separate{.shared = false};
  std::deque<Node> nodes;

 private:
  bool connected(const Node& one, const Node& other) const { return one.side == other.side; }
  // As with the engine's cookies, only a reply proves its sender's address.
  void transmit(Node& from, Node& to, Bytes message, bool is_reply) {
    EXPECT_LE(message.size(), direct_message_bytes_max);
    const auto chance = [this] { return rng.next() % 100 < loss_percent; };
    if (!connected(from, to) || to.drops_messages || chance()) return;
    if (from.unreachable.contains(to.number) || to.unreachable.contains(from.number)) return;
    ReplyTo address{.at = from.endpoint, .proven = is_reply};
    address.at.port = static_cast<std::uint16_t>(from.number + 1);
    for (int copies = 1 + chance(); copies > 0; --copies) {
      messages.emplace(time + (chance() ? 5 : 1) * latency, [this, &to, address,
                                                             text = std::string(as_text(message))] {
        if (to.intercept) return to.intercept(as_bytes(text));
        to.allocations +=
            allocations_of([&] { to.ordering->on_direct_message(time, address, as_bytes(text)); });
      });
    }
  }
  void step(Node& node) {
    for (auto& [sender, queue] : node.inbox) {
      for (; !queue.empty() && !node.holds.contains(sender); queue.pop_front()) {
        const Broadcast& next = queue.front();
        node.ordering->on_event(time, {.name = next.name,
                                       .payload = as_bytes(next.payload),
                                       .stamp = as_bytes(next.stamp),
                                       .sender = sender + 1u,
                                       .appended_at = next.sent_at});
      }
    }
    for (; node.incomplete > 0 && !node.is_held_back; --node.incomplete)
      node.ordering->on_broadcast_done({.number = node.serf_members_missed});
    if (node.journal) node.journal->step();
    if (node.due <= time) node.due = node.ordering->poll(node.now());
  }

  Rng rng{1};
  std::vector<std::function<void()>> tasks;
  std::multimap<Instant, std::function<void()>> messages;
};

}  // namespace starling::order
