#include "core/membership/address_claims.h"

#include <algorithm>
#include <utility>

#include "core/membership/state.h"

namespace starling {

namespace {

constexpr Duration claim_poll_interval = std::chrono::milliseconds(100);

MutableBytes claim_buffer(AddressClaims& table, const AddressClaims::Claim& claim) {
  const auto index = static_cast<std::size_t>(&claim - table.claims.data());
  return table.messages.subspan(index * table.message_bytes_max, table.message_bytes_max);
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

void retain_claim(MembershipState& membership, Instant now, Slot slot, const Alive& alive) {
  using Claim = AddressClaims::Claim;
  const ShardState& shard = membership.shard;
  AddressClaims& table = membership.address_claims;
  if (table.messages.empty() || alive.incarnation <= shard.members.incarnation(slot)) return;
  const NameHash name = shard.members.hash(slot);
  auto claim = std::ranges::find(table.claims, name, &Claim::name);
  if (claim == table.claims.end()) claim = std::ranges::find(table.claims, 0U, &Claim::bytes);
  if (claim == table.claims.end() || claim->incarnation > alive.incarnation) return;
  *claim = {};
  Writer out(claim_buffer(table, *claim));
  encode(alive, out);
  if (!out.ok()) return;
  *claim = {.name = name,
            .expires = now + shard.options.swim.gossip_to_the_dead_time,
            .incarnation = alive.incarnation,
            .bytes = static_cast<std::uint32_t>(out.size())};
  arm_claim_timer(membership, now);
}

void apply_due_claims(MembershipState& membership, Instant now) {
  ShardState& shard = membership.shard;
  AddressClaims& table = membership.address_claims;
  table.timer_armed = false;
  for (AddressClaims::Claim& claim : table.claims) {
    if (claim.bytes == 0) continue;
    const std::optional<Slot> slot = shard.members.find(claim.name);
    if (!slot || now > claim.expires || claim.incarnation <= shard.members.incarnation(*slot)) {
      claim = {};
    } else if (shard.members.state(*slot) == MemberState::dead &&
               reclaim_due(shard, now, *slot, claim.incarnation)) {
      const Bytes body = claim_buffer(table, claim).first(claim.bytes).subspan(1);
      shard.decode_scratch.reset();
      if (const Decoded<Alive> alive = decode_alive(body, shard.decode_scratch))
        apply_alive(membership, now, *alive, {});
      claim = {};
    } else {
      arm_claim_timer(membership, now);
    }
  }
}

}  // namespace starling
