#include "core/sync/merge.h"

#include "core/event_gossip/event_gossip.h"
#include "core/membership/membership.h"
#include "core/state/route.h"
#include "core/swim/rules.h"
#include "core/sync/clock_sync.h"
#include "core/sync/join_evidence.h"

namespace starling {

bool MergeSink::on_push_pull_header(const PushPullHeader& header) {
  session_.message = Session::Message::push_pull;
  session_.header = header;
  note_state_header(sync_, session_);
  if (shard_.options.plain_memberlist()) {
    session_.payload_bytes = static_cast<std::size_t>(header.user_state_bytes);
  }
  session_.epoch = ++sync_.merging.epoch;
  session_.versions.add_alive(shard_.options.versions);
  return true;
}

// The members of a state are scattered over a large table, so prefetch their rows in parallel.
void MergeSink::expect_nodes(std::span<const NodeState> nodes) {
  std::array<NameHash, nodes_ahead_max> hashes;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    hashes[i] = hash_name(nodes[i].name);
    shard_.members.prefetch(hashes[i]);
  }
  for (const NameHash hash : std::span(hashes).first(nodes.size())) {
    shard_.members.prefetch_row(hash);
    if (shard_.digests) shard_.digests->digest.prefetch(hash);
  }
}

bool MergeSink::admits(const NodeState& state) {
  const EngineOptions& options = shard_.options;
  if (!options.plain_memberlist() || merge_action(state.state) != MergeAction::alive ||
      shard_.hosted.find(state.name) != nullptr)
    return true;
  const Endpoint at{IpAddress(state.address), state.port != 0 ? state.port : options.bind_port()};
  // apply_alive() rejects an invalid entry, which the callback must not receive.
  if (!validate({state.name, at, state.meta}, options.capacity).empty()) return true;
  const bool admitted = admit_member(shard_, now_, {state.name, at, state.meta});
  (admitted ? session_.any_admitted : session_.any_rejected) = true;
  return admitted;
}

bool MergeSink::on_node(const NodeState& state) {
  session_.versions.add_remote(state.state, state.versions);
  if (!session_.versions.compatible()) session_.merge_refused = true;
  if (session_.merge_refused || !admits(state)) return true;
  ++session_.nodes_merged;
  note_state_row(sync_, session_, state);
  const NameHash hash = hash_name(state.name);
  if (!shard_.owns(hash)) {
    pass_on(state);
    return true;
  }
  switch (merge_action(state.state)) {
    case MergeAction::ignore:
      break;
    case MergeAction::alive:
      apply_alive(sync_.membership, now_,
                  {.incarnation = state.incarnation,
                   .node = state.name,
                   .address = state.address,
                   .port = state.port,
                   .meta = state.meta,
                   .versions = state.versions,
                   .abilities = state.abilities},
                  {.subject = hash});
      if (session_.nodes_merged == 1)
        session_.evidence.first = shard_.members.find(hash, state.name).value_or(no_slot);
      break;
    case MergeAction::suspect:
      apply_suspect(shard_, now_,
                    {.incarnation = state.incarnation,
                     .node = state.name,
                     .from = shard_.representative_name()});
      break;
    case MergeAction::left:
      apply_dead(sync_.membership, now_,
                 {.incarnation = state.incarnation, .node = state.name, .from = state.name}, 0);
      break;
  }
  return true;
}

