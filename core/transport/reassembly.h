// Reassembly: joins the fragments of messages (wire/extension.h), in any order.
//
// Sans-I/O and single-threaded. Memory is not touched until it is used.
#pragma once

#include "core/base/arena.h"
#include "wire/extension.h"

namespace starling {

// Returns fragment `index` of `count`. `message` must have 16 to 65,535 bytes.
Fragment fragment_of(Bytes message, std::uint8_t index, std::uint8_t count);

class Reassembly {
 public:
  // Fragments are sent back to back, so few messages are incomplete at a time. Beyond this number
  // the oldest is dropped, which its sender handles like any lost datagram.
  static constexpr std::size_t messages_max = 64;

  Reassembly(Arena& arena, std::size_t message_bytes_max);
  static std::size_t footprint(std::size_t message_bytes_max);

  // `fragment` must be valid. Returns the message once it is complete and intact, or else nothing.
  // The result is valid until the next call.
  Bytes add(const Endpoint& from, const Fragment& fragment);

 private:
  struct Partial {
    Endpoint from;
    std::uint32_t id;
    std::uint16_t bytes;
    std::uint8_t count;
    std::uint8_t arrived;  // a bit for each fragment
    bool fleet;
    std::uint64_t serial;  // 0 if the entry is free
  };
  std::span<Partial> partials_;
  MutableBytes memory_;
  std::uint64_t last_serial_ = 0;
};

}  // namespace starling
