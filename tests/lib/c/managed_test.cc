#include <poll.h>

#include <csignal>
#include <thread>
#include <utility>

#include "tests/lib/c/application.h"
#include "tests/support/temporary_directory.h"

namespace starling::test {
namespace {

constexpr int wait_ms = 60'000;

struct Managed {
  Managed(const std::string& name, const Options& more, bool ordering = false) {
    const Config config =
        config_of({{"node_name", name}, {"bind", "127.0.0.1:0"}, {"encrypt_key", first_key}}, more);
    if (ordering) starling_config_enable_ordering(config.get());
    result = starling_start(config.get(), &node);
  }
  ~Managed() { starling_stop(node, 0); }
  std::string address(const std::string& host = "127.0.0.1") const {
    starling_address own{};
    starling_local_address(node, &own);
    return host + ":" + std::to_string(own.port);
  }
  // Skips events until one of `kind` with `request` as its request id.
  ReportedEvent next(starling_event_kind kind, starling_request request = 0) const {
    starling_event event{.size = sizeof event};
    while (starling_next_event(node, &event, wait_ms) == 1) {
      if (event.kind == kind && event.request_id == request) return ReportedEvent(event);
    }
    ADD_FAILURE() << "no event of kind " << kind;
    return {};
  }
  void wait_for_peer() const {
    for (int joins = 0; joins < 2; ++joins) next(STARLING_MEMBER_JOIN);
  }
  void broadcast(int number) const {
    const std::string name = std::to_string(number);
    next(STARLING_COMPLETE, starling_broadcast(node, name.c_str(), nullptr, 0, nullptr));
  }
  starling_node* node = nullptr;
  int result = STARLING_OK;
};

TEST(ManagedNode, JoinsByNameListsMembersAndLeaves) {
  Managed a("a", {{"shards", "2"}}), b("b", {{"start_join", a.address("localhost")}});
  ASSERT_EQ(b.result, STARLING_OK) << starling_last_error();
  starling_member* members = nullptr;
  EXPECT_EQ(starling_members(b.node, &members), 2);
  starling_free(members);
  starling_broadcast(b.node, "last", nullptr, 0, nullptr);
  EXPECT_EQ(starling_stop(std::exchange(b.node, nullptr), wait_ms), STARLING_OK);
  EXPECT_EQ(a.next(STARLING_USER_EVENT).name, "last");
  EXPECT_EQ(a.next(STARLING_MEMBER_LEAVE).name, "b");
}

TEST(ManagedNode, StopWithoutALimitLeaves) {
  Managed a("a", {}), b("b", {{"start_join", a.address()}});
  EXPECT_EQ(starling_stop(std::exchange(b.node, nullptr), -1), STARLING_OK);
  EXPECT_EQ(a.next(STARLING_MEMBER_LEAVE).name, "b");
}

TEST(ManagedNode, CanceledThreadCompletesItsRequest) {
  const Managed a("a", {});
  std::jthread([&] {
    pthread_cancel(pthread_self());
    starling_broadcast(a.node, "last", nullptr, 0, nullptr);
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, nullptr);
  }).join();
  EXPECT_EQ(a.next(STARLING_USER_EVENT).name, "last");
}

TEST(ManagedNodeDeathTest, ExitHandlerCanSign) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");  // a new process, which has not used OpenSSL
  static Managed* signer = nullptr;
  const auto run = [] {
    std::atexit([] {
      signer->broadcast(1);
      delete signer;
      _exit(0);
    });
    signer = new Managed(
        "a", {{"sign_key", "YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWE="}, {"sign_domain", "d"}});
    std::exit(1);
  };
  EXPECT_EXIT(run(), testing::ExitedWithCode(0), "");
}

TEST(ManagedNode, StartReportsAUsedPortAndAFailedJoin) {
  const Managed a("a", {});
  EXPECT_EQ(Managed("b", {{"bind", a.address()}}).result, STARLING_ESYSTEM);
  EXPECT_EQ(Managed("b", {{"start_join", "127.0.0.1:1"}}).result, STARLING_EFAILED);
  EXPECT_TRUE(std::string(starling_last_error()).contains("127.0.0.1:1"));
}

