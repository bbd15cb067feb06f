// Measures the cost of a large cluster's snapshot and the latency that compaction adds.
//
//     snapshot_bench [--members N] [--rounds N] [--directory PATH]
//
// Each round uses N members (default a million) and the disk under PATH (default "."):
//   lines       writes N joins to disk through Snapshot and its writer thread
//   compaction  compacts a file of twice the needed size, while one member fails or rejoins per
//               loop iteration and a thread pings a live engine
//   recovery    loads the compacted file
// Each time is also divided by a baseline from the same round: a sequential write of as many bytes
// with one final sync. Prints the medians over the rounds (default 5). Also prints the latency of
// acks and of calls posted to the control thread's loop, without and with a running compaction.
#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

#include <fcntl.h>
#include <malloc.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/cluster/engine_runner.h"
#include "agent/dns/addresses.h"
#include "agent/snapshot/snapshot.h"
#include "bench/samples.h"
#include "io/open.h"
#include "wire/base/check.h"

namespace starling::bench {
namespace {

using namespace std::chrono_literals;
using agent::EventLoop;
using agent::Log;
using agent::LogLevel;
using agent::MembersMirror;
using agent::Snapshot;

constexpr std::size_t piece_bytes = 64 * 1024;

double seconds_since(Instant start) {
  return std::chrono::duration<double>(EventLoop::now() - start).count();
}

std::size_t status_kib(std::string_view field) {
  std::ifstream file("/proc/self/status");
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with(field)) return std::stoul(line.substr(line.find(':') + 1));
  }
  return 0;
}
// Resets VmHWM. Trims the heap first, so that reuse of freed memory does not hide new allocations.
void reset_peak() {
  malloc_trim(0);
  std::ofstream("/proc/self/clear_refs") << "5";
}

struct Members {
  explicit Members(std::uint32_t count) {
    for (std::uint32_t number = 0; number < count; ++number) samples.emplace_back(number);
  }
  // The event's name is valid for the lifetime of this object.
  events::Member event(std::uint32_t number, MemberEventKind change) const {
    events::Member event;
    event.name = samples[number].name();
    event.status = change == MemberEventKind::join ? MemberStatus::alive : MemberStatus::failed;
    event.change = change;
    event.endpoint = {IpAddress(samples[number].alive(1).address), 7946};
    return event;
  }
  std::string line(std::uint32_t number) const {
    const events::Member join = event(number, MemberEventKind::join);
    return fmt::format("alive: {} {}\n", join.name, agent::format_endpoint(join.endpoint));
  }
  std::vector<Sample> samples;
};

// Returns the seconds needed to write `bytes` in chunks and fsync them.
double write_plainly(const std::string& path, std::size_t bytes) {
  const std::string piece(piece_bytes, 'x');
  const io::File file(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644));
  CHECK(file.open());
  const Instant start = EventLoop::now();
  for (std::size_t left = bytes; left > 0;) {
    const ssize_t count = ::write(file.descriptor(), piece.data(), std::min(left, piece.size()));
    CHECK(count > 0);
    left -= static_cast<std::size_t>(count);
  }
  CHECK(fsync(file.descriptor()) == 0);
  const double seconds = seconds_since(start);
  ::unlink(path.c_str());
  return seconds;
}

double median(std::vector<double> values) {
  std::ranges::sort(values);
  return values.empty() ? 0 : values[values.size() / 2];
}

// ---- latency ----

struct Waits {
  std::vector<double> ms;
  double at(double part) const {
    std::vector<double> sorted = ms;
    std::ranges::sort(sorted);
    return sorted.empty()
               ? 0
               : sorted[static_cast<std::size_t>(part * static_cast<double>(sorted.size() - 1))];
  }
};

