// The responder of probe_bench, which stands in for all the members that the engine probes.
//
// Members ack pings unless they have been killed, and keep no other state. The responder runs in
// its own thread or process.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <utility>

#include "core/base/arena.h"
#include "core/base/ring.h"
#include "wire/base/types.h"

namespace starling::bench {

inline constexpr std::uint32_t members_limit = 1u << 20;
inline constexpr std::uint16_t member_port = 7946;

// State shared by the engine's side and the responder, in memory that stays shared after a fork.
struct Shared {
  std::atomic<std::uint64_t> pings{0};
  std::atomic<std::uint32_t> probed{0};  // distinct members probed so far
  std::atomic<bool> stop{false};
  std::array<std::atomic<std::uint8_t>, members_limit> seen{};
  std::array<std::atomic<std::uint8_t>, members_limit> killed{};
};

// Convert between a member's number and its address in 127.64.0.0/12.
IpAddress address_of(std::uint32_t number);
std::uint32_t number_of(Bytes address);

struct RingLink {
  explicit RingLink(Arena& arena)
      : requests(make_ring(arena, 1u << 22)), responses(make_ring(arena, 1u << 22)) {}
  std::pair<RingWriter, RingReader> requests, responses;
};

// Responds to the datagrams in the rings until `stop` is set.
void answer_through(RingLink& link, Shared& shared);
// Responds on one socket for all members. Call in a child process; exits when the parent has
// exited.
[[noreturn]] void answer_socket(Shared& shared);

}  // namespace starling::bench