TEST(ManagedNode, DescriptorIsReadableOnlyWhileEventsArePending) {
  const Managed a("a", {});
  pollfd events{.fd = starling_event_fd(a.node), .events = POLLIN};
  EXPECT_EQ(poll(&events, 1, wait_ms), 1);
  a.next(STARLING_READY);
  EXPECT_EQ(poll(&events, 1, 0), 0);
}

TEST(ManagedNode, SeparateRepliesPassTheUnreadEvents) {
  Managed a("a", {});
  starling_event event{};
  EXPECT_EQ(starling_reply_fd(a.node), STARLING_EUNSUPPORTED);
  EXPECT_EQ(starling_next_reply(a.node, &event), STARLING_EUNSUPPORTED);
  starling_stop(a.node, 0);
  const Config config = config_of({{"node_name", "a"}, {"bind", "127.0.0.1:0"}}, {});
  starling_config_separate_replies(config.get());
  ASSERT_EQ(starling_start(config.get(), &a.node), STARLING_OK);
  EXPECT_EQ(starling_next_reply(a.node, &event), STARLING_EINVAL);
  event.size = sizeof event;
  pollfd replies{.fd = starling_reply_fd(a.node), .events = POLLIN};
  for (const starling_event_kind kind : {STARLING_READY, STARLING_COMPLETE}) {
    if (kind == STARLING_COMPLETE) starling_broadcast(a.node, "e", nullptr, 0, nullptr);
    ASSERT_EQ(poll(&replies, 1, wait_ms), 1);
    ASSERT_EQ(starling_next_reply(a.node, &event), 1);
    EXPECT_EQ(event.kind, kind);
  }
  EXPECT_EQ(poll(&replies, 1, 0), 0);
  a.next(STARLING_READY);
  EXPECT_EQ(a.next(STARLING_USER_EVENT).name, "e");
}

TEST(ManagedNode, EventsOfConcurrentThreadsAllArrive) {
  const Managed a("a", {}), b("b", {{"start_join", a.address()}});
  a.wait_for_peer();
  std::vector<std::jthread> threads;
  for (const char* name : {"x", "y", "z"}) {
    threads.emplace_back([&b, name] {
      for (char i = 0; i < 100; ++i) EXPECT_GT(starling_broadcast(b.node, name, &i, 1, nullptr), 0);
    });
  }
  std::map<std::string, int> received;
  for (int i = 0; i < 300; ++i) {
    const ReportedEvent event = a.next(STARLING_USER_EVENT);
    ASSERT_EQ(event.text.at(0), received[event.name]++);
  }
}

