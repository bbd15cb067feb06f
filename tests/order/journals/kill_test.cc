// A sequencer with a file journal, in a process that is killed repeatedly under load. Every event
// must be sequenced once, in one unbroken order, even if the directory is replaced by a stale copy.
#include <gtest/gtest.h>

#include <array>
#include <csignal>
#include <filesystem>
#include <map>
#include <string>

#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "io/clock.h"
#include "io/file.h"
#include "order/journals/file_store.h"
#include "order/journals/journal_thread.h"
#include "order/publisher.h"
#include "order/sequencer.h"
#include "tests/order/journals/application_loop.h"
#include "tests/support/sanitized.h"
#include "tests/support/temporary_directory.h"

namespace starling::order {
namespace {

using namespace std::chrono_literals;

using DirectMessageBuffer = std::array<std::byte, direct_message_bytes_max>;

// Returns an empty span on timeout.
Bytes receive_direct_message(int socket, Duration at_most, DirectMessageBuffer& buffer) {
  pollfd entry{.fd = socket, .events = POLLIN};
  if (poll(&entry, 1, static_cast<int>(at_most / 1ms)) <= 0) return {};
  const ssize_t size = recv(socket, buffer.data(), buffer.size(), MSG_DONTWAIT);
  return Bytes(buffer).first(size > 0 ? static_cast<std::size_t>(size) : 0);
}
void send_direct_message(int socket, Bytes message) {  // best effort
  static_cast<void>(send(socket, message.data(), message.size(), MSG_DONTWAIT | MSG_NOSIGNAL) > 0);
}

struct KilledOptions {
  std::string directory;
  // Peers queried during recovery. There is one.
  std::uint32_t asked = 1;
  // Freezes the clock, so that only the journal and the peer keep ids unique.
  bool clock_stands = false;
};

// Runs in the process that is killed.
class KilledSequencer final : public DirectSender, public Sequencer::Delegate {
 public:
  KilledSequencer(const KilledOptions& options, int socket)
      : options_(options),
        socket_(socket),
        journal_(std::make_unique<FileStore>(FileStore::Options{
                     .directory = options.directory, .writer = "s", .segment_bytes = 20'000}),
                 loop_.handle()),
        sequencer_({.asked = options.asked, .recovering = 1h}, journal_, *this, *this, keys_,
                   io::MonotonicClock::now()) {}

  [[noreturn]] void run() {
    for (;;) {
      DirectMessageBuffer buffer;
      const Bytes message = receive_direct_message(socket_, 1ms, buffer);
      const Instant now = io::MonotonicClock::now();
      if (!message.empty()) sequencer_.on_direct_message(now, {.proven = true}, message);
      while (loop_.run_once(0s)) {
      }
      const auto clock = static_cast<std::uint64_t>(now.time_since_epoch() / 1us);
      sequencer_.poll(now, Hlc{options_.clock_stands ? 1 : clock});
    }
  }

 private:
  void send(std::string_view, Bytes) override {}
  void send_to_random_peer(Bytes message) override { send_direct_message(socket_, message); }
  void reply(const ReplyTo&, Bytes message) override { send_direct_message(socket_, message); }
  Duration spread_time() override { return 1h; }
  bool has(std::string_view, Hlc) override { return true; }
  void gossip(const StampedEvent&) override {}
  void on_state(Sequencer::State, std::string_view) override {}

  KilledOptions options_;
  int socket_;
  test::ApplicationLoop loop_;
  JournalThread journal_;
  TokenKeys keys_;
  Sequencer sequencer_;
};

class RetryingPublisher final : public DirectSender, public Publisher::Delegate {
 public:
  void publish() {
    const auto taken =
        publisher_.publish(io::MonotonicClock::now(), {.topic = "web",
                                                       .name = "go",
                                                       .payload = as_bytes("now"),
                                                       .hlc = Hlc{clock + ++published},
                                                       .timeout = 10min});
    ASSERT_TRUE(taken);
  }
  void poll(int with) {
    socket_ = with;
    publisher_.poll(io::MonotonicClock::now());
    DirectMessageBuffer buffer;
    const Bytes message = receive_direct_message(socket_, 1ms, buffer);
    if (message.empty() || publisher_.on_direct_message(io::MonotonicClock::now(), message)) return;
    const auto read = decode_order_message(message);
    ASSERT_TRUE(read);
    const auto* const heads_request = std::get_if<HeadsRequest>(&*read);
    if (heads_request == nullptr) return;
    std::vector<std::pair<std::string, Hlc>> positions;
    if (!before.empty()) positions.emplace_back("web", before.rbegin()->first);
    DirectMessageBuffer answer;
    Writer out(answer);
    put_heads(*heads_request, positions, out);
    send_direct_message(socket_, out.written());
  }

  std::uint64_t published = 0, sequenced = 0;
  std::map<Hlc, Hlc> before;  // predecessor of each assigned id
  int twice = 0;              // ids that were assigned twice

 private:
  void send(std::string_view, Bytes message) override { send_direct_message(socket_, message); }
  void send_to_random_peer(Bytes) override {}
  void reply(const ReplyTo&, Bytes) override {}
  std::string_view sequencer_of(std::string_view, std::uint32_t) override { return "s"; }
  void on_sequenced(std::uint64_t, const StampedEvent& event) override {
    ++sequenced;
    const auto stamp = decode_stamp(event.stamp);
    if (!before.emplace(stamp->hlc, stamp->before).second) ++twice;
  }
  void on_failure(std::uint64_t, Publisher::Failure, std::string_view why) override {
    ADD_FAILURE() << why;
  }

  // So far ahead that the sequencer does not follow it.
  static constexpr std::uint64_t clock = 1'000'000'000'000'000;

  int socket_ = -1;
  Publisher publisher_{{.self = "me", .repeat = 3ms}, *this, *this};
};

// Publishes until an event is sequenced and a few milliseconds more, then kills the sequencer. With
// `last`, runs until all events are sequenced.
void run_and_kill(const KilledOptions& options, RetryingPublisher& publisher, int polls_left,
                  bool last = false) {
  std::array<int, 2> ends{};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()), 0);
  const io::File ours(ends[0]);
  io::File its(ends[1]);
  const pid_t sequencer = fork();
  ASSERT_GE(sequencer, 0);
  if (sequencer == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    KilledSequencer(options, its.descriptor()).run();
  }
  its.close();
  const std::uint64_t sequenced = publisher.sequenced;
  const Instant give_up = io::MonotonicClock::now() + 1min;
  while (io::MonotonicClock::now() < give_up) {
    // Bounds the backlog, which the last process could not clear on a busy machine.
    constexpr std::uint64_t unsequenced_max = 500;
    if (!last && publisher.published - publisher.sequenced < unsequenced_max) publisher.publish();
    publisher.poll(ours.descriptor());
    if (last && publisher.sequenced == publisher.published) break;
    if (!last && publisher.sequenced > sequenced && polls_left-- <= 0) break;
  }
  kill(sequencer, SIGKILL);
  waitpid(sequencer, nullptr, 0);
}

void expect_one_order(const RetryingPublisher& publisher) {
  EXPECT_EQ(publisher.twice, 0);
  EXPECT_EQ(publisher.before.size(), publisher.published);
  Hlc last{};
  for (const auto& [hlc, before] : publisher.before) {
    EXPECT_EQ(before, last) << "each names the one before it";
    last = hlc;
  }
}

TEST(KilledSequencers, KeepOneOrder) {
  constexpr int kills = starling::test::sanitized ? 26 : 200;
  const test::TemporaryDirectory directory;
  const KilledOptions options{.directory = directory.path("j")};
  RetryingPublisher publisher;
  for (int round = 0; round < kills; ++round) run_and_kill(options, publisher, round % 13);
  run_and_kill(options, publisher, 0, true);
  expect_one_order(publisher);
  EXPECT_GT(publisher.published, 2u * kills);
}

// Every third process finds the directory as it was two processes earlier.
void run_on_old_copies(const KilledOptions& options, RetryingPublisher& publisher) {
  const std::string copy = options.directory + ".copy";
  for (int round = 0; round < 12; ++round) {
    if (round % 3 == 1) std::filesystem::copy(options.directory, copy);
    run_and_kill(options, publisher, 5);
    if (round % 3 != 2) continue;
    std::filesystem::remove_all(options.directory);
    std::filesystem::rename(copy, options.directory);
  }
  run_and_kill(options, publisher, 0, true);
}

TEST(KilledSequencers, NeverReuseAnIdAfterStaleDisk) {
  const test::TemporaryDirectory directory;
  RetryingPublisher publisher;
  run_on_old_copies({.directory = directory.path("j"), .clock_stands = true}, publisher);
  expect_one_order(publisher);
}

// Shows that the previous test can fail.
TEST(KilledSequencers, ReuseIdsWithoutRecovery) {
  const test::TemporaryDirectory directory;
  RetryingPublisher publisher;
  run_on_old_copies({.directory = directory.path("j"), .asked = 0, .clock_stands = true},
                    publisher);
  EXPECT_GT(publisher.twice, 0);
}

}  // namespace
}  // namespace starling::order
