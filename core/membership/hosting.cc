#include "core/membership/hosting.h"

#include "core/base/endpoint.h"
#include "core/membership/alive.h"
#include "core/membership/incarnation.h"
#include "core/membership/leave.h"
#include "core/membership/status.h"
#include "core/state/live_row.h"
#include "core/state/route.h"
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
HostError announce_first_alive(MembershipState& membership, Instant now, Hosted& hosted,
                               const HostedView& member, std::optional<Slot> row) {
  ShardState& shard = membership.shard;
  const bool known = row && shard.members.listed(*row);
  const Incarnation earlier = known ? shard.members.incarnation(*row) : Incarnation{0};
  hosted.incarnation = next_incarnation(std::max(earlier, incarnation_floor(shard, now)));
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
  apply_alive(membership, now, alive, {.bootstrap = &hosted});
  if (hosted.slot == no_slot) {
    shard.hosted.remove(hosted);
    return HostError::table_full;
  }
  // An earlier run of this member sent a leave intent. Without a join intent, peers that received
  // it would show the member as leaving, and this node would do so forever.
  if (shard.serf.status(hosted.slot) == MemberStatus::leaving)
    announce_join(membership, now, hosted);
  return HostError::none;
}

HostError finish_hosting(MembershipState& membership, Instant now, Hosted* hosted,
                         const HostedView& member, std::optional<Slot> row) {
  if (hosted == nullptr) return HostError::limit_reached;
  if (!membership.shard.at_home(*hosted)) return HostError::none;
  return announce_first_alive(membership, now, *hosted, member, row);
}

std::int32_t health_bound(const ShardState& shard) {
  return static_cast<std::int32_t>(shard.options.swim.awareness_max_multiplier);
}

// Returns the hosted member `name`, or the first hosted member if `name` is empty.
Hosted* hosted_for(ShardState& shard, std::string_view name) {
  if (!name.empty()) return shard.hosted.find(name);
  return shard.hosted.end() > 0 && shard.hosted.at(0).used ? &shard.hosted.at(0)
                                                           : shard.hosted.representative();
}

}  // namespace

HostError host(MembershipState& membership, Instant now, const HostedView& member) {
  ShardState& shard = membership.shard;
  if (shard.hosted.find(member.name) != nullptr) return HostError::already_hosted;
  const std::optional<Slot> row = shard.members.find(hash_name(member.name), member.name);
  const HostError error = check_admission(shard, member, row);
  if (error != HostError::none) return error;
  return finish_hosting(membership, now,
                        shard.hosted.add(member.name, member.advertise, health_bound(shard)),
                        member, row);
}

HostError host_at(MembershipState& membership, Instant now, HostedId id, const HostedView& member) {
  ShardState& shard = membership.shard;
  const std::optional<Slot> row = shard.members.find(hash_name(member.name), member.name);
  const HostError error = check_admission(shard, member, row);
  if (error != HostError::none) return error;
  return finish_hosting(membership, now,
                        shard.hosted.add_at(id, member.name, member.advertise, health_bound(shard)),
                        member, row);
}

void abandon(MembershipState& membership, Hosted& member) {
  ShardState& shard = membership.shard;
  shard.listener->on_unhost(member);
  shard.wheel.cancel(membership.leave_timer(member));
  const Slot slot = member.slot;
  if (!shard.alone()) {
    post_all(shard,
             membership_messages::Unhosted{.id = member.id, .generation = member.generation});
  }
  if (slot == no_slot) return shard.hosted.remove(member);
  const LiveRow live(shard, slot);
  shard.hosted.remove(member);
}

void declare_dead(MembershipState& membership, Instant now, Hosted& member) {
  ShardState& shard = membership.shard;
  const Slot slot = member.slot;
  abandon(membership, member);  // must come first, or this node would refute the dead message
  if (slot == no_slot) return;
  const std::string_view name = shard.members.name(slot);
  std::string_view representative = shard.representative_name();
  // A dead message from the member itself means a leave. With no other hosted member, leave the
  // sender empty.
  if (representative == name) representative = {};
  apply_dead(membership, now,
             {.incarnation = shard.members.incarnation(slot), .node = name, .from = representative},
             0);
}

void announce_members(MembershipState& membership, Instant now, std::uint64_t request_id) {
  ShardState& shard = membership.shard;
  if (!shard.any_hosted_staying()) {
    return shard.report.done(now, request_id, CommandResult::not_alive);
  }
  announce_joins(membership, now);
  shard.report.done(now, request_id, CommandResult::ok);
}

