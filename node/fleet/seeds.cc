#include "node/fleet/seeds.h"

#include <algorithm>

namespace starling::fleet {

std::vector<Endpoint> Seeds::assign(const std::string& target,
                                    std::span<const Endpoint> addresses) {
  const State state = std::max(State::unheard, state_of(target));
  if (!target.empty() && !addresses.empty()) {
    std::erase_if(seeds_, [&](const Seed& seed) {
      return seed.target == target && seed.state != State::present &&
             std::ranges::count(addresses, seed.gossip) == 0;
    });
  }
  std::vector<Endpoint> added;
  for (const Endpoint& address : addresses.first(std::min(addresses.size(), size_max))) {
    if (const auto known = std::ranges::find(seeds_, address, &Seed::gossip);
        known != seeds_.end()) {
      if (!target.empty()) known->target = target;
      continue;
    }
    if (seeds_.size() == size_max) seeds_.erase(seeds_.begin());
    seeds_.push_back({address, target, state});
    added.push_back(address);
  }
  return added;
}

void Seeds::set_state(const Endpoint& gossip, State state) {
  const auto seed = std::ranges::find(seeds_, gossip, &Seed::gossip);
  if (seed == seeds_.end()) return;
  seed->state = state == State::present ? state : std::max(seed->state, state);
}

void Seeds::forget(const Endpoint& gossip) {
  std::erase_if(seeds_,
                [&](const Seed& seed) { return seed.gossip == gossip && seed.target.empty(); });
}

void Seeds::forget_all() {
  std::erase_if(seeds_, [](const Seed& seed) { return seed.target.empty(); });
}

Seeds::State Seeds::state_of(const std::string& target) const {
  State state = State::present;
  for (const Seed& seed : seeds_) {
    if (target.empty() || seed.target != target) continue;
    if (seed.state == State::present) return State::present;
    state = std::max(state, seed.state);
  }
  return state;
}

}  // namespace starling::fleet
