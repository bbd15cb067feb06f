// A sequencer with a file journal, in a process that is killed repeatedly under load. Every
// acknowledged event must keep its position, and a retried event must be sequenced only once.
#include <gtest/gtest.h>

#include <array>
#include <csignal>

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/base/hash.h"
#include "io/clock.h"
#include "io/file.h"
#include "io/journal/file_store.h"
#include "io/journal/journal_thread.h"
#include "node/order/ordering.h"
#include "tests/io/journal/application_loop.h"
#include "tests/support/sanitized.h"
#include "tests/support/temporary_directory.h"
#include "wire/tags.h"

namespace starling::order {
namespace {

using namespace std::chrono_literals;

// The events are numbered from 0. The number is the payload and the client id.
struct SequencedEvent {
  std::uint64_t number = 0;
  Position position;
  bool operator==(const SequencedEvent&) const = default;
};

// The only member of a cluster. Runs in the process that is killed, and reports through a pipe.
class KilledMember final : public Host, public OutcomeListener {
 public:
  KilledMember(const std::string& directory, int pipe)
      : pipe_(pipe),
        journal_(std::make_unique<FileStore>(FileStore::Options{
                     .directory = directory, .writer = "s", .segment_bytes = 20'000}),
                 {.post = loop_.handle()}),
        ordering_({.self = "s", .seed = static_cast<std::uint64_t>(getpid()), .journal = &journal_},
                  {}, *this, now()) {
    // Skips the wait for peers.
    for (; ordering_.sequencer_state() != SequencerState::serving; skipped_ += 250ms) poll();
  }

  // Reports the outcomes.
  [[noreturn]] void publish_from(std::uint64_t next) {
    const std::shared_ptr<OutcomeListener> listener(this, [](OutcomeListener*) {});
    for (;; poll()) {
      for (; pending_ < 20; ++pending_, ++next) {
        const std::string id = std::to_string(next);
        const Publication event{.order = Order::total,
                                .topic = "web",
                                .name = "go",
                                .payload = as_bytes(id),
                                .client_id = id,
                                .timeout = 10min};
        CHECK(ordering_.publish(now(), event, listener, next).has_value());
      }
    }
  }
  // Reports the journal's events.
  [[noreturn]] void consume() {
    const auto consumer = ordering_.subscribe(now(), {.oldest = true}).value();
    for (;; poll()) {
      while (const Delivery* const delivery = consumer->next()) {
        if (delivery->kind == Delivery::Kind::progress) continue;
        CHECK(delivery->kind == Delivery::Kind::event);
        report({std::stoull(std::string(as_text(delivery->payload))), delivery->position});
      }
    }
  }

 private:
  // The wall clock stands still, so that only the journal keeps positions unique.
  Now now() const { return {.at = io::MonotonicClock::now() + skipped_, .wall_us = 1'000'000}; }
  void poll() {
    ordering_.poll(now());
    loop_.run_once(1ms);
  }
  void report(const SequencedEvent& event) const {
    CHECK(write(pipe_, &event, sizeof event) == sizeof event);
  }

  void on_outcome(std::uint64_t tag, const Outcome& outcome) override {
    CHECK(outcome.error.empty());
    --pending_;
    report({tag, outcome.position});
  }
  void broadcast(const commands::UserEvent& event) override {
    loop_.handle()([this, name = std::string(event.name), auxiliary = event.auxiliary,
                    payload = std::string(as_text(event.content())),
                    stamp = std::string(as_text(event.stamp))] {
      ordering_.on_event(now().at, {.name = name,
                                    .payload = as_bytes(payload),
                                    .stamp = as_bytes(stamp),
                                    .sender = static_cast<std::uint64_t>(hash_name("s")),
                                    .auxiliary = auxiliary});
      ordering_.on_broadcast_done({});
    });
  }
  void advertise(std::string_view topics, std::uint64_t) override {
    loop_.handle()([this, list = std::string(topics)] {
      std::array<std::byte, 64> meta;
      Writer out(meta);
      encode_meta(std::array{Tag{sequencer_tag, list}}, out);
      ordering_.on_member(
          now().at, {.status = MemberStatus::alive, .name = "s", .meta = out.written()}, true);
    });
  }
  void send(std::string_view, Bytes) override {}
  void reply(const ReplyTo&, Bytes) override {}
  void send_to_random_peer(Bytes) override {}
  void request_poll() override {}
  void deliver(const Delivery&) override {}
  void on_space() override {}
  void log(Severity, const char*, std::string_view) override {}

  int pipe_;
  Duration skipped_{};
  int pending_ = 0;
  test::ApplicationLoop loop_;
  JournalThread journal_;
  Ordering ordering_;
};

// Runs `work` in a new process, and kills it `delay` after its first `count` reports.
template <class Work>
std::vector<SequencedEvent> run_and_kill(const std::string& directory, std::size_t count,
                                         std::chrono::microseconds delay, Work work) {
  std::array<int, 2> ends{};
  CHECK(pipe(ends.data()) == 0);
  const io::File ours(ends[0]);
  const pid_t child = fork();
  CHECK(child >= 0);
  if (child == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    alarm(60);
    KilledMember member(directory, ends[1]);
    work(member);
  }
  close(ends[1]);
  std::vector<SequencedEvent> events;
  for (SequencedEvent event; read(ours.descriptor(), &event, sizeof event) == sizeof event;) {
    events.push_back(event);
    if (events.size() != count) continue;
    usleep(static_cast<useconds_t>(delay.count()));
    kill(child, SIGKILL);
  }
  waitpid(child, nullptr, 0);
  return events;
}

TEST(KilledSequencers, KeepOneOrder) {
  constexpr int kills = starling::test::sanitized ? 26 : 200;
  const test::TemporaryDirectory directory;
  std::vector<SequencedEvent> acknowledged;
  for (int round = 0; round < kills; ++round) {
    const auto events =
        run_and_kill(directory.path("j"), 1, round % 13 * 150us,
                     [&](KilledMember& member) { member.publish_from(acknowledged.size()); });
    ASSERT_FALSE(events.empty());
    acknowledged.insert(acknowledged.end(), events.begin(), events.end());
  }
  auto consumed = run_and_kill(directory.path("j"), acknowledged.size(), 0us,
                               [](KilledMember& member) { member.consume(); });
  for (std::size_t i = 0; i < consumed.size(); ++i) {
    ASSERT_EQ(consumed[i].number, i);
    ASSERT_TRUE(i == 0 || consumed[i - 1].position < consumed[i].position);
  }
  consumed.resize(acknowledged.size());  // the last events may be durable but unacknowledged
  EXPECT_EQ(consumed, acknowledged);
}

}  // namespace
}  // namespace starling::order
