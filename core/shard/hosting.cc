#include "core/shard/hosting.h"

#include "core/base/endpoint.h"
#include "core/members/alive.h"
#include "core/members/dead.h"
#include "core/members/status.h"
#include "core/node/live_row.h"
#include "core/node/probe_index.h"
#include "core/node/route.h"
#include "core/swim/rules.h"

namespace starling {

std::string_view to_text(HostProblem problem) {
  switch (problem) {
    case HostProblem::none:
      return "";
    case HostProblem::already_hosted:
      return "this member is hosted already";
    case HostProblem::no_place:
      return "no room for another hosted member";
    case HostProblem::table_full:
      return "the member table is full";
    case HostProblem::name_taken:
      return "another member is alive under this name";
  }
  return "";
}

namespace {

// Whether the table can take a member in under this name.
HostProblem look_at(const ShardState& shard, const HostedView& member, std::optional<Slot> row) {
  if (!row) {
    return shard.members.size() == shard.members.capacity() ? HostProblem::table_full
                                                            : HostProblem::none;
  }
  const bool alive = shard.members.listed(*row) && is_exposed(shard.members.state(*row));
  const bool elsewhere = !same_place(shard.members.endpoint(*row), member.advertise);
  return alive && elsewhere ? HostProblem::name_taken : HostProblem::none;
}

// Its first alive message, above whatever the cluster remembers of an earlier life. A member that
// has failed behind another gateway comes here as it would to an agent that has just started: this
// node does not hold the old address against it, and the others do only until they have forgotten
// the failure.
HostProblem introduce(ShardState& shard, Instant now, Hosted& hosted, const HostedView& member,
                      std::optional<Slot> row) {
  const bool known = row && shard.members.listed(*row);
  const Incarnation earlier = known ? shard.members.incarnation(*row) : Incarnation{0};
  hosted.incarnation = raised(std::max(earlier, shard.options.earlier_incarnation));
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
    return HostProblem::table_full;
  }
  // An earlier life of it has said that it leaves. Everybody who knows of that would show it as
  // leaving, and we for ever: nobody else can tell us that it stays.
  if (shard.serf.status(hosted.slot) == MemberStatus::leaving) announce_join(shard, now, hosted);
  return HostProblem::none;
}

HostProblem settle_in(ShardState& shard, Instant now, Hosted* hosted, const HostedView& member,
                      std::optional<Slot> row) {
  if (hosted == nullptr) return HostProblem::no_place;
  if (!shard.at_home(*hosted)) return HostProblem::none;
  return introduce(shard, now, *hosted, member, row);
}

std::int32_t health_bound(const ShardState& shard) {
  return static_cast<std::int32_t>(shard.options.swim.awareness_max_multiplier);
}

}  // namespace

HostProblem host(ShardState& shard, Instant now, const HostedView& member) {
  if (shard.hosted.find(member.name) != nullptr) return HostProblem::already_hosted;
  const std::optional<Slot> row = shard.members.find(hash_name(member.name), member.name);
  const HostProblem problem = look_at(shard, member, row);
  if (problem != HostProblem::none) return problem;
  return settle_in(shard, now, shard.hosted.add(member.name, member.advertise, health_bound(shard)),
                   member, row);
}

HostProblem host_at(ShardState& shard, Instant now, HostedId id, const HostedView& member) {
  const std::optional<Slot> row = shard.members.find(hash_name(member.name), member.name);
  const HostProblem problem = look_at(shard, member, row);
  if (problem != HostProblem::none) return problem;
  return settle_in(shard, now,
                   shard.hosted.add_at(id, member.name, member.advertise, health_bound(shard)),
                   member, row);
}

void abandon(ShardState& shard, Hosted& member) {
  end_probe(shard, member);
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
  abandon(shard, member);  // while the row is ours, we would refute
  if (slot == no_slot) return;
  const std::string_view name = shard.members.name(slot);
  std::string_view speaker = shard.speaker_name();
  // Whoever says it of himself has left. When nobody else is hosted here it is said by nobody.
  if (speaker == name) speaker = {};
  apply_dead(shard, now,
             {.incarnation = shard.members.incarnation(slot), .node = name, .from = speaker}, 0);
}

}  // namespace starling