// Pings a node and posts a call to a loop every millisecond, from its own thread. Records each
// latency under the phase that was current when the request was sent.
class LatencyProbe {
 public:
  enum class Phase : std::uint8_t { before, during };
  LatencyProbe(EventLoop& loop, const Endpoint& node)
      : loop_(loop), node_(node), thread_([this] { run(); }) {}
  ~LatencyProbe() { stop(); }
  void stop() {
    stopping_.store(true, std::memory_order_relaxed);  // publishes no other data
    if (thread_.joinable()) thread_.join();
  }
  void set_phase(Phase phase) { phase_.store(phase, std::memory_order_relaxed); }
  // Written by the loop's thread. Read on that thread, after stop().
  std::array<Waits, 2> calls;
  // Read only after stop().
  std::array<Waits, 2> acks;
  std::size_t lost = 0;

 private:
  void run() {
    const io::File socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    sockaddr_in there{};
    there.sin_family = AF_INET;
    there.sin_port = htons(node_.port);
    std::memcpy(&there.sin_addr, node_.address.bytes().data(), 4);
    CHECK(connect(socket.descriptor(), reinterpret_cast<sockaddr*>(&there), sizeof there) == 0);
    std::uint32_t sequence = 0;
    while (!stopping_.load(std::memory_order_relaxed)) {
      const auto phase = static_cast<std::size_t>(phase_.load(std::memory_order_relaxed));
      const Instant start = EventLoop::now();
      loop_.post([this, phase, start] { calls[phase].ms.push_back(1e3 * seconds_since(start)); });
      const ByteVector ping =
          encoded(Ping{.sequence = SequenceNumber{++sequence}, .node = "bench"});
      CHECK(send(socket.descriptor(), ping.data(), ping.size(), 0) > 0);
      pollfd entry{.fd = socket.descriptor(), .events = POLLIN, .revents = 0};
      if (poll(&entry, 1, 1000) == 1) {
        std::array<char, 2048> buffer;
        static_cast<void>(recv(socket.descriptor(), buffer.data(), buffer.size(), 0));
        acks[phase].ms.push_back(1e3 * seconds_since(start));
      } else {
        ++lost;
      }
      std::this_thread::sleep_for(1ms);
    }
  }

  EventLoop& loop_;
  Endpoint node_;
  std::atomic<Phase> phase_{Phase::before};  // relaxed: publishes no other data
  std::atomic<bool> stopping_{false};
  std::thread thread_;
};

std::unique_ptr<agent::EngineRunner> start_engine(const agent::EngineRunner::Parts& parts) {
  EngineOptions options;
  options.name = "bench";
  options.seed = 7;
  options.meta = std::string{'\xff', '\x80'};
  auto opened = io::open_transport({.bind = {IpAddress::v4(127, 0, 0, 1), 0},
                                    .choice = io::TransportChoice::automatic,
                                    .tx_buffer_bytes = options.tx_buffer_bytes()});
  CHECK(opened.has_value());
  options.advertise = opened->transport->bound();
  std::vector<std::unique_ptr<io::Transport>> transport;
  transport.push_back(std::move(opened->transport));
  auto host = agent::EngineRunner::start(options, std::move(transport), parts);
  CHECK(host.has_value());
  return std::move(*host);
}

// ---- a round ----

struct Options {
  std::uint32_t members = 1'000'000;
  int rounds = 5;
  std::string directory = ".";
};

struct Round {
  double lines_seconds = 0, lines_plain = 0;
  std::size_t lines_bytes = 0;
  double compaction_seconds = 0, compaction_plain = 0;
  std::size_t compaction_bytes = 0, bytes_before = 0, peak_kib = 0;
  double recovery_seconds = 0, recovery_plain = 0;
  std::size_t recovered = 0, alive = 0, acks_lost = 0;
  std::array<Waits, 2> calls, acks;
};

class Rounds {
 public:
  explicit Rounds(const Options& options)
      : options_(options),
        path_(options.directory + "/snapshot_bench.tmp"),
        plain_(options.directory + "/snapshot_bench.plain.tmp"),
        members_(options.members) {}

  Round play() {
    Round round;
    measure_lines(round);
    measure_compaction(round);
    measure_recovery(round);
    ::unlink(path_.c_str());
    return round;
  }

