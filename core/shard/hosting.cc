#include "core/shard/hosting.h"

#include "core/base/endpoint.h"
#include "core/members/alive.h"
#include "core/members/dead.h"
#include "core/members/status.h"
#include "core/node/live_row.h"
#include "core/node/route.h"
#include "core/swim/rules.h"

namespace starling {

std::string_view to_text(HostError error) {
  switch (error) {
    case HostError::none:
      return "";
    case HostError::already_hosted:
      return "member is already hosted";
    case HostError::limit_reached:
      return "hosted member limit reached";
    case HostError::table_full:
      return "the member table is full";
    case HostError::name_taken:
      return "name is in use by another live member";
  }
  return "";
}

namespace {

// Checks that the table has space for `member` and that its name is free.
HostError check_admission(const ShardState& shard, const HostedView& member,
                          std::optional<Slot> row) {
  if (!row) {
    return shard.members.size() == shard.members.capacity() ? HostError::table_full
                                                            : HostError::none;
  }
  const bool alive = shard.members.listed(*row) && is_exposed(shard.members.state(*row));
  const bool elsewhere = !same_endpoint(shard.members.endpoint(*row), member.advertise);
  return alive && elsewhere ? HostError::name_taken : HostError::none;
}

// Queues the member's first alive message, with an incarnation above any known earlier one. If the
// member failed or left at another address, such as another gateway, this node ignores that
// address, as a freshly started agent would. Peers reject the new address until they have forgotten
// the failure.
HostError announce_first_alive(ShardState& shard, Instant now, Hosted& hosted,
                               const HostedView& member, std::optional<Slot> row) {
  const bool known = row && shard.members.listed(*row);
  const Incarnation earlier = known ? shard.members.incarnation(*row) : Incarnation{0};
  hosted.incarnation = next_incarnation(std::max(earlier, shard.options.earlier_incarnation));
  if (known && !is_exposed(shard.members.state(*row))) {
    shard.members.endpoint(*row) = member.advertise;
  }
  if (row) {
    const LiveRow live(shard, *row);
    shard.hosted.settle(hosted, *row);
  }
  VersionNumbers versions;
  Alive alive = own_alive(shard, hosted, versions);
  alive.meta = member.meta;
  apply_alive(shard, now, alive, {.bootstrap = &hosted});
  if (hosted.slot == no_slot) {
    shard.hosted.remove(hosted);
    return HostError::table_full;
  }
  // An earlier run of this member sent a leave intent. Without a join intent, peers that received
  // it would show the member as leaving, and this node would do so forever.
  if (shard.serf.status(hosted.slot) == MemberStatus::leaving) announce_join(shard, now, hosted);
  return HostError::none;
}

HostError finish_hosting(ShardState& shard, Instant now, Hosted* hosted, const HostedView& member,
                         std::optional<Slot> row) {
  if (hosted == nullptr) return HostError::limit_reached;
  if (!shard.at_home(*hosted)) return HostError::none;
  return announce_first_alive(shard, now, *hosted, member, row);
}

std::int32_t health_bound(const ShardState& shard) {
  return static_cast<std::int32_t>(shard.options.swim.awareness_max_multiplier);
}

}  // namespace

HostError host(ShardState& shard, Instant now, const HostedView& member) {
  if (shard.hosted.find(member.name) != nullptr) return HostError::already_hosted;
  const std::optional<Slot> row = shard.members.find(hash_name(member.name), member.name);
  const HostError error = check_admission(shard, member, row);
  if (error != HostError::none) return error;
  return finish_hosting(shard, now,
                        shard.hosted.add(member.name, member.advertise, health_bound(shard)),
                        member, row);
}

HostError host_at(ShardState& shard, Instant now, HostedId id, const HostedView& member) {
  const std::optional<Slot> row = shard.members.find(hash_name(member.name), member.name);
  const HostError error = check_admission(shard, member, row);
  if (error != HostError::none) return error;
  return finish_hosting(shard, now,
                        shard.hosted.add_at(id, member.name, member.advertise, health_bound(shard)),
                        member, row);
}

void abandon(ShardState& shard, Hosted& member) {
  shard.listener->on_unhost(member);
  shard.wheel.cancel(shard.leave_timer(member));
  const Slot slot = member.slot;
  if (!shard.alone()) {
    post_all(shard, shard_messages::Unhosted{.id = member.id, .generation = member.generation});
  }
  if (slot == no_slot) return shard.hosted.remove(member);
  const LiveRow live(shard, slot);
  shard.hosted.remove(member);
}

void declare_dead(ShardState& shard, Instant now, Hosted& member) {
  const Slot slot = member.slot;
  abandon(shard, member);  // must come first, or this node would refute the dead message
  if (slot == no_slot) return;
  const std::string_view name = shard.members.name(slot);
  std::string_view representative = shard.representative_name();
  // A dead message from the member itself means a leave. With no other hosted member, leave the
  // sender empty.
  if (representative == name) representative = {};
  apply_dead(shard, now,
             {.incarnation = shard.members.incarnation(slot), .node = name, .from = representative},
             0);
}

}  // namespace starling
