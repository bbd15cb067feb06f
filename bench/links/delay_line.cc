// An impaired link between the TUN devices `near` and `far`, for kernels without netem.
//
// Each line of the input sets the link: ROUND_TRIP_MS JITTER_MS LOSS MBIT BUFFER_BYTES. The
// response has the UDP and the other bytes that have passed from near to far. Each direction has a
// drop-tail queue, and keeps its packets in order. The program ends with its input.
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <deque>
#include <random>
#include <string>
#include <tuple>

namespace {

struct Link {
  double round_trip_ms = 0, jitter_ms = 0, loss = 0, mbit = 1e4, buffer_bytes = 1e7;
};

double now_seconds() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

int open_device(const char* name) {
  ifreq request{};
  request.ifr_flags = IFF_TUN | IFF_NO_PI;
  std::strncpy(request.ifr_name, name, IFNAMSIZ - 1);
  const int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (device >= 0 && ioctl(device, TUNSETIFF, &request) == 0) return device;
  std::perror("delay_line: failed to create a TUN device; run as root");
  std::exit(1);
}

struct Direction {
  struct Packet {
    double at = 0;  // its arrival in `queued`, or its departure from `traveling`
    std::string bytes;
  };
  int from = -1, to = -1;
  std::deque<Packet> queued, traveling;
  double queued_bytes = 0, idle_at = 0;
  std::array<double, 2> passed{};  // UDP, and other protocols
  std::mt19937_64 random{std::random_device{}()};

  double draw() { return std::uniform_real_distribution()(random); }

  // Packets are serialized at the current rate, so a slower link also delays those in the queue.
  void serialize(double now, const Link& link) {
    for (; !queued.empty() && idle_at <= now; queued.pop_front()) {
      Packet& packet = queued.front();
      const auto size = static_cast<double>(packet.bytes.size());
      constexpr std::size_t protocol_offset = 9;
      constexpr char udp = 17;
      passed[packet.bytes[protocol_offset] != udp] += size;
      queued_bytes -= size;
      idle_at = std::max(idle_at, packet.at) + size / (link.mbit * 125'000);
      packet.at = idle_at + (link.round_trip_ms / 2 + link.jitter_ms * (2 * draw() - 1)) / 1e3;
      traveling.push_back(std::move(packet));
    }
  }

  void run(const Link& link) {
    std::array<char, 1'500> buffer;
    for (int burst = 0; burst < 256; ++burst) {
      const ssize_t size = read(from, buffer.data(), buffer.size());
      const double now = now_seconds();
      serialize(now, link);
      if (size <= 0) break;
      if (draw() < link.loss || queued_bytes > link.buffer_bytes) continue;
      queued.push_back({now, std::string(buffer.data(), static_cast<std::size_t>(size))});
      queued_bytes += static_cast<double>(size);
    }
    for (const double now = now_seconds(); !traveling.empty() && traveling.front().at <= now;) {
      const std::string& bytes = traveling.front().bytes;
      std::ignore = write(to, bytes.data(), bytes.size());  // fails while the device is down
      traveling.pop_front();
    }
  }
};

}  // namespace

int main() {
  const int near = open_device("near"), far = open_device("far");
  std::array directions{Direction{near, far}, Direction{far, near}};
  std::array<pollfd, 3> polled{{{STDIN_FILENO, POLLIN}, {near, POLLIN}, {far, POLLIN}}};
  for (Link link;;) {
    bool idle = true;
    for (Direction& each : directions) {
      each.run(link);
      idle &= each.queued.empty() && each.traveling.empty();
    }
    const timespec tick{0, 200'000};
    ppoll(polled.data(), polled.size(), idle ? nullptr : &tick, nullptr);
    if (polled[0].revents == 0) continue;
    if (std::scanf("%lf %lf %lf %lf %lf", &link.round_trip_ms, &link.jitter_ms, &link.loss,
                   &link.mbit, &link.buffer_bytes) != 5)
      return 0;
    std::printf("%.0f %.0f\n", directions[0].passed[0], directions[0].passed[1]);
    std::fflush(stdout);
  }
}
