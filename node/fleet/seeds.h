// Seeds: the gossip addresses through which an agent finds the backbone, and which of them it has
// lost. A container without I/O; control thread only.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "core/base/endpoint.h"

namespace starling::fleet {

class Seeds {
 public:
  // A further address replaces the oldest.
  static constexpr std::size_t size_max = 64;

  // A lost seed has failed or left. Only its own cell notices that of a seed that is no bridge.
  enum class State : std::uint8_t { present, unheard, lost_on_backbone, lost_in_cell };
  struct Seed {
    Endpoint gossip;
    std::string target;  // the join target that has resolved to it; may be empty
    State state = State::unheard;
  };

  // Records the addresses of a join target, or of none if `target` is empty. They replace its lost
  // ones, and begin as unheard, or as lost if the target was. Returns the new addresses.
  std::vector<Endpoint> assign(const std::string& target, std::span<const Endpoint> addresses);
  // Ignores an unknown address. lost_on_backbone does not replace lost_in_cell.
  void set_state(const Endpoint& gossip, State state);
  // Removes the address, unless it is that of a join target.
  void forget(const Endpoint& gossip);
  // Removes all such addresses.
  void forget_all();
  // Returns true if the target has addresses, and none of them is present.
  bool is_missing(const std::string& target) const { return state_of(target) != State::present; }
  // The result is valid until an address is added or removed.
  std::span<const Seed> all() const { return seeds_; }

 private:
  State state_of(const std::string& target) const;

  std::vector<Seed> seeds_;
};

}  // namespace starling::fleet
