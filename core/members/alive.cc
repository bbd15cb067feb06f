#include "core/members/alive.h"

#include <utility>

#include "core/base/place.h"
#include "core/base/short_bytes.h"
#include "core/members/status.h"
#include "core/node/broadcast.h"
#include "core/node/health.h"
#include "core/node/live_row.h"
#include "core/node/member_ids.h"
#include "core/node/row_digest.h"
#include "core/node/urgent.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"
#include "wire/tags.h"

namespace starling {

namespace {

void tell_ignored(Node& node, Instant now, const Alive& alive, std::string_view why) {
  node.report.trace(now, TraceKind::alive_ignored, {.name = alive.node, .text = why},
                    node.counters);
}

void report_ignored(Node& node, Instant now, const Alive& alive, std::string_view why) {
  ++node.counters.messages_dropped;
  tell_ignored(node, now, alive, why);
}

// A table that is full meets thousands of strangers: all are counted, the first is told of.
void refuse_member(Node& node, Instant now, const Alive& alive) {
  ++node.counters.members_refused;
  if (std::exchange(node.rows_full_told, true)) return;
  tell_ignored(node, now, alive, "the member table is full");
}
void refuse_meta(Node& node, Instant now, const Alive& alive) {
  ++node.counters.metas_refused;
  if (std::exchange(node.metas_full_told, true)) return;
  tell_ignored(node, now, alive, "no room for its metadata: the member is known without it");
}

// Why a name may not move to the address that the message gives.
std::string_view why_not_moved(const AliveFacts& facts, const SwimOptions& swim) {
  if (facts.is_self) return "the name is ours";
  if (is_exposed(facts.state)) return "the member is alive at the old address";
  if (swim.dead_node_reclaim_time.count() > 0) {
    return "the member has failed more recently than dead_node_reclaim_time";
  }
  return "the member has failed and not left: it may move once the dead are forgotten";
}

// A row outlives memberlist's memory of the dead, for as long as a round of probes takes.
bool reclaim_due(const Node& node, Instant now, Slot slot) {
  const Duration reclaim = node.options.swim.dead_node_reclaim_time;
  const Duration dead_for = now - node.members.state_changed(slot);
  return dead_for > node.options.swim.gossip_to_the_dead_time ||
         (reclaim.count() > 0 && dead_for > reclaim);
}

// Gives an unknown member a row, if it has none, and a place in the node list; no_slot when the
// table is full.
Slot enlist(Node& node, NameHash hash, std::string_view name, Slot row) {
  if (row == no_slot) row = node.members.insert(hash, name);
  if (row == no_slot) return no_slot;
  node.members.listed(row) = true;
  node.members.state(row) = MemberState::dead;
  node.members.incarnation(row) = Incarnation{0};
  node.broadcasts.prefetch(subject_of(row));
  node.peers.insert(node.rng, row);
  return row;
}

// Bytes that agree with the row of another's member change nothing when they come again. That ends
// when the row goes, when the member moves, or when it becomes ours.
void note_known(Node& node, NameHash hash, const AliveFacts& facts, const AliveOrigin& origin) {
  if (!node.view->known) return;
  if (!facts.is_self && !origin.message.empty()) {
    KnownAlives& known = *node.view->known;
    known.note(hash,
               origin.sum != KnownAlives::Sum::none ? origin.sum : known.sum_of(origin.message));
  } else if (facts.is_self || facts.address_differs) {
    node.view->known->forget(hash);
  }
}

// As we understood it: unknown fields and versions vanish, a missing port is filled in. That is
// nearly always how it came.
Bytes to_pass_on(const Alive& alive, const Versions& versions, const Endpoint& at,
                 const AliveOrigin& origin, MutableBytes room) {
  const std::size_t numbers = versions_bytes + (versions.abilities != 0 ? 1 : 0);
  if (origin.canonical && alive.port == at.port && alive.versions.size() == numbers) {
    return origin.message;
  }
  Writer out(room);
  encode(Alive{.incarnation = alive.incarnation,
               .node = alive.node,
               .address = alive.address,
               .port = at.port,
               .meta = alive.meta,
               .versions = alive.versions.first(numbers)},
         out);
  CHECK(out.ok());  // names and metadata are bounded when they come in
  return out.written();
}

void carry_out(Node& node, Instant now, Slot slot, NameHash hash, const Alive& alive,
               const Versions& versions, const Endpoint& at, const AliveOrigin& origin) {
  const RowDigest digest(node, slot, hash);
  const MemberState before = node.members.state(slot);
  const bool meta_changed = !equal_short(node.members.meta(slot), alive.meta);
  const bool unheard_of = node.members.incarnation(slot) == Incarnation{0};
  // The row may have been forgotten and taken anew since it failed; Serf remembers.
  const bool returns = before == MemberState::dead &&
                       (!unheard_of || node.serf.status(slot) == MemberStatus::failed);
  std::array<std::byte, 4096> room;
  const Bytes passed_on = origin.quiet ? Bytes{} : to_pass_on(alive, versions, at, origin, room);
  if (!origin.quiet) {
    // What ends a suspicion, or takes back a death, is urgent. So is a claim to a name that others
    // may have: it goes out in full.
    const bool changed = before == MemberState::alive && meta_changed;
    const bool by_id = changed || (unheard_of && origin.bootstrap == nullptr);
    node.broadcasts.enqueue(subject_of(slot), passed_on, origin.ticket);
    if (by_id) let_go_by_id(node, subject_of(slot));
    if (returns) make_urgent(node, now, subject_of(slot));
  }

  if (before != MemberState::alive || node.members.versions(slot) != versions) {
    const LiveRow live(node, slot);
    node.members.versions(slot) = versions;
    node.members.state(slot) = MemberState::alive;
  }
  node.members.incarnation(slot) = alive.incarnation;
  if (node.members.endpoint(slot) != at) node.members.endpoint(slot) = at;
  if (meta_changed && !node.members.set_meta(slot, alive.meta)) {
    refuse_meta(node, now, alive);
    // We could not tell anybody who asks.
    if (!origin.quiet && origin.ticket == 0)
      node.broadcasts.enqueue(subject_of(slot), passed_on, 0);
  }
  if (before != MemberState::alive) {
    node.members.set_state_changed(slot, now);
    node.addresses.note(at, slot);
    node.report.trace(now, TraceKind::member_alive,
                      {.name = alive.node, .endpoint = at, .number = to_number(alive.incarnation)},
                      node.counters);
  }
  ++node.counters.alives_applied;
  if (meta_changed || !is_exposed(before)) meet_soon(node, slot, !is_exposed(before));
  if (returns) watch_again(node, now, slot);
  switch (change_after_alive(before, meta_changed)) {
    case StatusChange::join:
      return serf_joined(node, now, slot);
    case StatusChange::update:
      return serf_updated(node, now, slot);
    case StatusChange::none:
      return;
  }
}

// The owner may settle it by a vote; a claim that is made again is reported again.
void report_conflict(Node& node, Instant now, std::string_view name, const Endpoint& at) {
  if (!node.report.calm()) return;
  static_cast<void>(node.report.send(now, events::Conflict{.endpoint = at, .name = name}));
}

}  // namespace

Alive own_alive(const Node& node, const Hosted& member, VersionNumbers& versions_room) {
  Versions versions = node.options.versions;
  if (to_number(member.id) != 0) versions.abilities &= static_cast<std::uint8_t>(~ability_watches);
  versions_room = write_versions(versions);
  return {.incarnation = member.incarnation,
          .node = node.hosted.name(member),
          .address = member.advertise.address.bytes(),
          .port = member.advertise.port,
          .meta = node.meta(member),
          .versions = versions_room};
}

void learn_abilities(Node& node, Slot slot, std::uint8_t abilities) {
  const std::uint8_t known = node.members.versions(slot).abilities;
  if ((known | abilities) == known) return;
  const LiveRow live(node, slot);
  node.members.versions(slot).abilities |= abilities;
}

void refute(Node& node, Instant now, Hosted& member, Incarnation accused) {
  member.incarnation = std::max(raised(member.incarnation), raised(accused));
  {
    const RowDigest digest(node, member.slot);
    node.members.incarnation(member.slot) = member.incarnation;
  }
  ++node.counters.refutations;
  change_health(node, now, member, +1);
  VersionNumbers versions;
  // Named by address, not by member: it neither replaces nor is replaced by other statements.
  broadcast(node, refutation_subject(node, member), own_alive(node, member, versions));
  node.report.trace(now, TraceKind::refuted,
                    {.name = node.hosted.name(member), .number = to_number(member.incarnation)},
                    node.counters);
}

void apply_alive(Node& node, Instant now, const Alive& alive, const AliveOrigin& origin) {
  const NameHash hash = origin.subject != NameHash{} ? origin.subject : hash_name(alive.node);
  DCHECK(hash == hash_name(alive.node));
  if (node.wanted_members.size() > 0) {
    node.wanted_members.forget(EventId{to_number(hash)}, to_number(alive.incarnation));
  }
  if (alive.node.empty() || alive.node.size() > node.options.capacity.name_bytes_max) {
    return report_ignored(node, now, alive, "name is empty or too long");
  }
  // Shorter version vectors poison push/pull for the whole cluster, so they are refused here.
  if (alive.versions.size() < versions_bytes || !versions_sane(alive.versions)) {
    return report_ignored(node, now, alive, "versions are missing or out of order");
  }
  if (alive.meta.size() > meta_bytes_max) {
    return report_ignored(node, now, alive, "metadata is longer than 512 bytes");
  }
  const bool old_protocol = node.options.versions.protocol_current < 2;
  const Endpoint at{IpAddress(alive.address),
                    alive.port == 0 || old_protocol ? node.options.bind_port() : alive.port};
  if (at.address.empty()) {
    return report_ignored(node, now, alive, "address has neither 4 nor 16 bytes");
  }
  const bool sender_allowed =
      origin.sender == nullptr ||
      (node.admission.allows(origin.sender->address) && node.admission.allows(at.address));
  if (!sender_allowed) return report_ignored(node, now, alive, "address is not allowed");

  std::optional<Slot> slot = node.members.find(hash, alive.node);
  Hosted* const self = origin.bootstrap != nullptr ? origin.bootstrap
                       : slot                      ? node.hosted.of(*slot)
                                                   : nullptr;
  // Whom we do not understand would keep us from exchanging states with everybody else. What is
  // said about ourselves must be answered, whatever it is.
  const Versions versions = versions_in(alive.versions);
  if (self == nullptr && !same_protocols(node.options.versions, versions) &&
      !versions_overlap(node.options.versions, versions)) {
    return report_ignored(node, now, alive, "versions do not overlap with ours");
  }
  AliveFacts facts{.exists = slot && node.members.listed(*slot),
                   .is_self = self != nullptr,
                   .bootstrap = origin.bootstrap != nullptr,
                   .leaving = self != nullptr && self->swim_left,
                   .claimed = alive.incarnation,
                   .address_allowed = node.admission.allows(at.address)};
  if (facts.exists) {
    facts.stored = node.members.incarnation(*slot);
    facts.state = node.members.state(*slot);
    facts.address_differs = !same_place(node.members.endpoint(*slot), at);
    facts.reclaim_due = facts.address_differs && reclaim_due(node, now, *slot);
    facts.same_content = facts.is_self && node.members.endpoint(*slot) == at &&
                         equal(node.members.meta(*slot), alive.meta) &&
                         same_protocols(versions, node.members.versions(*slot));
  }
  switch (judge_alive(facts)) {
    case AliveVerdict::ignore:
      if (facts.exists && !facts.is_self && !facts.address_differs) {
        if (alive.incarnation == facts.stored) {
          learn_abilities(node, *slot, versions.abilities);
        }
        note_known(node, hash, facts, origin);
      }
      return;
    case AliveVerdict::conflict:
      ++node.counters.conflicts;
      node.report.trace(now, TraceKind::conflict,
                        {.name = alive.node,
                         .endpoint = at,
                         .number = facts.is_self,
                         .text = why_not_moved(facts, node.options.swim)},
                        node.counters);
      if (facts.is_self) report_conflict(node, now, alive.node, at);
      return;
    case AliveVerdict::refute:
      return refute(node, now, *self, alive.incarnation);
    case AliveVerdict::accept:
      break;
  }
  if (!facts.exists) {
    const Slot row = enlist(node, hash, alive.node, slot.value_or(no_slot));
    if (row == no_slot) return refuse_member(node, now, alive);
    slot = row;
  }
  if (facts.is_self) node.hosted.settle(*self, *slot);
  // Asked first: the timer of a member that nobody suspects lies in memory never touched.
  if (facts.exists && node.suspicions.running(*slot)) {
    node.suspicions.forget(*slot);
    node.wheel.cancel(node.suspicion_timer(*slot));
  }
  carry_out(node, now, *slot, hash, alive, versions, at, origin);
  note_known(node, hash, facts, origin);
}

}  // namespace starling
