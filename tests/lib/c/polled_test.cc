// The polled node, from an application's point of view.
#include <sys/wait.h>

#include "tests/lib/c/cluster.h"
#include "wire/messages.h"
#include "wire/serf_messages.h"

namespace starling::test {
namespace {

const std::set<std::string> all_names{"a", "b", "c"};

TEST_F(Cluster, ThreeNodesJoinOverUdpOnly) {
  Program& a = start("a", 1);
  Program& b = start("b", 2);
  Program& c = start("c", 3);
  ASSERT_GT(join(b, 1), 0);
  ASSERT_GT(join(c, 1), 0);
  run(3000);
  for (const Program* each : {&a, &b, &c}) EXPECT_EQ(names(*each, STARLING_MEMBER_JOIN), all_names);
  EXPECT_EQ(completed(b), 1);
}

TEST_F(Cluster, NodesJoinOverApplicationStreams) {
  Program& a = start("a", 1, with_streams);
  Program& b = start("b", 2, with_streams);
  ASSERT_GT(join(b, 1), 0);
  run(500);
  EXPECT_EQ(names(a, STARLING_MEMBER_JOIN), (std::set<std::string>{"a", "b"}));
  EXPECT_EQ(names(b, STARLING_MEMBER_JOIN), (std::set<std::string>{"a", "b"}));
  EXPECT_GT(accepted_, 0u);
}

TEST_F(Cluster, ReportsTagsUserEventsFailureAndLeave) {
  Program& a = start("a", 1);
  Program& b = start("b", 2);
  Program& c = start("c", 3);
  join(b, 1);
  join(c, 1);
  run(3000);
  const char* const tags[] = {"role", "web"};
  EXPECT_GT(starling_set_tags(b.node, tags, 1), 0);
  EXPECT_GT(broadcast(c, "deploy", "v2"), 0);
  run(1000);
  ASSERT_EQ(names(a, STARLING_MEMBER_UPDATE), std::set<std::string>{"b"});
  std::uint32_t number = 0;
  for (const ReportedEvent& reported : a.reported) {
    if (reported.kind == STARLING_MEMBER_UPDATE) {
      EXPECT_EQ(reported.pairs.at("role"), "web");
      number = reported.member_index;
    }
    if (reported.kind == STARLING_USER_EVENT) {
      EXPECT_EQ(reported.name + reported.text, "deployv2");
    }
  }
  EXPECT_EQ(names(a, STARLING_USER_EVENT).size(), 1u);

  b.reached = false;
  run(1100);
  EXPECT_EQ(names(a, STARLING_MEMBER_FAILED), std::set<std::string>{"b"})
      << "within the detection time";
  starling_member_info row;
  ASSERT_EQ(starling_get_member(a.node, number, &row), 1);
  EXPECT_EQ(row.state, STARLING_STATE_FAILED);
  EXPECT_EQ(row.address.port, 2);

  EXPECT_EQ(finish(c, starling_leave(c.node)).result, STARLING_OK);
  EXPECT_EQ(names(a, STARLING_MEMBER_LEAVE), std::set<std::string>{"c"});
}

TEST_F(Cluster, NodeWithoutKeyCannotJoinEncryptedCluster) {
  Program& a = start("a", 1, {{"encrypt_key", first_key}});
  Program& b = start("b", 2, {{"encrypt_key", first_key}});
  Program& keyless = start("c", 3);
  join(b, 1);
  join(keyless, 1);
  run(3000);
  EXPECT_EQ(names(a, STARLING_MEMBER_JOIN), (std::set<std::string>{"a", "b"}));
  EXPECT_EQ(names(keyless, STARLING_MEMBER_JOIN), std::set<std::string>{"c"});
  auto counters = finish(a, starling_counters(a.node)).pairs;
  const int failed = std::stoi(counters["packets_decrypt_failed"]);
  EXPECT_GT(failed, 0) << "the unencrypted packets must be counted";
  EXPECT_GT(std::stoi(counters["packets_in"]), failed);
}

TEST_F(Cluster, PollReturnsBusyWhileStreamOpsArePending) {
  Program& a = start("a", 1, with_streams);
  join(a, 2);
  starling_poll_result result;
  EXPECT_EQ(starling_poll(a.node, 0, now_, nullptr, 0, a.tx.data(), 8, &result), STARLING_OK);
  EXPECT_EQ(starling_poll(a.node, 0, now_, nullptr, 0, a.tx.data(), 8, &result), STARLING_EBUSY);
  starling_stream_op op;
  ASSERT_EQ(starling_next_stream_op(a.node, &op), 1);
  EXPECT_EQ(op.action, STARLING_STREAM_CONNECT);
}

TEST_F(Cluster, PollStaysWithinRxAndTxCounts) {
  Program& a = start("a", 1);
  join(start("b", 2), 1);
  run(1);
  const std::string ping = wire_[1].at(0).bytes;
  const std::vector<starling_rx> rx(200, {at(2), ping.data(), ping.size(), 0});
  for (const std::size_t buffers : {8, 20, 64}) {
    std::vector<starling_tx> tx = a.tx;
    tx.resize(buffers);
    std::size_t answers = 0;
    starling_poll_result result;
    for (std::size_t left = rx.size(); left > 0; left -= result.rx_consumed) {
      ASSERT_EQ(starling_poll(a.node, 0, now_, rx.data(), left, tx.data(), buffers, &result),
                STARLING_OK);
      ASSERT_GT(result.rx_consumed, 0u);
      ASSERT_LE(result.rx_consumed, std::min<std::size_t>(left, 64));
      EXPECT_LE(result.tx_count, buffers);
      EXPECT_TRUE(result.rx_consumed == left || result.deadline_ns == now_)
          << "remaining work must be due immediately";
      answers += result.tx_count;
    }
    EXPECT_EQ(answers, rx.size());
  }
}

// Returns a budget whose clock advances by one unit per step.
starling_budget budget_of_steps(std::uint64_t& steps, std::uint64_t until) {
  const auto clock = [](void* count) { return ++*static_cast<std::uint64_t*>(count); };
  return {.size = sizeof(starling_budget), .clock = clock, .context = &steps, .until = until};
}

TEST_F(Cluster, PollStopsWhenBudgetIsSpent) {
  Program& a = start("a", 1);
  join(start("b", 2), 1);
  run(1);
  const std::string ping = wire_[1].at(0).bytes;
  const std::vector<starling_rx> rx(40, {at(2), ping.data(), ping.size(), 0});
  starling_poll_result result;
  const auto steps_of_poll = [&](std::size_t datagrams, std::uint64_t until) {
    std::uint64_t steps = 0;
    const starling_budget budget = budget_of_steps(steps, until);
    starling_poll_budget(a.node, 0, now_, rx.data(), datagrams, a.tx.data(), 64, &budget, &result);
    EXPECT_EQ(result.deadline_ns, now_) << "remaining work must be due immediately";
    return steps;
  };
  steps_of_poll(rx.size(), 5);
  EXPECT_EQ(result.rx_consumed, 5u);
  for (int i = 0; i < 20; ++i) starling_counters(a.node);
  EXPECT_EQ(steps_of_poll(0, 7), 7u);
  now_ += 100'000 * millisecond;  // all timers are due
  EXPECT_EQ(steps_of_poll(0, 0), 2u) << "a command and a timer";
  EXPECT_EQ(steps_of_poll(rx.size(), 0), 3u) << "a command, a timer and a datagram";
}

TEST_F(Cluster, TimersYieldBrieflyToInputDeferredByBudget) {
  Program& a = start("a", 1);
  join(start("b", 2), 1);
  run(3000);
  starling_poll_result result;
  starling_poll(a.node, 0, now_, nullptr, 0, a.tx.data(), 64, &result);
  const std::vector<starling_rx> rx(2, {at(2), "?", 1, 0});
  // Run for one probe interval, so that timers expire.
  for (const std::uint64_t end = now_ + 1000 * millisecond; result.deadline_ns < end;) {
    now_ = result.deadline_ns;
    std::uint64_t steps = 0;
    const starling_budget none = budget_of_steps(steps, 0);
    starling_poll_budget(a.node, 0, now_, rx.data(), 2, a.tx.data(), 64, &none, &result);
    EXPECT_EQ(steps, 1u) << "a datagram, and no timer";
    starling_poll(a.node, 0, now_, nullptr, 0, a.tx.data(), 64, &result);
    result.deadline_ns = std::max(result.deadline_ns, now_ + 1000);
  }
}

TEST_F(Cluster, ZeroBudgetStarvesNoWork) {
  std::uint64_t steps = 0;
  const starling_budget none = budget_of_steps(steps, 0);
  budget_ = &none;
  start("a", 1);
  Program& b = start("b", 2);
  Program& c = start("c", 3);
  join(b, 1);
  join(c, 1);
  run(4000);
  EXPECT_EQ(names(b, STARLING_MEMBER_JOIN), all_names);
  c.reached = false;
  run(1100);
  EXPECT_EQ(names(b, STARLING_MEMBER_FAILED), std::set<std::string>{"c"});
}

TEST_F(Cluster, MinimumTxBuffersSufficeForJoinAndDetection) {
  Program& a = start("a", 1);
  Program& b = start("b", 2);
  Program& c = start("c", 3);
  for (Program* each : {&a, &b, &c}) each->tx.resize(8);
  join(b, 1);
  join(c, 1);
  run(4000);
  EXPECT_EQ(names(b, STARLING_MEMBER_JOIN), all_names);
  c.reached = false;
  run(1100);
  EXPECT_EQ(names(b, STARLING_MEMBER_FAILED), std::set<std::string>{"c"});
  starling_poll_result result;
  EXPECT_EQ(starling_poll(a.node, 0, now_, nullptr, 0, a.tx.data(), 7, &result), STARLING_EINVAL);
}

TEST_F(Cluster, CreateRejectsSmallMisalignedAndUsedMemory) {
  const Config settings = config("a", 1);
  const std::size_t bytes = starling_footprint(settings.get());
  struct alignas(64) Line {
    char bytes[64];
  };
  std::vector<Line> lines(bytes / 64 + 2);
  char* const memory = reinterpret_cast<char*>(lines.data());
  starling_node* node = nullptr;
  EXPECT_EQ(starling_create(settings.get(), memory, bytes - 1, 0, &node), STARLING_ENOMEM);
  EXPECT_EQ(starling_create(settings.get(), memory + 8, bytes, 0, &node), STARLING_ENOMEM);
  memory[bytes - 1] = 1;
  EXPECT_EQ(starling_create(settings.get(), memory, bytes, 0, &node), STARLING_ENOTZEROED);
  memory[bytes - 1] = 0;
  ASSERT_EQ(starling_create(settings.get(), memory, bytes, 0, &node), STARLING_OK);
  starling_destroy(node);
  EXPECT_EQ(starling_create(settings.get(), memory, bytes, 0, &node), STARLING_ENOTZEROED);
  EXPECT_EQ(node, nullptr);
}

TEST_F(Cluster, MisuseOfPollReturnsANamedError) {
  Program& a = start("a", 1);
  starling_poll_result result;
  const auto poll_at = [&](std::uint64_t now, const starling_budget* budget = nullptr) {
    return starling_poll_budget(a.node, 0, now, nullptr, 0, a.tx.data(), 8, budget, &result);
  };
  EXPECT_EQ(starling_poll(a.node, 7, now_, nullptr, 0, a.tx.data(), 8, &result), STARLING_EINVAL);
  EXPECT_EQ(starling_poll(nullptr, 0, now_, nullptr, 0, a.tx.data(), 8, &result), STARLING_EINVAL);
  EXPECT_EQ(starling_poll(a.node, 0, now_, nullptr, 0, nullptr, 8, &result), STARLING_EINVAL);
  EXPECT_EQ(starling_event_fd(a.node), STARLING_EUNSUPPORTED);
  --a.tx[7].capacity;
  EXPECT_EQ(poll_at(now_), STARLING_EBUFFER);
  ++a.tx[7].capacity;
  EXPECT_EQ(poll_at(now_ - 1), STARLING_ECLOCK);

  // The budget's clock runs within a poll, as a second thread could.
  int inner = STARLING_OK;
  std::function<void()> reenter = [&] { inner = poll_at(now_); };
  const auto clock = [](void* call) {
    (*static_cast<std::function<void()>*>(call))();
    return std::uint64_t{0};
  };
  const starling_budget budget{sizeof budget, clock, &reenter, 1};
  starling_counters(a.node);
  EXPECT_EQ(poll_at(now_, &budget), STARLING_OK);
  EXPECT_EQ(inner, STARLING_ECONCURRENT);

  const pid_t child = fork();
  if (child == 0) _exit(poll_at(now_) != STARLING_EFORK || broadcast(a, "x") != STARLING_EFORK);
  int status = -1;
  waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
}

TEST_F(Cluster, EventStructOfAnOlderHeaderIsNotOverrun) {
  Program& a = start("a", 1);
  starling_poll_result result;
  starling_poll(a.node, 0, now_, nullptr, 0, a.tx.data(), 8, &result);
  struct Short {
    std::size_t size = offsetof(starling_event, address);
    char rest[200];
  } event;
  std::memset(event.rest, 0x55, sizeof event.rest);
  ASSERT_EQ(starling_next_event(a.node, reinterpret_cast<starling_event*>(&event), 0), 1);
  EXPECT_EQ(event.rest[sizeof event.rest - 1], 0x55);
  EXPECT_EQ(event.rest[offsetof(starling_event, address) - sizeof event.size], 0x55);
}

TEST_F(Cluster, ClockMayStartAtAnyValue) {
  constexpr std::uint64_t half = std::uint64_t{1} << 63;
  for (const std::uint64_t start : {std::uint64_t{0}, half - 1000 * millisecond, half}) {
    now_ = start;
    Program& a = this->start("a", 1);
    Program& b = this->start("b", 2);
    join(b, 1);
    run(2000);
    EXPECT_EQ(names(a, STARLING_MEMBER_JOIN), (std::set<std::string>{"a", "b"})) << start;
    EXPECT_EQ(completed(b), 1) << start;
    starling_poll_result result{};
    starling_poll(a.node, 0, now_, nullptr, 0, a.tx.data(), a.tx.size(), &result);
    EXPECT_LE(result.deadline_ns - now_, 1000 * millisecond) << start;
    for (auto& [port, program] : programs_) starling_destroy(program.node);
    programs_.clear();
  }
}

TEST_F(Cluster, StreamEventWithUnknownChangeIsRejected) {
  start("a", 1, with_streams);
  for (const int change : {-1, 6, 256}) {
    starling_stream_event event{};
    std::memcpy(&event.change, &change, sizeof change);
    EXPECT_EQ(starling_on_stream(programs_[1].node, now_, &event), STARLING_EINVAL) << change;
  }
}

TEST_F(Cluster, AcceptedStreamCannotBeReportedAsConnected) {
  start("a", 1, with_streams);
  starling_stream_event event{};
  event.stream = 1u << 31;
  ASSERT_EQ(starling_on_stream(programs_[1].node, now_, &event), STARLING_OK);
  event.change = STARLING_STREAM_CONNECTED;
  EXPECT_EQ(starling_on_stream(programs_[1].node, now_, &event), STARLING_EINVAL);
}

TEST_F(Cluster, DisableStreamsPreventsConnections) {
  start("a", 1);
  join(start("b", 2), 1);
  run(5000);
  EXPECT_EQ(accepted_, 0u) << "not even liveness connections";
  starling_stream_event accepted{};
  accepted.stream = 1u << 31;
  EXPECT_EQ(starling_on_stream(programs_[1].node, now_, &accepted), STARLING_EINVAL);
}

// Peers drop an event whose Lamport time is hundreds behind, so a new node must catch up its clock.
TEST_F(Cluster, EventFromNewNodeInBusyClusterIsDelivered) {
  for (const Options& streams : {Options(), with_streams}) {
    Program& a = start("a", 1, streams);
    join(start("c", 3, streams), 1);
    run(1000);
    for (int i = 0; i < 600; ++i) {
      broadcast(a, "old", std::to_string(i));
      run(5);
    }
    Program& b = start("b", 2, streams);
    join(b, 1);
    run(20);
    ASSERT_EQ(completed(b), 1);
    const std::string longest(427, 'x');
    EXPECT_GT(broadcast(b, "new", longest), 0);
    run(40'000);
    EXPECT_TRUE(names(a, STARLING_USER_EVENT).contains("new"));
    EXPECT_EQ(names(b, STARLING_USER_EVENT), std::set<std::string>{"new"})
        << "events from before the join must be skipped";
    for (auto& [port, program] : programs_) starling_destroy(program.node);
    programs_.clear();
  }
}

// A seed that itself skipped old events has the same empty event checksum as the joining node.
TEST_F(Cluster, JoinThroughRecentJoinerSyncsClockAndSkipsOldEvents) {
  Program& a = start("a", 1);
  for (int i = 0; i < 600; ++i) {
    broadcast(a, "old", std::to_string(i));
    run(5);
  }
  join(start("b", 2), 1);
  run(100);
  Program& c = start("c", 3);
  join(c, 2);
  run(20);
  ASSERT_EQ(completed(c), 1);
  broadcast(c, "new");
  run(40'000);
  EXPECT_TRUE(names(a, STARLING_USER_EVENT).contains("new"));
  EXPECT_EQ(names(c, STARLING_USER_EVENT), std::set<std::string>{"new"});
}

TEST_F(Cluster, FirstNodeRecoversMissedEventAfterFailedJoin) {
  Program& a = start("a", 1);
  join(a, 9);
  run(3000);
  ASSERT_EQ(completed(a, STARLING_ETIMEOUT), 1);
  Program& b = start("b", 2);
  join(b, 1);
  run(3000);
  a.reached = false;
  broadcast(b, "missed by gossip");
  run(200);
  a.reached = true;
  run(5000);
  EXPECT_TRUE(names(a, STARLING_USER_EVENT).contains("missed by gossip"));
}

TEST_F(Cluster, SecondJoinDoesNotSkipEventsSentAfterFirstJoin) {
  Program& a = start("a", 1);
  join(start("b", 2), 1);
  run(3000);
  Program& c = start("c", 3);
  join(c, 1);
  join(c, 2);
  run(20);
  ASSERT_GT(completed(c), 0);
  c.reached = false;
  broadcast(a, "missed by gossip");
  run(200);
  c.reached = true;
  run(5000);
  EXPECT_TRUE(names(c, STARLING_USER_EVENT).contains("missed by gossip"));
}

TEST_F(Cluster, GossipedEventAboveSerfMaximumSizeIsReportedAsGap) {
  Program& a = start("a", 1);
  std::uint64_t time = 0;
  const auto reported = [&](std::size_t name_bytes, std::size_t payload_bytes) {
    const std::string name(name_bytes, 'n'), payload(payload_bytes, 'p');
    std::vector<std::byte> buffer(60'000);
    Writer out(buffer);
    out.u8(static_cast<std::uint8_t>(MessageType::user));
    encode(UserEvent{.time = LamportTime{++time}, .name = name, .payload = as_bytes(payload)}, out);
    wire_[1].push_back({9, std::string(as_text(out.written()))});
    a.reported.clear();
    run(1000);
    EXPECT_NE(names(a, STARLING_USER_EVENT).empty(), names(a, STARLING_USER_EVENT_GAP).empty());
    return std::ranges::any_of(a.reported, [&](const ReportedEvent& each) {
      EXPECT_TRUE(each.kind != STARLING_USER_EVENT || each.name + each.text == name + payload);
      return each.kind == STARLING_USER_EVENT;
    });
  };
  EXPECT_TRUE(reported(9'216, 0));
  EXPECT_TRUE(reported(1, 9'215));
  EXPECT_FALSE(reported(1, 9'216));
  EXPECT_FALSE(reported(10, 30'000));
  EXPECT_FALSE(reported(18'431, 30'000));
}

TEST_F(Cluster, MultiShardDeadlineIsAtMostOneMillisecond) {
  Program& a = start("a", 1, {{"shards", "2"}});
  for (const std::uint32_t shard : {0u, 1u}) {
    starling_poll_result result{};
    starling_poll(a.node, shard, now_, nullptr, 0, a.tx.data(), a.tx.size(), &result);
    EXPECT_LE(result.deadline_ns - now_, millisecond);
  }
}

}  // namespace
}  // namespace starling::test
