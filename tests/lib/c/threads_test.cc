// Runs a node with two shard threads, a control thread and a thread that reads the member table.
// Intended for ThreadSanitizer (scripts/test threads).
//
// Time advances in steps. The test does not synchronize the threads within a step, so the sanitizer
// reports races in the library even if the threads happen to run sequentially. Datagrams are
// delivered between steps.
#include <gtest/gtest.h>

#include <array>
#include <barrier>
#include <deque>
#include <map>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tests/lib/c/application.h"

namespace {

constexpr std::uint64_t step_ns = 10'000'000;
constexpr int steps_per_second = 100;
constexpr std::uint16_t hub_port = 1, members = 9;

starling_address at(std::uint16_t port) {
  starling_address address;
  starling_address_parse("10.0.0.1:1", &address);
  address.port = port;
  return address;
}

struct Datagram {
  std::uint16_t other;  // source or destination port
  std::string bytes;
};
struct Queues {
  std::vector<Datagram> in, out;
  std::vector<char> buffers;
};

struct Member {
  Member(std::uint16_t its_port, std::uint32_t shards) : port(its_port), queues(shards) {
    const std::string name = std::to_string(port);
    const auto config = starling::test::config_of({{"node_name", name},
                                                   {"advertise", "10.0.0.1:" + name},
                                                   {"members_max", "32"},
                                                   {"shards", std::to_string(shards)},
                                                   {"encrypt_key", starling::test::first_key},
                                                   {"disable_streams", "true"},
                                                   {"detect", "1s"}});
    const std::uint8_t entropy[32] = {static_cast<std::uint8_t>(port)};
    starling_config_set_entropy(config.get(), entropy);
    EXPECT_EQ(starling_create(config.get(), nullptr, 0, 0, &handle), STARLING_OK);
  }
  Member(const Member&) = delete;
  ~Member() { starling_destroy(handle); }

  void poll(std::uint32_t shard, std::uint64_t now) {
    Queues& own = queues[shard];
    std::vector<starling_rx> rx;
    for (const Datagram& each : own.in) {
      rx.push_back({at(each.other), each.bytes.data(), each.bytes.size(), 0});
    }
    std::array<starling_tx, 32> tx{};
    const std::size_t space = starling_tx_buffer_size(handle);
    own.buffers.resize(tx.size() * space);
    for (std::size_t i = 0; i < tx.size(); ++i) {
      tx[i] = {.buffer = &own.buffers[i * space], .capacity = space};
    }
    starling_poll_result result;
    starling_poll(handle, shard, now, rx.data(), rx.size(), tx.data(), tx.size(), &result);
    own.in.erase(own.in.begin(), own.in.begin() + static_cast<std::ptrdiff_t>(result.rx_consumed));
    for (std::size_t i = 0; i < result.tx_count; ++i) {
      own.out.push_back({tx[i].to.port, {static_cast<const char*>(tx[i].buffer), tx[i].length}});
    }
  }

  const std::uint16_t port;
  std::vector<Queues> queues;  // one per shard
  starling_node* handle = nullptr;
  bool dead = false;
};

class Threads : public testing::Test {
 protected:
  Threads() {
    for (std::uint16_t port = 1; port <= members; ++port) {
      all_.emplace_back(port, port == hub_port ? 2u : 1u);
    }
    for (const std::uint32_t shard : {0u, 1u}) {
      in_each_step([this, shard] {
        for (int result = 0; result < 2; ++result) member(hub_port).poll(shard, now_);
      });
    }
    in_each_step([this] { read_table(); });
  }
  ~Threads() override {
    over_ = true;
    gate_.arrive_and_wait();
  }

  Member& member(int port) { return all_.at(static_cast<std::size_t>(port - 1)); }