// Forwards the update that on_node() would apply to the shard that owns the member.
void MergeSink::pass_on(const NodeState& state) {
  std::array<std::byte, 4096> buffer;
  Writer out(buffer);
  switch (merge_action(state.state)) {
    case MergeAction::ignore:
      return;
    case MergeAction::alive:
      encode(Alive{.incarnation = state.incarnation,
                   .node = state.name,
                   .address = state.address,
                   .port = state.port,
                   .meta = state.meta,
                   .versions = state.versions,
                   .abilities = state.abilities},
             out);
      break;
    case MergeAction::suspect:
      encode(Suspect{.incarnation = state.incarnation,
                     .node = state.name,
                     .from = shard_.representative_name()},
             out);
      break;
    case MergeAction::left:
      encode(Dead{.incarnation = state.incarnation, .node = state.name, .from = state.name}, out);
      break;
  }
  if (!out.ok()) {
    ++shard_.counters.messages_dropped;
    return;
  }
  if (!post(shard_, shard_.buckets.owner(hash_name(state.name)),
            sync_messages::Merged{.message = out.written()}))
    note_row_dropped(sync_, session_);
}

bool MergeSink::on_user_state(Bytes part) {
  if (part.empty() || session_.state_broken || session_.merge_refused) return true;
  if (shard_.options.plain_memberlist()) return session_.all_rejected() || on_user_bytes(part);
  if (!session_.state_started) {
    session_.state_started = true;
    if (part.front() != std::byte{static_cast<std::uint8_t>(SerfType::push_pull)}) {
      session_.state_broken = true;
      return true;
    }
    part = part.subspan(1);
    if (part.empty()) return true;
  }
  const auto progress = session_.state.feed(part, *this);
  if (!progress) {
    session_.state_broken = true;
    ++shard_.counters.messages_dropped;
    shard_.report.trace(now_, TraceKind::message_dropped,
                        {.endpoint = session_.peer, .error = progress.error()}, shard_.counters);
  }
  return true;
}

bool MergeSink::on_user_message_header(const UserHeader& header) {
  session_.payload_bytes = static_cast<std::size_t>(header.bytes);
  session_.message = Session::Message::user;
  return true;
}

bool MergeSink::on_user_bytes(Bytes part) {
  const PayloadStream stream = sync_.sessions.payload_of(session_);
  if (shard_.payload_listener->accepts_size(stream)) {
    session_.payload.push(part);
  } else {
    shard_.payload_listener->on_payload_part(stream, part);
  }
  return true;
}

bool MergeSink::on_ping(const Ping& ping) {
  if (session_.kind != Session::Kind::inbound) return false;
  if (!ping.node.empty() && shard_.hosted.find(ping.node) == nullptr) return false;
  // A ping without a source is commands::PingMember, and not a probe.
  if (!ping.node.empty() && !ping.source.node.empty() && !shard_.hosted.find(ping.source.node)) {
    shard_.join_evidence.listed = true;
    // Without UDP, this is the only sign of a restarted seed's cluster.
    const Endpoint from{IpAddress(ping.source.address), ping.source.port};
    if (!from.address.empty() && !shard_.members.find(hash_name(ping.source.node)))
      shard_.unknown_prober = {from, now_};
  }
  session_.message = Session::Message::ping;
  session_.ping_sequence = ping.sequence;
  return true;
}

bool MergeSink::on_ack(const Ack& ack) {
  const bool acks_ping =
      session_.kind == Session::Kind::ping && ack.sequence == session_.ping_sequence;
  if (!acks_ping && session_.kind != Session::Kind::message) return false;
  session_.message = Session::Message::ack;
  return true;
}

bool MergeSink::on_error_message(const ErrorMessage& message) {
  session_.message = Session::Message::error;
  session_.error_bytes = message.text.copy(session_.error_text.data(), session_.error_text.size());
  return true;
}

bool MergeSink::on_liveness_hello(const LivenessHello& message) {
  if (session_.kind != Session::Kind::inbound) return false;
  if (!shard_.hosted.has(NameHash{message.target})) return false;
  session_.message = Session::Message::liveness;
  session_.liveness = message;
  return true;
}

void MergeSink::on_member_clock(LamportTime time) {
  if (session_.dial.enter_time) shard_.member_clock.join_clock(time);
  shard_.member_clock.witness_clock(time);
  shard_.publish();  // the other shards validate this state's statuses against this clock
}

