// Test helpers: two DPDK devices connected by in-process rings, and transports on top of them.
#pragma once

#include <string>
#include <vector>

#include "io/dpdk/transport.h"
#include "tests/io/conformance/harness.h"

namespace starling::io {

// Reserves enough memory for the packet pools of all test devices.
constexpr const char* test_eal_arguments = "--no-huge -m 512";
// Starts EAL with ordinary pages. Returns the error, or an empty string on success.
std::string start_test_eal();

struct RingPair {
  DeviceNumber a{}, b{};
  rte_ring* to_a = nullptr;
  rte_ring* to_b = nullptr;
};
// Returns the pair that all tests share. Each test opens and releases its devices.
RingPair ring_pair();
// A device with the test at the other end of its link, to inspect sent frames and inject others.
class WireTap {
 public:
  explicit WireTap(std::size_t receive_queues = 1, std::size_t send_queues = 1);
  DeviceNumber device() const { return device_; }
  // Returns the frames that the device sent on `queue` since the last call.
  std::vector<std::vector<std::byte>> sent(std::size_t queue = 0);
  // Injects `frame` into the device's receive `queue`.
  void arrive(Bytes frame, std::size_t queue = 0);

 private:
  DeviceNumber device_{};
  std::vector<rte_ring*> to_device_, from_device_;
};

// Opens a socket transport, as io/open.cc does.
std::unique_ptr<Transport> kernel_transport(const TransportOptions& options);
// Opens transports on the free end of the shared pair. Each already knows the other end's MAC,
// because the suites poll only one end at a time.
TransportKind dpdk_kind();

}  // namespace starling::io

// Skips the test if EAL cannot start.
#define NEED_EAL() \
  if (const std::string eal_error = start_test_eal(); !eal_error.empty()) GTEST_SKIP() << eal_error