void set_meta(MembershipState& membership, Instant now, std::uint64_t request_id,
              const commands::SetMeta& command) {
  ShardState& shard = membership.shard;
  Hosted* const member = hosted_for(shard, command.name);
  if (member == nullptr) return shard.report.done(now, request_id, CommandResult::not_hosted);
  if (command.meta.size() > meta_bytes_max) {
    return shard.report.done(now, request_id, CommandResult::too_large, meta_bytes_max,
                             "Encoded length of tags exceeds limit of 512 bytes");
  }
  const bool wait = shard.has_live_peers();
  const Ticket ticket = wait ? membership.waiters.add(Waiters::Kind::set_meta, request_id) : 0;
  if (wait && ticket == 0) {
    return shard.report.done(now, request_id, CommandResult::no_capacity, 0,
                             "too many commands are waiting for a broadcast");
  }
  member->incarnation = next_incarnation(member->incarnation);
  VersionNumbers versions;
  Alive alive = own_alive(shard, *member, versions);
  alive.meta = command.meta;
  // Arm the timeout first: if the broadcast cannot be queued, the ticket completes immediately.
  if (ticket != 0) arm_wait(membership, now, ticket);
  apply_alive(membership, now, alive, {.bootstrap = member, .ticket = ticket});
  if (ticket == 0) shard.report.done(now, request_id, CommandResult::ok);
}

void host_member(MembershipState& membership, Instant now, std::uint64_t request_id,
                 const commands::Host& command) {
  ShardState& shard = membership.shard;
  const HostedView member{command.name, command.advertise, command.meta};
  const std::string_view invalid = validate(member, shard.options.capacity);
  if (!invalid.empty()) {
    return shard.report.done(now, request_id, CommandResult::too_large, 0, invalid);
  }
  const HostError error = host(membership, now, member);
  Hosted* const hosted = error == HostError::none ? shard.hosted.find(command.name) : nullptr;
  if (hosted == nullptr || shard.alone())
    return complete_host_command(shard, now, request_id, error);
  hosted->generation = ++membership.hosted_generation;
  const ShardId home = shard.home(*hosted);
  membership_messages::Host message{.id = hosted->id,
                                    .generation = hosted->generation,
                                    .request_id = request_id,
                                    .advertise = command.advertise,
                                    .name = command.name,
                                    .meta = command.meta};
  for_each_shard(other_shards(shard), [&](ShardId shard_id) {
    message.home = shard_id == home;
    if (post(shard, shard_id, message) && message.home)
      ++shard.commands.sent[static_cast<std::size_t>(shard_id)];
  });
  if (home == shard.id) complete_host_command(shard, now, request_id, error);
}

void unhost_member(MembershipState& membership, Instant now, std::uint64_t request_id,
                   const commands::Unhost& command) {
  Hosted* const member = membership.shard.hosted.find(command.name);
  if (member == nullptr)
    return membership.shard.report.done(now, request_id, CommandResult::not_hosted);
  member->remove_when_left = true;
  begin_leave(membership, now, *member, request_id);
}

void abandon_member(MembershipState& membership, Instant now, std::uint64_t request_id,
                    const commands::Abandon& command) {
  ShardState& shard = membership.shard;
  Hosted* const member = shard.hosted.find(command.name);
  if (member == nullptr) return shard.report.done(now, request_id, CommandResult::not_hosted);
  abandon(membership, *member);
  shard.report.done(now, request_id, CommandResult::ok);
}

void declare_failed(MembershipState& membership, Instant now, std::uint64_t request_id,
                    const commands::Fail& command) {
  ShardState& shard = membership.shard;
  Hosted* const member = shard.hosted.find(command.name);
  if (member == nullptr) return shard.report.done(now, request_id, CommandResult::not_hosted);
  if (member->leave != LeaveStage::none) {
    return shard.report.done(now, request_id, CommandResult::leave_in_progress);
  }
  declare_dead(membership, now, *member);
  shard.report.done(now, request_id, CommandResult::ok);
}

void complete_host_command(ShardState& shard, Instant now, std::uint64_t request_id,
                           HostError error) {
  switch (error) {
    case HostError::none:
      return shard.report.done(now, request_id, CommandResult::ok);
    case HostError::already_hosted:
    case HostError::name_taken:
      return shard.report.done(now, request_id, CommandResult::name_taken, 0, to_text(error));
    case HostError::limit_reached:
      return shard.report.done(now, request_id, CommandResult::hosting_full, 0, to_text(error));
    case HostError::table_full:
      return shard.report.done(now, request_id, CommandResult::no_capacity, 0, to_text(error));
  }
}

}  // namespace starling
