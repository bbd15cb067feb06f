// A DPDK application that runs a cluster member inside its own packet loop.
//
//   dpdk_loop [EAL ARGUMENT...] [-- SECONDS]
//
// The application owns the EAL, the device, the mbuf pool and the loop. starling uses no thread or
// socket.
//
// So that the example runs on any machine, rings connect the device to a second member, which
// broadcasts bursts of encrypted events. The program prints one line of JSON, and exits with 0 if
// every event has arrived. An application with a real device would also resolve MACs, as
// dpdk_balancer.cc does.
#include "dpdk_member.h"

namespace example {
namespace {

// One device, one queue, one member.
struct Application {
  Application(Device& given, Endpoint at)
      : device(given),
        own(at),
        // A real application would read a secret key from a file.
        member(Member::config(own.text(), own).set("encrypt_key", "AAECAwQFBgcICQoLDA0ODw=="),
               device.pool(), now_ns()) {}

  // Runs one iteration of the loop.
  void run_once() {
    for (rte_mbuf* const mbuf : device.receive()) {
      if (const auto datagram = datagram_in(mbuf); datagram && datagram->to() == own) {
        member.receive(mbuf, *datagram);
      } else {
        rte_pktmbuf_free(mbuf);  // a real application would handle its own traffic here
      }
    }
    const uint64_t now = now_ns();
    if (!member.due(now)) return;
    const auto send = [&](rte_mbuf* mbuf, Endpoint to) {
      device.send(add_headers(mbuf, {.from_mac = device.mac(), .from = own, .to = to}));
    };
    for (const starling_event& event : member.poll(now, send)) {
      require(event.result == STARLING_OK, event.name);
      members += event.kind == STARLING_MEMBER_JOIN;
      events += event.kind == STARLING_USER_EVENT;
    }
    device.flush();
  }

  Device& device;
  const Endpoint own;
  Member member;
  size_t members = 0, events = 0;
};

int run(double seconds) {
  rte_mempool* const pool =
      rte_pktmbuf_pool_create("packets", 4095, 256, 0, RTE_MBUF_DEFAULT_BUF_SIZE, SOCKET_ID_ANY);
  require(pool != nullptr, "failed to create the mbuf pool");
  auto devices = Device::pair(pool);
  Application receiver(devices[0], {RTE_IPV4(10, 0, 0, 1), 7946});
  Application sender(devices[1], {RTE_IPV4(10, 0, 0, 2), 7946});
  const auto run_until = [&](auto done) {
    for (const uint64_t deadline = now_ns() + 20 * second; !done();) {
      require(now_ns() < deadline, "timed out waiting for the other member");
      sender.run_once();
      receiver.run_once();
    }
  };
  checked(sender.member.node().join(receiver.own.text()));
  run_until([&] { return sender.members == 2 && receiver.members == 2; });

  std::array<starling_user_event, burst_max> burst;
  burst.fill({"greeting", "hello", 5});
  size_t sent = 0;
  for (const uint64_t end = now_ns() + static_cast<uint64_t>(seconds * 1e9); now_ns() < end;) {
    std::span<const starling_user_event> unsent = burst;
    run_until([&] {
      const starling::Request request = sender.member.node().broadcast_burst(unsent);
      if (!request && request.error().code != STARLING_EBUSY) checked(request);
      return unsent.empty();
    });
    sent += burst.size();
  }
  run_until([&] { return receiver.events >= sent; });
  std::printf("{\"sent\": %zu, \"received\": %zu, \"seconds\": %.1f}\n", sent, receiver.events,
              seconds);
  return sent > 0 && receiver.events == sent ? 0 : 1;
}

}  // namespace
}  // namespace example

int main(int argc, char** argv) {
  const int taken = rte_eal_init(argc, argv);
  if (taken < 0) {
    std::fprintf(stderr, "dpdk_loop: failed to initialize the EAL with these arguments\n");
    return 77;
  }
  return example::run(argc > taken + 1 ? std::atof(argv[taken + 1]) : 1.0);
}
