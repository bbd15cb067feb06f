// Address claims: alive messages that move a member before its name is free.
//
// A replacement often starts before the old address is declared dead, and sends its alive message
// only for a moment. The owner shard retains the claim for gossip_to_the_dead_time. Once the member
// has been dead for dead_node_reclaim_time, it sends a suspect message to the claimed address. A
// claimant that still runs refutes it, and that alive message moves the member. Call on the shard's
// thread.
#pragma once

#include <array>

#include "core/membership/membership.h"

namespace starling {

struct AddressClaims {
  // Further claims are not retained. Anti-entropy repeats them.
  static constexpr std::size_t claims_max = 64;

  struct Claim {
    NameHash name{};  // zero if the entry is free
    Instant expires{}, next_challenge{};
    Incarnation incarnation{};
    Endpoint at = {};
    std::uint8_t abilities = 0, challenges = 0;
  };
  std::array<Claim, claims_max> claims{};
  bool timer_armed = false;
};

// Returns whether an alive message with incarnation `claimed` may move the member, if it is dead.
bool reclaim_due(const ShardState& shard, Instant now, Slot slot, Incarnation claimed);
// Retains a valid alive message whose address `at` conflicts with the remote member in `slot`.
void retain_claim(MembershipState& membership, Instant now, Slot slot, const Alive& alive,
                  const Endpoint& at);
// Timer handler. Challenges the due claims, and drops those that are expired or superseded.
void challenge_due_claims(MembershipState& membership, Instant now);

}  // namespace starling
