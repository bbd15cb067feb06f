#include "core/membership/alive.h"

#include <utility>

#include "core/base/endpoint.h"
#include "core/base/short_bytes.h"
#include "core/membership/address_claims.h"
#include "core/membership/eviction.h"
#include "core/membership/incarnation.h"
#include "core/membership/status.h"
#include "core/state/broadcast.h"
#include "core/state/freshness.h"
#include "core/state/live_row.h"
#include "core/state/local_health.h"
#include "core/state/member_announce.h"
#include "core/state/row_digest.h"
#include "core/state/send.h"
#include "core/state/urgent_queue.h"
#include "core/swim/rules.h"
#include "core/swim/service_state.h"
#include "core/swim/versions.h"
#include "wire/tags.h"

namespace starling {

namespace {

void trace_ignored(ShardState& shard, Instant now, const Alive& alive, std::string_view why) {
  shard.report.trace(now, TraceKind::alive_ignored, {.name = alive.node, .text = why},
                     shard.counters);
}

void report_ignored(ShardState& shard, Instant now, const Alive& alive, std::string_view why) {
  ++shard.counters.messages_dropped;
  trace_ignored(shard, now, alive, why);
}

// A full table may reject thousands of members. All are counted, but only the first is reported.
void reject_member(MembershipState& membership, Instant now, const Alive& alive,
                   const Endpoint& at) {
  ShardState& shard = membership.shard;
  ++shard.counters.members_refused;
  if (!shard.report.has_spare_capacity() || std::exchange(membership.table_full_reported, true))
    return;
  shard.report.trace(now, TraceKind::member_refused,
                     {.name = alive.node,
                      .endpoint = at,
                      .number = shard.counters.members_refused,
                      .text = "the member table is full"},
                     shard.counters);
}
void reject_metadata(MembershipState& membership, Instant now, const Alive& alive) {
  ++membership.shard.counters.metadata_rejected;
  if (std::exchange(membership.metadata_full_reported, true)) return;
  trace_ignored(membership.shard, now, alive,
                "no space for metadata, storing the member without it");
}

// Returns the reason why a member cannot move to the address in the alive message.
std::string_view conflict_reason(const AliveFacts& facts, const SwimOptions& swim) {
  if (facts.is_self) return "the name belongs to a local member";
  if (is_exposed(facts.state)) return "the member is alive at the old address";
  if (swim.dead_node_reclaim_time.count() > 0 && facts.claimed > facts.stored) {
    return "the member failed less than dead_node_reclaim_time ago";
  }
  return "the member failed without leaving and can move after gossip_to_the_dead_time";
}

// Adds a member to the node list, creating its row if needed. Returns no_slot if the table is full.
Slot add_to_node_list(MembershipState& membership, Instant now, NameHash hash,
                      std::string_view name, Slot row) {
  ShardState& shard = membership.shard;
  if (row == no_slot) row = shard.members.insert(hash, name);
  if (row == no_slot) row = insert_by_eviction(membership, now, hash, name);
  if (row == no_slot) return no_slot;
  if (shard.members.size() * shard.shards > compact_table_rows && shard.view->known)
    shard.view->known->expand();
  shard.members.listed(row) = true;
  shard.members.state(row) = MemberState::dead;
  shard.members.incarnation(row) = Incarnation{0};
  shard.broadcasts.prefetch(subject_of(row));
  shard.peers.insert(shard.rng, row);
  return row;
}

// Updates the filter for duplicate alive messages (KnownAlives). A message that matches a peer's
// row has no effect when it is received again, so the filter may drop it. That holds until the row
// is removed, the member moves, or this node starts hosting the member.
void update_known_alives(ShardState& shard, NameHash hash, const AliveFacts& facts,
                         const AliveOrigin& origin) {
  if (!shard.view->known) return;
  if (!facts.is_self && !origin.message.empty()) {
    KnownAlives& known = *shard.view->known;
    known.record(hash,
                 origin.sum != KnownAlives::Sum::none ? origin.sum : known.sum_of(origin.message));
  } else if (facts.is_self || facts.address_differs) {
    shard.view->known->forget(hash);
  }
}

// Returns the normalized message to gossip: unknown fields and versions are dropped, and a missing
// port is filled in. The received bytes are nearly always in this form already.
Bytes message_to_forward(const Alive& alive, const Endpoint& at, const AliveOrigin& origin,
                         MutableBytes buffer) {
  if (origin.canonical && alive.port == at.port && alive.versions.size() == versions_bytes) {
    return origin.message;
  }
  Writer out(buffer);
  encode(Alive{.incarnation = alive.incarnation,
               .node = alive.node,
               .address = alive.address,
               .port = at.port,
               .meta = alive.meta,
               .versions = alive.versions.first(versions_bytes),
               .abilities = alive.abilities},
         out);
  CHECK(out.ok());  // the lengths of names and metadata are checked on receipt
  return out.written();
}

// Serf has no event for a change of versions, but the application's copy of the row needs it.
void report_versions(ShardState& shard, Instant now, Slot slot) {
  shard.listener->on_versions_changed(slot);
  if (shard.serf.status(slot) == MemberStatus::none) return;
  shard.report.member(now, shard.members, shard.serf, slot, std::nullopt, shard.counters);
}

void carry_out(MembershipState& membership, Instant now, Slot slot, NameHash hash,
               const Alive& alive, const Versions& versions, const Endpoint& at,
               const AliveOrigin& origin) {
  ShardState& shard = membership.shard;
  const RowDigest digest(shard, slot, hash);
  const MemberState before = shard.members.state(slot);
  const bool meta_changed = !equal_short(shard.members.meta(slot), alive.meta);
  const bool is_new = shard.members.incarnation(slot) == Incarnation{0};
  // The node list may have dropped the member since it failed, but the Serf layer still has its
  // status.
  const bool rejoins =
      before == MemberState::dead && (!is_new || shard.serf.status(slot) == MemberStatus::failed);
  std::array<std::byte, 4096> buffer;
  const Bytes forwarded = origin.quiet ? Bytes{} : message_to_forward(alive, at, origin, buffer);
  if (!origin.quiet) {
    // Only metadata changes and new remote members are announced by id (state/member_announce.h).
    // Refutations are sent in full. So is a hosted member's first alive message, because peers need
    // it to detect a name conflict.
    const bool changed = before == MemberState::alive && meta_changed;
    // For its clients, the removal of a service instance is a failure.
    const bool removal = changed && removes_service_instance(shard.members.meta(slot), alive.meta);
    const bool by_id = (changed && !removal) || (is_new && origin.bootstrap == nullptr);
    shard.broadcasts.enqueue(subject_of(slot), forwarded, origin.ticket);
    if (by_id) announce_by_id(shard, subject_of(slot));
    if (rejoins || removal) make_urgent(shard, now, subject_of(slot));
  }

  const bool versions_changed = shard.members.versions(slot) != versions;
  if (before != MemberState::alive || versions_changed) {
    const LiveRow live(shard, slot);
    shard.members.versions(slot) = versions;
    shard.members.state(slot) = MemberState::alive;
  }
  shard.members.incarnation(slot) = alive.incarnation;
  if (shard.members.endpoint(slot) != at || versions_changed || before != MemberState::alive) {
    if (shard.members.endpoint(slot) != at) forget_member_envelope(shard, slot);
    shard.members.endpoint(slot) = at;
    if ((versions.abilities & ability_ungrouped) != 0) shard.view->ungrouped.add(at);
    learn_member_envelope(shard, slot);
  }
  if (meta_changed && !shard.members.set_meta(slot, alive.meta) &&
      !set_meta_by_eviction(membership, now, slot, alive.meta)) {
    reject_metadata(membership, now, alive);
    // Without the metadata this node could not serve an IWANT, so it queues the full message.
    if (!origin.quiet && origin.ticket == 0)
      shard.broadcasts.enqueue(subject_of(slot), forwarded, 0);
  }
  if (before != MemberState::alive) {
    shard.members.set_state_changed(slot, now);
    shard.report.trace(now, TraceKind::member_alive,
                       {.name = alive.node, .endpoint = at, .number = to_number(alive.incarnation)},
                       shard.counters);
  }
  ++shard.counters.alive_messages_applied;
  if (shard.log_listener != nullptr) shard.log_listener->on_row_changed(slot);
  if (meta_changed || !is_exposed(before))
    shard.listener->on_member_alive(now, slot,
                                    {.joined = !is_exposed(before), .returned = rejoins});
  switch (change_after_alive(before, meta_changed)) {
    case StatusChange::join:
      return serf_joined(membership, now, slot);
    case StatusChange::update:
      return serf_updated(membership, now, slot);
    case StatusChange::none:
      if (versions_changed) report_versions(shard, now, slot);
      return;
  }
}

// Reports that another node claims a hosted member's name. The application may resolve the conflict
// by a vote. Each repeated claim is reported again.
void report_conflict(ShardState& shard, Instant now, std::string_view name, const Endpoint& at) {
  if (!shard.report.has_spare_capacity()) return;
  static_cast<void>(shard.report.send(now, events::Conflict{.endpoint = at, .name = name}));
}

}  // namespace

Alive own_alive(const ShardState& shard, const Hosted& member, VersionNumbers& versions_buffer) {
  Versions versions = shard.options.versions;
  if (to_number(member.id) != 0)
    versions.abilities &= static_cast<std::uint8_t>(~(ability_heartbeats | ability_log_relay));
  versions_buffer = encode_versions(versions);
  return {.incarnation = member.incarnation,
          .node = shard.hosted.name(member),
          .address = member.advertise.address.bytes(),
          .port = member.advertise.port,
          .meta = shard.meta(member),
          .versions = versions_buffer,
          .abilities = versions.abilities};
}

bool admit_member(ShardState& shard, Instant now, const Applicant& applicant) {
  const MemberlistOptions& options = shard.options.memberlist;
  if (options.admit == nullptr || options.admit(options.admit_context, applicant)) return true;
  ++shard.counters.members_not_admitted;
  shard.report.trace(now, TraceKind::alive_ignored,
                     {.name = applicant.name,
                      .endpoint = applicant.endpoint,
                      .text = "refused by the admission callback"},
                     shard.counters);
  return false;
}

void refute(ShardState& shard, Instant now, Hosted& member, Incarnation accused) {
  member.incarnation = std::max(next_incarnation(member.incarnation), next_incarnation(accused));
  {
    const RowDigest digest(shard, member.slot);
    shard.members.incarnation(member.slot) = member.incarnation;
  }
  ++shard.counters.refutations;
  change_health(shard, now, member, +1);
  VersionNumbers versions;
  // A refutation is queued under a subject of its own, so that it neither replaces nor is replaced
  // by other updates about the member. memberlist does the same by keying it by address.
  broadcast(shard, refutation_subject(shard, member), own_alive(shard, member, versions));
  shard.report.trace(now, TraceKind::refuted,
                     {.name = shard.hosted.name(member), .number = to_number(member.incarnation)},
                     shard.counters);
}

void apply_alive(MembershipState& membership, Instant now, const Alive& alive,
                 const AliveOrigin& origin) {
  ShardState& shard = membership.shard;
  const NameHash hash = origin.subject != NameHash{} ? origin.subject : hash_name(alive.node);
  DCHECK(hash == hash_name(alive.node));
  if (membership.member_wants.size() > 0) {
    membership.member_wants.forget(EventId{to_number(hash)}, to_number(alive.incarnation));
  }
  if (alive.node.empty() || alive.node.size() > shard.options.capacity.name_bytes_max) {
    return report_ignored(shard, now, alive, "name is empty or too long");
  }
  if (origin.bootstrap == nullptr && !admit_incarnation(shard, now, alive.node, alive.incarnation))
    return;
  // A short version vector would break push/pull for the whole cluster, so it is rejected here.
  if (alive.versions.size() < versions_bytes || !versions_sane(alive.versions)) {
    return report_ignored(shard, now, alive, "protocol versions are missing or inconsistent");
  }
  if (alive.meta.size() > meta_bytes_max) {
    return report_ignored(shard, now, alive, "metadata is longer than 512 bytes");
  }
  const bool old_protocol = shard.options.versions.protocol_current < 2;
  const Endpoint at{IpAddress(alive.address),
                    alive.port == 0 || old_protocol ? shard.options.bind_port() : alive.port};
  if (at.address.empty()) {
    return report_ignored(shard, now, alive, "address is not 4 or 16 bytes long");
  }
  const bool sender_allowed =
      origin.sender == nullptr ||
      (shard.admission.allows(origin.sender->address) && shard.admission.allows(at.address));
  if (!sender_allowed) return report_ignored(shard, now, alive, "address is not allowed");

  std::optional<Slot> slot = shard.members.find(hash, alive.node);
  Hosted* const self = origin.bootstrap != nullptr ? origin.bootstrap
                       : slot                      ? shard.hosted.of(*slot)
                                                   : nullptr;
  // A member with incompatible versions would make push/pull with all other peers fail. Messages
  // about a hosted member skip this check, because they must always be refuted.
  const Versions versions = versions_in(alive.versions, alive.abilities);
  if (self == nullptr && !same_protocols(shard.options.versions, versions) &&
      !versions_overlap(shard.options.versions, versions)) {
    return report_ignored(shard, now, alive, "protocol versions are incompatible with this node");
  }
  if (shard.options.plain_memberlist() && self == nullptr &&
      !admit_member(shard, now, {alive.node, at, alive.meta}))
    return;
  AliveFacts facts{.exists = slot && shard.members.listed(*slot),
                   .is_self = self != nullptr,
                   .bootstrap = origin.bootstrap != nullptr,
                   .leaving = self != nullptr && self->swim_left,
                   .claimed = alive.incarnation,
                   .address_allowed = shard.admission.allows(at.address)};
  if (facts.exists) {
    facts.stored = shard.members.incarnation(*slot);
    facts.state = shard.members.state(*slot);
    facts.address_differs = !same_endpoint(shard.members.endpoint(*slot), at);
    facts.reclaim_due = facts.address_differs && reclaim_due(shard, now, *slot, alive.incarnation);
    facts.same_content = facts.is_self && shard.members.endpoint(*slot) == at &&
                         equal(shard.members.meta(*slot), alive.meta) &&
                         versions == shard.members.versions(*slot);
  }
  switch (judge_alive(facts)) {
    case AliveVerdict::ignore:
      if (facts.exists && !facts.is_self && !facts.address_differs) {
        update_known_alives(shard, hash, facts, origin);
      }
      return;
    case AliveVerdict::conflict:
      ++shard.counters.conflicts;
      shard.report.trace(now, TraceKind::conflict,
                         {.name = alive.node,
                          .endpoint = at,
                          .number = facts.is_self,
                          .text = conflict_reason(facts, shard.options.swim)},
                         shard.counters);
      if (facts.is_self) return report_conflict(shard, now, alive.node, at);
      return retain_claim(membership, now, *slot, alive, at);
    case AliveVerdict::refute:
      return refute(shard, now, *self, alive.incarnation);
    case AliveVerdict::accept:
      break;
  }
  // A push/pull is merged before it is answered. The record of a member's earlier run must survive
  // the merge, so that the member receives it and refutes it with a higher incarnation.
  const bool from_push_pull = origin.sender == nullptr && origin.bootstrap == nullptr;
  if (from_push_pull && facts.address_differs && alive.incarnation <= facts.stored) return;
  if (!facts.exists) {
    // The message is late, or from a Serf member that has restarted with a low incarnation.
    if (const auto last = evicted_incarnation(membership, now, hash, at);
        !facts.is_self && last && alive.incarnation <= *last)
      return send_challenge(shard, at, alive.abilities, alive.node, *last);
    if (const auto& serf = shard.view->serf_endpoints; serf && !serf->empty()) serf->prefetch(at);
    const Slot row = add_to_node_list(membership, now, hash, alive.node, slot.value_or(no_slot));
    if (row == no_slot) return reject_member(membership, now, alive, at);
    slot = row;
  }
  if (facts.is_self) shard.hosted.settle(*self, *slot);
  if (facts.exists) end_suspicion(shard, now, *slot);
  carry_out(membership, now, *slot, hash, alive, versions, at, origin);
  update_known_alives(shard, hash, facts, origin);
}

}  // namespace starling
