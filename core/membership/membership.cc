#include "core/membership/membership.h"

#include "core/membership/hosting.h"
#include "core/membership/leave.h"
#include "core/membership/member_fetch.h"
#include "core/membership/remove.h"
#include "core/membership/state.h"
#include "core/membership/status.h"
#include "core/state/route.h"

namespace starling {

namespace {

// Returns the hosted member with this id, or nullptr if the id was freed or reused.
Hosted* hosted_at(ShardState& shard, HostedId id, std::uint32_t generation) {
  const std::uint32_t index = to_number(id);
  if (index >= shard.hosted.end()) return nullptr;
  Hosted& member = shard.hosted.at(index);
  return member.used && member.generation == generation ? &member : nullptr;
}

struct MembershipMessageVisitor {
  MembershipState& membership;
  Instant now;
  ShardId from;

  // The owner shard decides whether to host the member; the others only record its name.
  void operator()(const membership_messages::Host& incoming) {
    if (incoming.home) ++membership.shard.commands.taken;
    const HostError error =
        host_at(membership, now, incoming.id, {incoming.name, incoming.advertise, incoming.meta});
    if (error == HostError::none) {
      membership.shard.hosted.at(to_number(incoming.id)).generation = incoming.generation;
    } else {
      post_all(membership.shard,
               membership_messages::Unhosted{.id = incoming.id, .generation = incoming.generation});
    }
    if (incoming.home) complete_host_command(membership.shard, now, incoming.request_id, error);
  }
  void operator()(const membership_messages::Unhosted& incoming) {
    Hosted* const member = hosted_at(membership.shard, incoming.id, incoming.generation);
    if (member == nullptr) return;
    membership.shard.listener->on_unhost(*member);
    membership.shard.hosted.remove(*member);
  }
  void operator()(const membership_messages::LeaveRequest& incoming) {
    // Once started, the leave continues on its own timer.
    if (!membership.shard.wheel.armed(membership.timer(MembershipTimer::leave_more)))
      leave_more(membership, now);
    post(membership.shard, from, membership_messages::LeaveBegun{.request = incoming.request});
  }
  void operator()(const membership_messages::LeaveBegun& incoming) {
    record_shard_response(membership.shard, Purpose::leave, from, incoming.request);
  }
  void operator()(const membership_messages::Leaving& incoming) {
    Hosted* const member = hosted_at(membership.shard, incoming.id, incoming.generation);
    if (member == nullptr) return;
    membership.shard.hosted.set_leave(*member, incoming.stage);
    if (member->leave == LeaveStage::left) member_has_left(membership, now);
  }
  void operator()(const membership_messages::Announce&) { announce_own_joins(membership, now); }
};

}  // namespace

MembershipState::MembershipState(const ComponentSetup& setup, CoordinateState& its_coordinates)
    : shard(setup.shard),
      coordinates(its_coordinates),
      timer{setup.first_timer},
      member_wants(setup.arena),
      evicted{setup.arena.make_zeroed<Evicted::Entry>(Evicted::entries_max)} {}

ComponentNeeds membership_needs(const EngineOptions& options) {
  Footprint need;
  need.add(WantList::footprint());
  need.make_zeroed<Evicted::Entry>(Evicted::entries_max);
  return {.timers = ComponentTimers<MembershipTimer>::fixed_count + MembershipState::first_leave +
                    options.capacity.hosted_max,
          .arena_bytes = need.total()};
}

Component<MembershipState> make_membership(const ComponentSetup& setup,
                                           CoordinateState& coordinates) {
  return own_component(std::make_unique<MembershipState>(setup, coordinates));
}

void on_shard_message(MembershipState& membership, Instant now, ShardId from, Bytes record) {
  std::visit(MembershipMessageVisitor{membership, now, from},
             membership_messages::Codec::read(record));
}

void on_timer(MembershipState& membership, Instant now, TimerId id) {
  switch (membership.timer.kind_of(id)) {
    case MembershipTimer::reap:
      return reap_tick(membership, now);
    case MembershipTimer::sweep_more:
      return sweep_nodes(membership, now);
    case MembershipTimer::leave_more:
      return leave_more(membership, now);
    case MembershipTimer::member_wants:
      return request_member_updates(membership, now);
    case MembershipTimer::address_claims:
      return challenge_due_claims(membership, now);
    case MembershipTimer::count:
      break;
  }
  const std::uint32_t index = membership.timer.index_of(id);
  if (index < MembershipState::first_prune) {
    wait_due(membership, now, index);
  } else if (index < MembershipState::first_leave) {
    prune_due(membership, now, index - MembershipState::first_prune);
  } else {
    leave_due(membership, now, membership.shard.hosted.at(index - MembershipState::first_leave));
  }
}

}  // namespace starling