TEST(ManagedNode, ApplicationThatReadsNothingStillTakesKeysAndLearnsOfItsLoss) {
  const Managed idle("a", {{"event_queue_bytes", "65536"}});
  const Managed b("b", {{"start_join", idle.address()}});
  for (int i = 0; i < 3'000; ++i) b.broadcast(i);
  std::this_thread::sleep_for(std::chrono::seconds(2));  // the application stalls
  const starling_request install = starling_keys(b.node, STARLING_KEYS_INSTALL, second_key);
  EXPECT_EQ(b.next(STARLING_COMPLETE, install).count, 2u);
  EXPECT_GT(idle.next(STARLING_OVERFLOW).count, 0u);
  EXPECT_TRUE(idle.next(STARLING_KEYS_CHANGED).pairs.contains(second_key));
}

TEST(ManagedNode, StalledApplicationReceivesEveryAckedMessage) {
  const Managed idle("a", {{"event_queue_bytes", "65536"}});
  const Managed b("b", {{"start_join", idle.address()}});
  std::this_thread::sleep_for(std::chrono::milliseconds(1100));  // the application stalls
  const std::string text(100'000, 'x');
  int acked = 0;
  for (; acked < 1'000; ++acked) {
    const starling_request request = starling_send(b.node, "a", text.data(), text.size(), 1);
    if (b.next(STARLING_COMPLETE, request).result != STARLING_OK) break;
  }
  ASSERT_TRUE(acked > 0 && acked < 1'000) << acked;
  for (; acked > 0; --acked) ASSERT_TRUE(idle.next(STARLING_MESSAGE).text == text);
}

TEST(ManagedNode, SlowReaderWithAFullQueueStillTakesKeys) {
  const Managed slow("a", {{"event_queue_bytes", "65536"}});
  const Managed b("b", {{"start_join", slow.address()}});
  slow.wait_for_peer();
  for (const std::size_t bytes : {1, 100'000}) {
    // These completions keep the reader busy, ahead of the large message.
    for (int i = 0; i < 200; ++i) starling_keys(slow.node, STARLING_KEYS_LOCAL, nullptr);
    const std::string text(bytes, 'x');
    b.next(STARLING_COMPLETE, starling_send(b.node, "a", text.data(), bytes, 1));
  }
  const std::jthread reader([&](std::stop_token stop) {
    for (starling_event event{.size = sizeof event}; !stop.stop_requested();) {
      starling_next_event(slow.node, &event, 0);
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
  });
  EXPECT_EQ(b.next(STARLING_COMPLETE, starling_keys(b.node, STARLING_KEYS_LIST, nullptr)).count,
            2u);
}

TEST(ManagedNode, OrderingContinuesWhileTheReaderIsBehind) {
  const Managed slow("a", {{"event_queue_bytes", "65536"}}, true);
  const Managed b("b", {{"start_join", slow.address()}}, true);
  slow.wait_for_peer();
  const starling_subscription all{.size = sizeof all};
  const starling_request subscription = starling_subscribe(slow.node, &all);
  // A new message replaces each one that is read, so that the backlog stays.
  const std::string text(4'096, 'x');
  const auto send = [&] {
    b.next(STARLING_COMPLETE, starling_send(b.node, "a", text.data(), text.size(), 1));
  };
  for (int i = 0; i < 5; ++i) send();
  const starling_publish_options options{.size = sizeof options, .order = STARLING_ORDER_FIFO};
  starling_publish(b.node, "e", nullptr, 0, &options);
  starling_event event{.size = sizeof event};
  for (int i = 0; i < 1'000 && event.kind != STARLING_ORDERED_EVENT; ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
    ASSERT_EQ(starling_next_event(slow.node, &event, wait_ms), 1);
    if (event.kind == STARLING_MESSAGE) send();
  }
  EXPECT_EQ(event.request_id, subscription);
  EXPECT_STREQ(event.name, "e");
}

// Reads without a timeout until that fails.
int read_to_the_end(const Managed& managed) {
  starling_event event{.size = sizeof event};
  int result = 1;
  while (result == 1) result = starling_next_event(managed.node, &event, -1);
  return result;
}

TEST(ManagedNode, WaitEndsAtAnInterruptAndAfterALeave) {
  const Managed a("a", {});
  starling_interrupt(a.node);
  EXPECT_EQ(read_to_the_end(a), STARLING_EINTR);
  a.next(STARLING_READY);
  std::jthread other([&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    starling_interrupt(a.node);
  });
  EXPECT_EQ(read_to_the_end(a), STARLING_EINTR);
  other = std::jthread([&] { starling_leave(a.node); });
  EXPECT_EQ(read_to_the_end(a), STARLING_ESTOPPED);
}

TEST(ManagedNode, HandledSignalEndsAWait) {
  const Managed a("a", {});
  std::signal(SIGUSR1, [](int) {});
  const std::jthread sender([reader = pthread_self()](std::stop_token stop) {
    for (; !stop.stop_requested(); std::this_thread::sleep_for(std::chrono::milliseconds(10)))
      pthread_kill(reader, SIGUSR1);
  });
  EXPECT_EQ(read_to_the_end(a), STARLING_EINTR);
}

TEST(ManagedNode, WaitAfterALeaveEndsOnlyAfterTheBacklog) {
  const Managed a("a", {{"event_queue_bytes", "65536"}});
  a.next(STARLING_READY);
  const std::string text(2'048, 'x');  // each event pauses the logs
  for (int i = 0; i < 25; ++i)
    ASSERT_GT(starling_broadcast(a.node, "held", text.data(), text.size(), nullptr), 0);
  const starling_request leave = starling_leave(a.node);
  int received = 0;
  bool left = false;
  for (starling_event event{.size = sizeof event}; starling_next_event(a.node, &event, -1) == 1;) {
    received += event.kind == STARLING_USER_EVENT;
    left |= event.request_id == leave;
    if (!left) std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  EXPECT_EQ(received, 25);
}

starling_request broadcast_when_possible(const Managed& sender, const std::string& name) {
  for (;; std::this_thread::yield()) {
    const starling_request id = starling_broadcast(sender.node, name.c_str(), nullptr, 0, nullptr);
    if (id != STARLING_EBUSY) return id;
  }
}

TEST(ManagedNode, StopWithUnreadEventsResumesAtTheFirstOfThem) {
  const TemporaryDirectory directory;
  const Managed a("a", {});
  Options options{
      {"start_join", a.address()}, {"data_dir", directory.path()}, {"event_queue_bytes", "65536"}};
  int sent = 0, read = 0;
  // The second run reads only some of the saved events, and the third reads all.
  for (const auto& [sends, reads] : {std::pair(3'000, 5), {0, 5}, {0, 2'990}, {1, 1}}) {
    Managed b("b", options);
    ASSERT_EQ(b.result, STARLING_OK) << starling_last_error();
    options.emplace_back("bind", b.address());
    if (sent == 0) a.wait_for_peer();
    for (int i = 0; i < sends; ++i)
      ASSERT_GT(broadcast_when_possible(a, std::to_string(sent++)), 0);
    for (int i = 0; i < reads; ++i)
      ASSERT_EQ(b.next(STARLING_USER_EVENT).name, std::to_string(read++));
    ASSERT_EQ(starling_stop(std::exchange(b.node, nullptr), read == 5 ? wait_ms : 0), STARLING_OK);
  }
  directory.write("events", "damaged");
  EXPECT_EQ(Managed("b", options).result, STARLING_ESYSTEM);
}

TEST(ManagedNode, StopThatCannotSaveTheUnreadEventsSkipsNone) {
  const TemporaryDirectory directory;
  const Managed a("a", {});
  Options options{{"start_join", a.address()}, {"data_dir", directory.path()}};
  Managed b("b", options);
  options.emplace_back("bind", b.address());
  b.next(STARLING_READY);
  a.wait_for_peer();
  a.broadcast(1);
  std::filesystem::create_directory(directory.path(".events.new"));
  EXPECT_EQ(starling_stop(std::exchange(b.node, nullptr), wait_ms), STARLING_ESYSTEM);
  EXPECT_EQ(Managed("b", options).next(STARLING_USER_EVENT).name, "1");
}

TEST(ManagedNode, BurstDoesNotOverflowTheSmallQueueOfAnActiveReaderWithAService) {
  const Managed a("a", {{"event_queue_bytes", "65536"}}, true);
  a.next(STARLING_READY);
  for (int i = 0; i < 1'000; ++i) ASSERT_GT(broadcast_when_possible(a, std::string(400, 'n')), 0);
  starling_event event{.size = sizeof event};
  for (int read = 0; read < 1'000; read += event.kind == STARLING_USER_EVENT) {
    ASSERT_EQ(starling_next_event(a.node, &event, wait_ms), 1);
    ASSERT_NE(event.kind, STARLING_OVERFLOW);
    if (read < 10) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

}  // namespace
}  // namespace starling::test
