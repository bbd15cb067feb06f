// Sample members, messages and states for the benchmarks. They match those in peers/codec.
//
// Members are numbered. Each has a short name, an IPv4 address and 32 bytes of metadata. Returned
// views are valid for the lifetime of their Sample.
#pragma once

#include <string>
#include <vector>

#include "wire/push_pull.h"

namespace starling::bench {

using ByteVector = std::vector<std::byte>;

class Sample {
 public:
  explicit Sample(std::uint32_t number);
  Alive alive(std::uint32_t incarnation) const;
  NodeState state() const;
  std::string_view name() const { return name_; }

 private:
  std::string name_;
  std::array<std::byte, 4> address_;
};

// Returns the encoded message, including its type byte.
template <class Message>
ByteVector encoded(const Message& message) {
  std::array<std::byte, 4096> buffer;
  Writer out(buffer);
  encode(message, out);
  return {out.written().begin(), out.written().end()};
}

// Returns one compound message with an alive message for each of `numbers`.
ByteVector compound_of_alives(std::span<const std::uint32_t> numbers, std::uint32_t incarnation);

// Returns a push/pull of members first..first+count-1, with its type byte and without user state.
ByteVector push_pull_of(std::uint32_t first, std::uint32_t count);

// Returns a fixed random permutation of 0..count-1, which defeats prefetching.
std::vector<std::uint32_t> shuffled(std::uint32_t count);

}  // namespace starling::bench
