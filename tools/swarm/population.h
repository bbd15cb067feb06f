// Population: the members of a swarm, and which members are expected to fail.
//
// A member is identified by a number. Its name, its engine and that engine's address are computed
// from the number, so no name table is needed. One atomic flag per member records whether a step
// affected it. Each engine's thread reads the flag when its engine reports a failure.
#pragma once

#include <atomic>
#include <optional>
#include <string_view>
#include <vector>

#include "wire/base/types.h"

namespace starling::agent::swarm {

// A member's name: "m0000123".
class MemberName {
 public:
  static constexpr std::size_t name_bytes = 8;
  static constexpr std::uint32_t member_index_limit = 10'000'000;

  explicit MemberName(std::uint32_t number);
  std::string_view text() const { return {text_.data(), text_.size()}; }

 private:
  std::array<char, name_bytes> text_;
};
// Returns nullopt if `name` is not a swarm member's name.
std::optional<std::uint32_t> number_from_name(std::string_view name);

// Engine `index` listens on 127.77.x.y, a loopback address that works with every transport.
inline constexpr std::uint32_t engines_limit = 4'096;
Endpoint engine_endpoint(std::uint32_t index);
// Returns the index of the engine at `endpoint`, or nullopt if it is not an engine's address.
std::optional<std::uint32_t> engine_at(const Endpoint& endpoint);

class Population {
 public:
  // Each engine hosts a contiguous range of numbers. The range sizes differ by at most one.
  Population(std::uint32_t members, std::uint32_t engines);

  std::uint32_t members() const { return members_; }
  std::uint32_t engines() const { return engines_; }
  // The first member of `engine`. first_of(engines()) is the total number of members.
  std::uint32_t first_of(std::uint32_t engine) const {
    return static_cast<std::uint32_t>(std::uint64_t{members_} * engine / engines_);
  }
  std::uint32_t engine_of(std::uint32_t member) const;

  // An excused member was stopped or disturbed by a step, so its failure is not a false positive.
  // Any thread can read the flag. Only the controller writes it, before it sends the command.
  void excuse(std::uint32_t member, bool excused) {
    excused_[member].store(excused, std::memory_order_relaxed);
  }
  bool excused(std::uint32_t member) const {
    return all_excused_.load(std::memory_order_relaxed) ||
           excused_[member].load(std::memory_order_relaxed);
  }
  // Set during a fault that can make any member appear dead.
  void excuse_all(bool excused) { all_excused_.store(excused, std::memory_order_relaxed); }

 private:
  std::uint32_t members_;
  std::uint32_t engines_;
  std::vector<std::atomic<bool>> excused_;
  std::atomic<bool> all_excused_ = false;
};

}  // namespace starling::agent::swarm
