// Address claims: alive messages that move a member before its name is free.
//
// A replacement often starts before the old address is declared dead, and sends its alive message
// only for a moment. The owner shard retains the message for gossip_to_the_dead_time, and applies
// it once the member has been dead for dead_node_reclaim_time. Call on the shard's thread.
#pragma once

#include <array>

#include "core/membership/membership.h"

namespace starling {

struct AddressClaims {
  // Further claims, and longer messages, are not retained. Anti-entropy repeats them.
  static constexpr std::size_t claims_max = 64, message_bytes_max = 1'024;
  // Returns the size of `messages`, which is zero if dead_node_reclaim_time is disabled.
  static std::size_t buffer_bytes(const SwimOptions& options) {
    return options.dead_node_reclaim_time > Duration::zero() ? claims_max * message_bytes_max : 0;
  }

  struct Claim {
    NameHash name{};
    Instant expires{};
    Incarnation incarnation{};
    std::uint32_t bytes = 0;  // of the message; 0 if the entry is free
  };
  MutableBytes messages;  // message_bytes_max for each claim
  std::array<Claim, claims_max> claims{};
  bool timer_armed = false;
};

// Returns whether an alive message with incarnation `claimed` may move the member, if it is dead.
bool reclaim_due(const ShardState& shard, Instant now, Slot slot, Incarnation claimed);
// Retains a valid alive message whose address conflicts with the remote member in `slot`.
void retain_claim(MembershipState& membership, Instant now, Slot slot, const Alive& alive);
// Timer handler. Applies the claims that are due, and drops those that are expired or superseded.
void apply_due_claims(MembershipState& membership, Instant now);

}  // namespace starling
