// BackEnds: the back ends of dpdk_balancer.cc by member index, and the mapping of flows to them.
//
// Uses rendezvous (highest random weight) hashing. Flows are hashed into classes. Each back end has
// a bid for each class that depends only on the pair, and the highest bid wins. Adding or removing
// a back end therefore moves only its own flows, and several balancers with the same back ends
// agree. Packets wait while the table changes, so an update computes only the bids that can matter:
// about one per class.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "dpdk_member.h"

namespace example {

// Mixes 64 bits (the splitmix64 finalizer).
constexpr std::uint64_t mixed(std::uint64_t bits) {
  bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
  return bits ^ bits >> 31;
}
inline std::uint64_t hash_of(const Endpoint& endpoint) {
  return mixed(std::uint64_t{endpoint.ip} << 16 | endpoint.port);
}

struct BackEnd {
  Endpoint at;                        // port 0: not a back end
  std::optional<rte_ether_addr> mac;  // nullopt: not resolved yet
};

class BackEnds {
 public:
  explicit BackEnds(std::uint32_t member_index_limit) : rows_(member_index_limit) {
    bidders_.reserve(member_index_limit);
  }

  // Returns the back end for `client`, or nullptr if there is none.
  const BackEnd* of(const Endpoint& client) const { return winners_[hash_of(client) % classes]; }

  // Sets a member's service endpoint. The member receives flows once find_macs() has resolved it.
  void put(std::uint32_t number, const Endpoint& at) {
    BackEnd& row = rows_[number];
    if (row.at == at) return;
    row = {.at = at, .mac = {}};
    if (std::erase(bidders_, &row) == 0) return;
    for (std::size_t i = 0; i < classes; ++i) {
      if (winners_[i] != &row) continue;
      winners_[i] = nullptr;
      highest_[i] = 0;
      for (const BackEnd* const other : bidders_) bid(*other, hash_of(other->at), i);
    }
  }

  // Resolves all back ends with `mac_of` and activates up to `added_max` new ones. Returns false if
  // any remain for a later call.
  template <class MacOf>
  bool find_macs(MacOf&& mac_of) {
    bool complete = true;
    std::size_t added = 0;
    for (BackEnd& row : rows_) {
      if (row.at.port == 0) continue;
      const bool fresh = !row.mac;
      if (const auto mac = mac_of(row.at)) row.mac = mac;  // otherwise keep the previous MAC
      complete &= row.mac.has_value();
      if (!fresh || !row.mac) continue;
      bidders_.push_back(&row);
      const std::uint64_t hash = hash_of(row.at);
      for (std::size_t i = 0; i < classes; ++i) bid(row, hash, i);
      if (++added == added_max) return false;
    }
    return complete;
  }

 private:
  static constexpr std::size_t classes = 4096;
  static constexpr std::size_t added_max = 8;  // each takes a few microseconds

  void bid(const BackEnd& row, std::uint64_t hash, std::size_t of_class) {
    const std::uint64_t amount = mixed(hash + of_class);
    if (amount <= highest_[of_class]) return;
    highest_[of_class] = amount;
    winners_[of_class] = &row;
  }

  std::vector<BackEnd> rows_;
  std::vector<const BackEnd*> bidders_;  // the rows with a MAC
  std::array<const BackEnd*, classes> winners_{};
  std::array<std::uint64_t, classes> highest_{};
};

}  // namespace example