void MergeSink::on_event_clock(LamportTime time) {
  apply_event_clock(
      sync_.event_gossip, now_, time,
      {.enter_time = session_.dial.enter_time, .ignore_old = session_.dial.ignore_old});
}

void MergeSink::on_query_clock(LamportTime time) {
  if (session_.dial.enter_time) shard_.queries.join_clock(time);
  shard_.queries.witness_clock(time);
  if (session_.dial.first_join) shard_.queries.raise_minimum(time);
}

void MergeSink::on_left_member(std::string_view name) {
  const NameHash hash = hash_name(name);
  if (shard_.owns(hash)) return list_as_left(sync_, session_.epoch, name, hash);
  if (name.size() > shard_.options.capacity.name_bytes_max) return;
  post(shard_, shard_.buckets.owner(hash),
       sync_messages::LeftListed{.merge = session_.epoch, .name = name});
}

void MergeSink::on_status(std::string_view name, LamportTime time) {
  if (name.size() > shard_.options.capacity.name_bytes_max) return;
  const NameHash hash = hash_name(name);
  if (shard_.owns(hash))
    return apply_listed_status(sync_, now_, session_.epoch, {name, hash, time});
  post(shard_, shard_.buckets.owner(hash),
       sync_messages::StatusListed{.merge = session_.epoch, .time = time, .name = name});
}

void list_as_left(SyncState& sync, std::uint32_t epoch, std::string_view name, NameHash hash) {
  const std::optional<Slot> slot = sync.shard.members.find(hash, name);
  if (slot) {
    sync.merging.left[index_of(*slot)] = epoch;
  } else {
    sync.merging.left_unknown.add(epoch, hash);
  }
}

void apply_listed_status(SyncState& sync, Instant now, std::uint32_t epoch,
                         const ListedStatus& status) {
  const std::optional<Slot> slot = sync.shard.members.find(status.hash, status.name);
  const bool left = slot ? sync.merging.left[index_of(*slot)] == epoch
                         : sync.merging.left_unknown.contains(epoch, status.hash);
  if (left) return apply_listed_leave(sync, now, status);
  apply_listed_join(sync, now, status);
}

void apply_listed_join(SyncState& sync, Instant now, const ListedStatus& status) {
  const std::optional<Slot> slot = sync.shard.members.find(status.hash, status.name);
  Hosted* const own = slot ? sync.shard.hosted.of(*slot) : nullptr;
  const bool has_announced = own != nullptr && own->leave == LeaveStage::none &&
                             sync.shard.serf.status_time(*slot) != LamportTime{};
  const bool is_new =
      apply_join_intent(sync.membership, now, {.time = status.time, .node = status.name});
  // A state does not mark leaving members. A time that the member has not announced is the only
  // sign of a missed leave intent, or of a Serf peer that has taken a stale state for one.
  if (has_announced && is_new) announce_join(sync.membership, now, *own);
}

void apply_listed_leave(SyncState& sync, Instant now, const ListedStatus& status) {
  if (to_number(status.time) == UINT64_MAX) return;
  // The leave may have arrived earlier as a join with the same time. Serf therefore adds 1, but a
  // late state can then override the member's next join. A refutation must exceed Serf's result.
  const bool is_own = sync.shard.hosted.find(status.name) != nullptr;
  // A row that is still alive after the peer's row has been merged belongs to a later run. That
  // member would never see the intent, and so could not refute it.
  const std::optional<Slot> slot = sync.shard.members.find(status.hash, status.name);
  if (!is_own && slot && sync.shard.members.state(*slot) == MemberState::alive &&
      !needs_leave_intent(sync.shard, *slot))
    return;
  apply_leave_intent(
      sync.membership, now,
      {.time = LamportTime{to_number(status.time) + (is_own ? 1 : 0)}, .node = status.name}, true);
}

void MergeSink::on_event(const UserEvent& event) {
  apply_user_event(sync_.event_gossip, now_, event, EventSource::push_pull);
}

}  // namespace starling
