#include "core/membership/address_claims.h"

#include <algorithm>
#include <utility>

#include "core/membership/incarnation.h"
#include "core/membership/state.h"
#include "core/state/send.h"

namespace starling {

namespace {

constexpr Duration claim_poll_interval = std::chrono::milliseconds(100);
// The address is unverified, and every member challenges it.
constexpr std::uint8_t claim_challenges_max = 4;

// A higher incarnation than the claimant's makes its refutation urgent.
void challenge_claim(ShardState& shard, Instant now, Slot slot, AddressClaims::Claim& claim) {
  claim.next_challenge = now + shard.options.swim.probe_timeout * (1 << claim.challenges++);
  send_challenge(shard, claim.at, claim.abilities, shard.members.name(slot),
                 next_incarnation(claim.incarnation));
  if (claim.challenges == claim_challenges_max) claim.next_challenge = Instant::max();
}

void arm_claim_timer(MembershipState& membership, Instant now) {
  if (std::exchange(membership.address_claims.timer_armed, true)) return;
  membership.shard.wheel.arm(membership.timer(MembershipTimer::address_claims),
                             now + claim_poll_interval);
}

}  // namespace

bool reclaim_due(const ShardState& shard, Instant now, Slot slot, Incarnation claimed) {
  const SwimOptions& swim = shard.options.swim;
  const Duration dead_for = now - shard.members.state_changed(slot);
  // memberlist has forgotten the member by now. The row can last one probe cycle longer.
  if (dead_for > swim.gossip_to_the_dead_time) return true;
  // Gossip about an earlier address may still circulate, so an early move must be newer.
  return swim.dead_node_reclaim_time > Duration::zero() && dead_for > swim.dead_node_reclaim_time &&
         claimed > shard.members.incarnation(slot);
}

void retain_claim(MembershipState& membership, Instant now, Slot slot, const Alive& alive,
                  const Endpoint& at) {
  using Claim = AddressClaims::Claim;
  ShardState& shard = membership.shard;
  auto& claims = membership.address_claims.claims;
  if (shard.options.swim.dead_node_reclaim_time <= Duration::zero() ||
      alive.incarnation <= shard.members.incarnation(slot))
    return;
  const NameHash name = shard.members.hash(slot);
  auto claim = std::ranges::find(claims, name, &Claim::name);
  if (claim == claims.end()) claim = std::ranges::find(claims, NameHash{}, &Claim::name);
  if (claim == claims.end() || claim->incarnation > alive.incarnation) return;
  if (claim->incarnation != alive.incarnation || claim->at != at) {
    *claim = {.name = name,
              .next_challenge = now,
              .incarnation = alive.incarnation,
              .at = at,
              .abilities = alive.abilities};
  }
  claim->expires = now + shard.options.swim.gossip_to_the_dead_time;
  arm_claim_timer(membership, now);
}

void challenge_due_claims(MembershipState& membership, Instant now) {
  ShardState& shard = membership.shard;
  membership.address_claims.timer_armed = false;
  for (AddressClaims::Claim& claim : membership.address_claims.claims) {
    if (claim.name == NameHash{}) continue;
    const std::optional<Slot> slot = shard.members.find(claim.name);
    if (!slot || now > claim.expires || claim.incarnation <= shard.members.incarnation(*slot)) {
      claim = {};
      continue;
    }
    if (now >= claim.next_challenge && shard.members.state(*slot) == MemberState::dead &&
        reclaim_due(shard, now, *slot, claim.incarnation) && may_respond(shard))
      challenge_claim(shard, now, *slot, claim);
    arm_claim_timer(membership, now);
  }
}

}  // namespace starling