  // Runs `act` on the control thread in the first step. Returns false if `done` is still false
  // after two simulated minutes.
  template <class Action, class Done>
  bool run(Action act, Done done) {
    for (int step = 0; step < 120 * steps_per_second; ++step) {
      gate_.arrive_and_wait();
      if (step == 0) act();
      for (Member& each : all_) {
        if (each.port != hub_port && !each.dead) each.poll(0, now_);
        starling_event event{.size = sizeof event};
        while (starling_next_event(each.handle, &event, 0) == 1) {
          event_counts_[event.kind] += each.port == hub_port;
        }
      }
      gate_.arrive_and_wait();
      deliver_datagrams();
      now_ += step_ns;
      if (done()) return true;
    }
    return false;
  }

  std::map<starling_event_kind, int> event_counts_;  // number of events reported, by kind
  std::map<int, starling_member_info> rows_;         // the reader thread's view, by port

 private:
  template <class Work>
  void in_each_step(Work work) {
    threads_.emplace_back([this, work] {
      for (gate_.arrive_and_wait(); !over_; gate_.arrive_and_wait()) {
        work();
        gate_.arrive_and_wait();
      }
    });
  }
  void read_table() {
    const starling_node* const hub = member(hub_port).handle;
    std::array<starling_member_info, 3> batch;
    while (const std::size_t count =
               starling_get_member_changes(hub, &cursor_, batch.data(), batch.size())) {
      for (std::size_t i = 0; i < count; ++i) rows_[batch[i].address.port] = batch[i];
    }
    for (const auto& [port, known] : rows_) {
      starling_member_info row;
      starling_get_member(hub, known.member_index, &row);
      EXPECT_EQ(row.address.port, port) << "a member must keep its index";
    }
  }
  // Delivers each datagram to a shard chosen by source port, as a NIC would.
  void deliver_datagrams() {
    for (Member& from : all_) {
      for (Queues& shard : from.queues) {
        for (Datagram& each : std::exchange(shard.out, {})) {
          std::vector<Queues>& to = member(each.other).queues;
          to[from.port % to.size()].in.push_back({from.port, std::move(each.bytes)});
        }
      }
    }
  }

  std::deque<Member> all_;
  std::uint64_t now_ = 0;
  starling_cursor cursor_{};
  bool over_ = false;
  std::barrier<> gate_{4};
  std::vector<std::jthread> threads_;
};

TEST_F(Threads, MemberLifecycleIsRaceFreeAcrossFourThreads) {
  starling_node* const hub = member(hub_port).handle;
  const auto join = [&] {
    starling_join(hub, "10.0.0.1:2");
    for (int port = 3; port <= members; ++port) starling_join(member(port).handle, "10.0.0.1:1");
  };
  ASSERT_TRUE(
      run(join, [&] { return rows_.size() == members && event_counts_[STARLING_COMPLETE] == 1; }));

  const auto send_updates = [&] {
    const char* const tags[] = {"role", "web"};
    for (int port = 1; port <= members; ++port) {
      starling_set_tags(member(port).handle, tags, 1);
      starling_broadcast(member(port).handle, "deploy", &port, sizeof port, nullptr);
    }
    starling_counters(hub);
  };
  ASSERT_TRUE(run(send_updates, [&] {
    return event_counts_[STARLING_MEMBER_UPDATE] >= members &&
           event_counts_[STARLING_USER_EVENT] == members && event_counts_[STARLING_COMPLETE] == 4;
  }));

  const auto fail_and_leave = [&] {
    member(2).dead = member(3).dead = true;
    starling_leave(member(4).handle);
  };
  ASSERT_TRUE(run(fail_and_leave, [&] {
    return rows_[2].state == STARLING_STATE_FAILED && rows_[3].state == STARLING_STATE_FAILED &&
           rows_[4].state == STARLING_STATE_LEFT;
  }));
  EXPECT_TRUE(
      run([&] { starling_leave(hub); }, [&] { return event_counts_[STARLING_COMPLETE] == 5; }));
}

}  // namespace