 private:
  std::unique_ptr<Snapshot> open(EventLoop& loop, MembersMirror& mirror) {
    Snapshot::Options options;
    options.path = path_;
    options.recovery.names_max = 2 * options_.members;
    auto snapshot = Snapshot::open(loop, log_, mirror, options);
    CHECK(snapshot.has_value());
    return std::move(*snapshot);
  }

  // The loop's thread formats lines as fast as the writer thread can write them.
  void measure_lines(Round& round) {
    ::unlink(path_.c_str());
    EventLoop loop;
    MembersMirror mirror(options_.members);
    const auto snapshot = open(loop, mirror);
    const Instant start = EventLoop::now();
    for (std::uint32_t number = 0; number < options_.members; ++number) {
      snapshot->on_member(members_.event(number, MemberEventKind::join));
      if (number % 1024 != 0) continue;
      while (number > snapshot->timings().lines + 100'000) std::this_thread::sleep_for(100us);
    }
    snapshot->stop();
    round.lines_seconds = seconds_since(start);
    round.lines_bytes = size_of_file();
    CHECK(snapshot->timings().lines >= options_.members);
    round.lines_plain = write_plainly(plain_, round.lines_bytes);
  }

  // Repeats the joins of the same members until the file reaches the compaction threshold.
  void grow_file() {
    std::ofstream file(path_, std::ios::trunc);
    // The threshold also counts the members from the previous run that the agent would try to
    // rejoin.
    const std::size_t rows = options_.members + agent::RecoveryOptions{}.nodes_max;
    const std::size_t target_bytes = 256 * rows + 1;
    std::size_t bytes = 0;
    for (std::uint32_t number = 0; bytes < target_bytes; number = (number + 1) % options_.members) {
      const std::string line = members_.line(number);
      file << line;
      bytes += line.size();
    }
  }

  void measure_compaction(Round& round) {
    grow_file();
    round.bytes_before = size_of_file();
    EventLoop loop;
    MembersMirror mirror(options_.members);
    for (std::uint32_t number = 0; number < options_.members; ++number) {
      mirror.apply(members_.event(number, MemberEventKind::join));
    }
    agent::Log engine_log(agent::LogLevel::err, [](std::string_view) {});
    agent::MembersMirror engine_members;
    const auto engine = start_engine({loop, engine_log, engine_members});
    const auto snapshot = open(loop, mirror);
    LatencyProbe probe(loop, engine->transport().bound());
    std::uint64_t changes = 0;
    const auto churn = [&] {
      const auto other = static_cast<std::uint32_t>(changes++ * 7919 % options_.members);
      const std::optional<agent::MemberView> row = mirror.find(members_.samples[other].name());
      const bool gone = row && row->status == MemberStatus::failed;
      const events::Member event =
          members_.event(other, gone ? MemberEventKind::join : MemberEventKind::failed);
      mirror.apply(event);
      snapshot->on_member(event);
    };
    const auto run_until = [&](auto done) {
      while (!done()) {
        loop.run_once(1ms);
        churn();
      }
    };
    const Instant baseline = EventLoop::now();
    run_until([&] { return seconds_since(baseline) > 1; });

    reset_peak();
    const std::size_t resident = status_kib("VmRSS");
    probe.set_phase(LatencyProbe::Phase::during);
    const Instant start = EventLoop::now();
    snapshot->start([&] { snapshot->on_numbers({.members_alive = options_.members}); });
    CHECK(snapshot->compacting());
    run_until([&] { return !snapshot->compacting(); });
    round.compaction_seconds = seconds_since(start);
    round.peak_kib = status_kib("VmHWM") - std::min(resident, status_kib("VmHWM"));
    probe.stop();
    loop.run_once(1ms);
    snapshot->stop();
    engine->stop();
    round.compaction_bytes = size_of_file();
    round.alive = mirror
                      .list([](const agent::MemberView& member) {
                        return member.status == MemberStatus::alive;
                      })
                      .size();
    round.calls = probe.calls;
    round.acks = probe.acks;
    round.acks_lost = probe.lost;
    round.compaction_plain = write_plainly(plain_, round.compaction_bytes);
  }

  void measure_recovery(Round& round) {
    const Instant start = EventLoop::now();
    const auto recovered =
        agent::recover_file(path_, {.names_max = 2 * std::size_t{options_.members}});
    round.recovery_seconds = seconds_since(start);
    CHECK(recovered.has_value());
    round.recovered = recovered->alive;
    CHECK(round.recovered == round.alive);  // includes the changes made during compaction
    round.recovery_plain = write_plainly(plain_, size_of_file());
  }

  std::size_t size_of_file() const {
    std::ifstream file(path_, std::ios::ate | std::ios::binary);
    return static_cast<std::size_t>(file.tellg());
  }

  Options options_;
  std::string path_, plain_;
  Members members_;
  Log log_{LogLevel::err, [](std::string_view line) { fmt::print(stderr, "{}\n", line); }};
};

void print(const Options& options, const std::vector<Round>& rounds) {
  const auto of = [&](auto member) {
    std::vector<double> values;
    for (const Round& round : rounds) values.push_back(static_cast<double>(round.*member));
    return median(values);
  };
  const auto ratio = [&](double Round::*seconds, double Round::*plain) {
    std::vector<double> values;
    for (const Round& round : rounds) values.push_back(round.*seconds / (round.*plain));
    return median(values);
  };
  const double members = options.members;
  fmt::print("{} members, medians of {} rounds; ratios are to a plain write of as many bytes\n",
             options.members, rounds.size());
  fmt::print("lines       {:8.3f} s {:7.1f} MB {:6.2f} times   {:.2f} M lines/s\n",
             of(&Round::lines_seconds), of(&Round::lines_bytes) / 1e6,
             ratio(&Round::lines_seconds, &Round::lines_plain),
             members / of(&Round::lines_seconds) / 1e6);
  fmt::print(
      "compaction  {:8.3f} s {:7.1f} MB {:6.2f} times   from {:.1f} MB, {:.1f} MiB of memory\n",
      of(&Round::compaction_seconds), of(&Round::compaction_bytes) / 1e6,
      ratio(&Round::compaction_seconds, &Round::compaction_plain), of(&Round::bytes_before) / 1e6,
      of(&Round::peak_kib) / 1024);
  fmt::print("recovery    {:8.3f} s {:7.1f} MB {:6.2f} times   {} of {} members\n",
             of(&Round::recovery_seconds), of(&Round::compaction_bytes) / 1e6,
             ratio(&Round::recovery_seconds, &Round::recovery_plain), rounds.back().recovered,
             rounds.back().alive);
  const auto wait = [&](const char* name, std::array<Waits, 2> Round::*waits_of) {
    for (const std::size_t phase : {std::size_t{0}, std::size_t{1}}) {
      std::vector<double> p50s, p99s, worst;
      std::size_t count = 0;
      for (const Round& round : rounds) {
        const Waits& waits = (round.*waits_of)[phase];
        p50s.push_back(waits.at(0.5));
        p99s.push_back(waits.at(0.99));
        worst.push_back(waits.at(1));
        count += waits.ms.size();
      }
      fmt::print("{} {}  p50 {:.2f} ms, p99 {:.2f} ms, max {:.2f} ms ({} samples)\n", name,
                 phase == 0 ? "without compaction" : "with compaction   ", median(p50s),
                 median(p99s), median(worst), count);
    }
  };
  wait("ack latency, ", &Round::acks);
  wait("call latency,", &Round::calls);
}

}  // namespace
}  // namespace starling::bench

int main(int count, char** values) {
  using namespace starling::bench;
  Options options;
  for (int i = 1; i + 1 < count; i += 2) {
    const std::string_view name = values[i];
    if (name == "--members") options.members = static_cast<std::uint32_t>(std::atol(values[i + 1]));
    if (name == "--rounds") options.rounds = std::atoi(values[i + 1]);
    if (name == "--directory") options.directory = values[i + 1];
  }
  CHECK(options.members >= 1000 && options.rounds >= 1);
  Rounds rounds(options);
  std::vector<Round> played;
  for (int i = 0; i < options.rounds; ++i) played.push_back(rounds.play());
  print(options, played);
  return 0;
}
