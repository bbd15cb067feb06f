// Broadcasts from one process to the others on loopback, and prints the result as JSON.
//
//   PROGRAM MEMBERS BYTES MILLISECONDS
//
// It measures the latency at about 1,000 events/s, and then the CPU time of all members at the
// highest rate. A delivery is an event at another member, which checks its number and size.
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdio>
#include <cstring>
#include <vector>

#include "bench/libraries/library.h"

namespace starling::bench {
namespace {

constexpr std::int64_t millisecond_ns = 1'000'000, paced_events = 500, window_bytes = 16 << 20;
// Fills the retained events of a managed node, whose pages fault only at their first use.
constexpr std::int64_t warm_up_bytes = 64 << 20;
constexpr int load_members_max = 16;

struct Header {
  std::int64_t number = -1;  // negative until all members are connected
  std::int64_t sent_ns = 0;
};
static_assert(sizeof(Header) == payload_header_bytes);

// In shared memory. The sender's loads pair with the receiver's stores.
struct alignas(64) Receiver {
  std::atomic<std::int64_t> greetings, received, defects;
  std::array<std::int64_t, paced_events> latency_ns;
};
Receiver* own_receiver = nullptr;
std::size_t event_bytes = 0;

std::int64_t read_ns(clockid_t clock = CLOCK_MONOTONIC) {
  timespec time{};
  clock_gettime(clock, &time);
  return time.tv_sec * 1'000 * millisecond_ns + time.tv_nsec;
}

std::int64_t cpu_ns(const std::vector<pid_t>& children) {
  std::int64_t sum = read_ns(CLOCK_PROCESS_CPUTIME_ID);
  for (const pid_t child : children) {
    clockid_t clock{};
    require(clock_getcpuclockid(child, &clock) == 0, "a member has exited");
    sum += read_ns(clock);
  }
  return sum;
}

void measure(Library& library, std::span<Receiver> receivers, const std::vector<pid_t>& children,
             std::int64_t duration_ns) {
  const auto least = [&](auto counter) {
    std::int64_t result = INT64_MAX;
    for (const Receiver& each : receivers) result = std::min(result, (each.*counter).load());
    return result;
  };
  std::vector payloads(Library::burst_max, std::string(event_bytes, 'x'));
  const auto send = [&](std::int64_t first, std::size_t count) {
    Header header{first, read_ns()};
    for (std::size_t i = 0; i < count; ++i, ++header.number)
      std::memcpy(payloads[i].data(), &header, sizeof header);
    return static_cast<std::int64_t>(library.send(std::span(payloads).first(count)));
  };
  const auto pause = [&](int ms) {
    for (const auto end = read_ns() + ms * millisecond_ns; read_ns() < end;) library.receive(1);
  };
  for (; least(&Receiver::greetings) < 50; pause(20)) send(-1, 1);
  std::int64_t sent = 0;
  for (; sent < paced_events; pause(1)) sent += send(sent, 1);

  const auto flood_while = [&](auto continues) {
    while (continues()) {
      const std::int64_t before = sent;
      if ((sent - least(&Receiver::received)) * std::ssize(payloads[0]) < window_bytes)
        sent += send(sent, payloads.size());
      library.receive(sent == before ? 1 : 0);
    }
    while (least(&Receiver::received) < sent) library.receive(1);
  };
  flood_while([&] { return sent * std::ssize(payloads[0]) < warm_up_bytes; });
  const std::int64_t sent_before = sent, cpu_before = cpu_ns(children), start = read_ns();
  flood_while([&] { return read_ns() < start + duration_ns; });
  const auto events = static_cast<double>(sent - sent_before);
  const auto cpu = static_cast<double>(cpu_ns(children) - cpu_before);
  const auto elapsed = static_cast<double>(read_ns() - start);

  std::vector<std::int64_t> latencies;
  long long defects = 0;
  for (const Receiver& each : receivers) {
    latencies.insert(latencies.end(), each.latency_ns.begin(), each.latency_ns.end());
    defects += each.defects;
  }
  std::ranges::sort(latencies);
  std::printf(R"({"rate": %.0f, "cpu": %.0f, "p50": %.1f, "defects": %lld})",
              events / elapsed * 1e9, cpu / events / static_cast<double>(receivers.size()),
              static_cast<double>(latencies[latencies.size() / 2]) / 1e3, defects);
  std::fflush(stdout);
}

}  // namespace

void require(bool condition, const char* error) {
  if (condition) return;
  std::fprintf(stderr, "%s\n", error);
  _exit(1);
}

void on_payload(const void* bytes, std::size_t size) {
  if (own_receiver == nullptr) return;
  if (size != event_bytes) return void(++own_receiver->defects);
  Header header;
  std::memcpy(&header, bytes, sizeof header);
  if (header.number < 0) return void(++own_receiver->greetings);
  if (header.number != own_receiver->received) ++own_receiver->defects;
  if (header.number < paced_events)
    own_receiver->latency_ns[static_cast<std::size_t>(header.number)] = read_ns() - header.sent_ns;
  own_receiver->received.store(header.number + 1, std::memory_order_release);
}

}  // namespace starling::bench

int main(int argc, char** argv) {
  using namespace starling::bench;
  require(argc == 4, "usage: PROGRAM MEMBERS BYTES MILLISECONDS");
  const int members = std::atoi(argv[1]), duration_ms = std::atoi(argv[3]);
  event_bytes = std::strtoul(argv[2], nullptr, 10);
  require(members >= 2 && members <= load_members_max && event_bytes >= sizeof(Header),
          "expected 2 to 16 members and at least 16 bytes");
  alarm(static_cast<unsigned>(60 + duration_ms / 1'000));  // bounds all waits
  void* const shared = mmap(nullptr, load_members_max * sizeof(Receiver), PROT_READ | PROT_WRITE,
                            MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  require(shared != MAP_FAILED, "failed to map the shared counters");
  auto* const receivers = static_cast<Receiver*>(shared);
  std::vector<pid_t> children;
  for (int member = 1; member < members; ++member) {
    require(children.emplace_back(fork()) >= 0, "failed to start a member");
    if (children.back() != 0) continue;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    own_receiver = receivers + member;
    for (const auto library = open_library({member, members});;) library->receive(50);
  }
  const auto sender = open_library({0, members});
  measure(*sender, {receivers + 1, receivers + members}, children, duration_ms * millisecond_ns);
  for (const pid_t child : children) {
    kill(child, SIGKILL);
    waitpid(child, nullptr, 0);
  }
  _exit(0);
}
