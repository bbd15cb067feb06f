#include "core/rounds/probe.h"

#include "core/exchange/digest_sync.h"
#include "core/exchange/event_fetch.h"
#include "core/exchange/stream_sessions.h"
#include "core/members/alive.h"
#include "core/members/suspect.h"
#include "core/node/coordinate_update.h"
#include "core/node/local_health.h"
#include "core/node/overload.h"
#include "core/node/probe_index.h"
#include "core/node/route.h"
#include "core/node/send.h"
#include "core/rounds/heartbeat.h"
#include "core/rounds/quorum_probe.h"
#include "core/rounds/reap.h"

namespace starling {

namespace {

bool target_is_listed(const ShardState& shard, const Probe& probe) {
  return shard.members.occupied(probe.target) && shard.members.listed(probe.target) &&
         shard.members.hash(probe.target) == probe.target_hash;
}

void send_direct(ShardState& shard, const Hosted& member) {
  const Probe& probe = member.probe;
  const Slot target = probe.target;
  const std::string_view name = shard.members.name(target);
  DigestSummaryBuffer digest_summary;
  const Ping ping{.sequence = probe.sequence,
                  .node = name,
                  .source = own_source(shard, member),
                  .digest_summary = own_digest_summary(shard, digest_summary)};
  ++shard.counters.probes_sent;
  if (shard.members.state(target) == MemberState::alive) {
    send_message(shard, shard.members.endpoint(target), ping, SIZE_MAX,
                 speaks_extensions(shard.members.versions(target)));
    return;
  }
  // Send the suspect message with the ping, so that the target can refute immediately.
  std::array<std::byte, 4096> ping_buffer;
  Writer ping_out(ping_buffer);
  encode(ping, ping_out);
  std::array<std::byte, 4096> suspect_buffer;
  Writer suspect_out(suspect_buffer);
  encode(Suspect{.incarnation = probe.incarnation, .node = name, .from = shard.hosted.name(member)},
         suspect_out);
  CompoundBuilder builder(shard.packet_scratch);
  if (!ping_out.ok() || !suspect_out.ok()) return;
  builder.add(ping_out.written());
  builder.add(suspect_out.written());
  send_datagram(shard, shard.members.endpoint(target), builder.finish(),
                shard.members.versions(target).protocol_max >= 5);
}

void start(ShardState& shard, Instant now, Hosted& member, Slot target) {
  Probe& probe = member.probe;
  const Duration probe_budget = shard.options.swim.probe_interval * (shard.health(member) + 1);
  probe = {.stage = Probe::Stage::direct,
           .tick_pending = probe.tick_pending,
           .sequence = sequence_for(shard, member),
           .target = target,
           .target_hash = shard.members.hash(target),
           .incarnation = shard.members.incarnation(target),
           .started = now,
           .deadline = now + probe_budget};
  shard.counters.probes_slowed += probe_budget > shard.options.swim.probe_interval;
  shard.report.trace(now, TraceKind::probe, {.name = shard.members.name(target)}, shard.counters);
  send_direct(shard, member);
  shard.wheel.arm(shard.probe_timer(member),
                  now + std::min(shard.options.swim.probe_timeout, probe_budget));
}

void start_next(ShardState& shard, Instant now, Hosted& member) {
  const auto on_wrap = [&] { reap_nodes(shard, now); };
  const auto skip = [&](Slot slot) {
    const MemberState state = shard.members.state(slot);
    return shard.is_self(slot) || state == MemberState::dead || state == MemberState::left;
  };
  const std::optional<Slot> target = shard.peers.next(shard.rng, skip, on_wrap);
  if (target) start(shard, now, member, *target);
}

// Ends the probe. If a tick fired during it, starts the next probe immediately.
void finish(ShardState& shard, Instant now, Hosted& member) {
  ++shard.counters.probes_ended;
  const auto elapsed = static_cast<std::uint64_t>((now - member.probe.started).count());
  shard.counters.probe_nanoseconds += elapsed;
  for (const ProbeBucket& bucket : probe_buckets) {
    shard.counters.*bucket.counter += elapsed <= bucket.nanoseconds_max;
  }
  end_probe(shard, member);
  if (!member.probe.tick_pending) return;
  member.probe.tick_pending = false;
  start_next(shard, now, member);
}

// Starts the TCP fallback ping. Shard 0 opens the connection.
void send_stream_ping(ShardState& shard, Instant now, const Hosted& member) {
  const Probe& probe = member.probe;
  std::array<std::byte, 2048> buffer;
  Writer out(buffer);
  encode(Ping{.sequence = probe.sequence,
              .node = shard.members.name(probe.target),
              .source = own_source(shard, member)},
         out);
  if (!out.ok()) return;
  const Endpoint to = shard.members.endpoint(probe.target);
  if (shard.id == shard_zero) {
    return dial_ping(shard, now, to, {probe.sequence, probe.deadline, out.written()});
  }
  post(shard, shard_zero,
       shard_messages::StreamPing{
           .probe = probe.sequence, .until = probe.deadline, .to = to, .ping = out.written()});
}

// Sends the indirect ping to `relay`.
void send_indirect_ping(ShardState& shard, Slot relay, IndirectPing& ping) {
  ping.nack = shard.members.versions(relay).protocol_max >= 4;
  ++shard.counters.indirect_pings_sent;
  send_message(shard, shard.members.endpoint(relay), ping);
}

std::size_t sample_relays(ShardState& shard, std::span<Slot> chosen, Slot target) {
  return shard.peers.sample(shard.rng, chosen, [&](Slot slot) {
    return shard.is_self(slot) || slot == target || shard.members.state(slot) != MemberState::alive;
  });
}

std::size_t ping_via_own_members(ShardState& shard, Probe& probe, IndirectPing& ping,
                                 std::size_t requested) {
  std::array<Slot, 16> chosen;
  const std::size_t count = sample_relays(
      shard, std::span(chosen).first(std::min(requested, chosen.size())), probe.target);
  for (const Slot relay : std::span(chosen).first(count)) {
    send_indirect_ping(shard, relay, ping);
    if (ping.nack) ++probe.nacks_expected;
  }
  return count;
}

// Divides the relays among the shards in proportion to their live members, excluding the target.
// Returns the number of relays requested.
std::size_t ping_via_all_shards(ShardState& shard, Probe& probe, IndirectPing& ping,
                                std::size_t requested) {
  std::array<std::byte, 4096> buffer;
  Writer out(buffer);
  encode(ping, out);
  if (!out.ok()) return 0;
  const auto share =
      shard.view->distribute(&ShardView::live_others, shard.rng, requested, shard.id, 1);
  std::size_t relays_requested = 0;
  for (std::uint32_t i = 0; i < shard.shards; ++i) {
    const ShardId shard_id{static_cast<std::uint8_t>(i)};
    if (shard_id == shard.id || share[i] == 0) continue;
    if (post(shard, shard_id,
             shard_messages::RelayRequest{
                 .probe = ping.sequence, .members = share[i], .ping = out.written()})) {
      relays_requested += share[i];
    }
  }
  return relays_requested +
         ping_via_own_members(shard, probe, ping, share[static_cast<std::size_t>(shard.id)]);
}

void start_indirect_stage(ShardState& shard, Instant now, Hosted& member) {
  Probe& probe = member.probe;
  probe.stage = Probe::Stage::indirect;
  const Endpoint target = shard.members.endpoint(probe.target);
  IndirectPing ping{.sequence = probe.sequence,
                    .target = target.address.bytes(),
                    .port = target.port,
                    .node = shard.members.name(probe.target),
                    .nack = false,
                    .source = own_source(shard, member)};
  const std::size_t requested = shard.options.swim.indirect_checks;
  const std::size_t count = shard.alone() ? ping_via_own_members(shard, probe, ping, requested)
                                          : ping_via_all_shards(shard, probe, ping, requested);
  shard.report.trace(now, TraceKind::probe_indirect, {.name = ping.node, .number = count},
                     shard.counters);
  if (shard.options.swim.stream_pings && shard.members.versions(probe.target).protocol_max >= 3) {
    send_stream_ping(shard, now, member);
  }
  shard.wheel.arm(shard.probe_timer(member), probe.deadline);
}

void fail(ShardState& shard, Instant now, Hosted& member) {
  const Probe probe = member.probe;
  const std::string_view name = shard.members.name(probe.target);
  if (probe.stream_acked) {
    shard.report.trace(now, TraceKind::probe_stream_acked, {.name = name}, shard.counters);
    change_health(shard, now, member, -1);
    return finish(shard, now, member);
  }
  ++shard.counters.probes_failed;
  shard.report.trace(now, TraceKind::probe_failed, {.name = name}, shard.counters);
  // Lifeguard: each missing nack suggests a local problem. If no nacks were expected, the failure
  // itself costs one point.
  int delta = 1;
  if (probe.nacks_expected > 0) {
    delta = static_cast<int>(probe.nacks_expected) -
            static_cast<int>(std::min(probe.nacks_received, probe.nacks_expected));
  }
  change_health(shard, now, member, delta);
  apply_suspect(
      shard, now,
      {.incarnation = probe.incarnation, .node = name, .from = shard.hosted.name(member)});
  finish(shard, now, member);
}

// Abandons the probe because the shard is overloaded. The ack may be waiting unread, and indirect
// pings would add load.
void abandon_overloaded_probe(ShardState& shard, Instant now, Hosted& member) {
  ++shard.counters.probe_failures_ignored;
  change_health(shard, now, member, +1);
  finish(shard, now, member);
}

// Returns the relayed ping that awaits an ack with this sequence number, or nullptr.
ProbeRelay* relay_of(ShardState& shard, SequenceNumber sequence) {
  ProbeRelay& relay = shard.probing.relays[to_number(sequence) % shard.probing.relays.size()];
  return relay.used && relay.ours == sequence ? &relay : nullptr;
}

// Returns the hosted member that gets the next tick, in round-robin order.
Hosted* next_prober(ShardState& shard) {
  for (std::uint32_t tried = 0; tried < shard.hosted.end(); ++tried) {
    if (shard.probing.next >= shard.hosted.end()) shard.probing.next = 0;
    Hosted& member = shard.hosted.at(shard.probing.next++);
    if (member.used) return &member;
  }
  return nullptr;
}

void probe_tick(ShardState& shard, Instant now, Hosted& member) {
  if (member.probe.stage != Probe::Stage::idle) {
    member.probe.tick_pending = true;
    return;
  }
  start_next(shard, now, member);
}

// Further ticks wait for the next poll, so that pending datagrams are processed first.
constexpr std::uint32_t ticks_per_poll = 64;
// Anti-amplification: a ping can name any address for its response, so the piggybacked gossip is
// limited by the size of the ping. A regular probe is long enough to allow a full packet.
std::size_t piggyback_limit(const PingOrigin& origin) {
  return 20 * origin.bytes;
}

Endpoint reply_endpoint(const Source& source, const Endpoint& from) {
  if (source.address.empty() || source.port == 0) return from;
  return {IpAddress(source.address), source.port};
}

}  // namespace

void probe_ticks(ShardState& shard, Instant now) {
  reap_more_nodes(shard, now);
  record_delay(shard, now, shard.probing.tick_due);
  const Duration spacing = shard.probe_spacing();
  // After a pause, catch up on at most one interval of ticks.
  shard.probing.tick_due =
      std::max(shard.probing.tick_due, now - shard.options.swim.probe_interval);
  const std::uint32_t ticks_max = std::clamp(shard.hosted.size(), 1u, ticks_per_poll);
  if (!shard.alone() && shard.live_others == 0 && shard.probing.tick_due <= now) {
    // This shard has no member to probe, so each tick counts as a complete probe round.
    shard.probing.tick_due = now + spacing;
    if (!shard.peers.sweeping()) reap_nodes(shard, now);
  }
  for (std::uint32_t ticks = 0; ticks < ticks_max && shard.probing.tick_due <= now; ++ticks) {
    if (shard.out.packets_left() < probe_packets_max(shard)) break;  // resumes in the next poll
    shard.probing.tick_due += spacing;
    if (Hosted* member = next_prober(shard)) probe_tick(shard, now, *member);
  }
  shard.wheel.arm(timer(FixedTimer::probe_tick), std::max(shard.probing.tick_due, now));
}

void probe_stage_due(ShardState& shard, Instant now, Hosted& member) {
  if (!member.used || member.probe.stage == Probe::Stage::idle) return;
  if (!target_is_listed(shard, member.probe)) return finish(shard, now, member);
  if (!is_keeping_up(shard, now)) return abandon_overloaded_probe(shard, now, member);
  // The last poll received a full batch, so the ack may still be in the receive queue.
  if (shard.overload.full_polls > 0) return shard.wheel.arm(shard.probe_timer(member), now);
  if (member.probe.stage == Probe::Stage::direct) return start_indirect_stage(shard, now, member);
  fail(shard, now, member);
}

void apply_ping(ShardState& shard, Instant now, const Ping& ping, const PingOrigin& origin) {
  if (!ping.node.empty() && shard.hosted.find(ping.node) == nullptr) {
    shard.report.trace(now, TraceKind::message_dropped,
                       {.name = ping.node,
                        .endpoint = origin.from,
                        .error = {.layer = "ping", .field = "Node", .fault = WireFault::mismatch}},
                       shard.counters);
    ++shard.counters.messages_dropped;
    return;
  }
  const Endpoint to = reply_endpoint(ping.source, origin.from);
  if (to.address.empty()) {  // the source address is neither 4 nor 16 bytes long
    ++shard.counters.messages_dropped;
    return;
  }
  ++shard.counters.pings_answered;
  if (ping.digest_summary.size() == digest_summary_brief.size()) {
    return send_message(shard, to, Ack{.sequence = ping.sequence, .payload = {}}, 0);
  }
  // The ack carries a digest summary only if the ping did. A ping without a source address is not a
  // probe but may start an exchange, so its ack also carries the cookie for that.
  DigestSummaryBuffer digest_summary;
  const Endpoint* const requester = ping.source.address.empty() ? &to : nullptr;
  const Bytes ours =
      ping.digest_summary.empty() ? Bytes{} : own_digest_summary(shard, digest_summary, requester);
  const std::optional<DigestSummary> theirs =
      ours.empty() ? std::nullopt : read_digest_summary(ping.digest_summary);
  std::size_t gossip = piggyback_limit(origin);
  // If the event checksums differ, a list of recent events may follow the ack, so subtract its size
  // from the piggyback limit. A regular probe is long enough to allow such a list.
  const bool listed = theirs && gossip >= event_list_bytes_max;
  if (listed && theirs->events != recent_events_sum(shard)) gossip -= event_list_bytes_max;
  send_message(shard, to,
               Ack{.sequence = ping.sequence,
                   .payload = own_coordinate_payload(shard),
                   .digest_summary = ours},
               gossip, theirs.has_value());
  if (listed) on_peer_event_checksum(shard, now, to, theirs->events);
}

void apply_indirect_ping(ShardState& shard, Instant now, const IndirectPing& ping,
                         const PingOrigin& origin) {
  const bool old_protocol = shard.options.versions.protocol_current < 2;
  const Endpoint target{IpAddress(ping.target),
                        ping.port == 0 || old_protocol ? shard.options.bind_port() : ping.port};
  const Endpoint requester = reply_endpoint(ping.source, origin.from);
  const SequenceNumber ours = shard.next_sequence();
  const std::uint32_t index =
      to_number(ours) % static_cast<std::uint32_t>(shard.probing.relays.size());
  ProbeRelay& relay = shard.probing.relays[index];
  const Hosted* representative = shard.hosted.representative();
  if (target.address.empty() || requester.address.empty() || representative == nullptr) {
    ++shard.counters.messages_dropped;
    return;
  }
  // Overwrite the oldest entry rather than drop the request. In a quorum probe, a voter that acks
  // its own ping but does not relay the indirect one would count as evidence against the target.
  relay = {.used = true,
           .nack = ping.nack,
           .ours = ours,
           .theirs = ping.sequence,
           .requester = requester,
           .gossip_bytes_max = piggyback_limit(origin)};
  shard.wheel.arm(shard.relay_timer(index), now + shard.options.swim.probe_timeout);
  ++shard.counters.indirect_pings_served;
  send_message(
      shard, target,
      Ping{.sequence = ours, .node = ping.node, .source = own_source(shard, *representative)},
      relay.gossip_bytes_max);
}

void apply_ack(ShardState& shard, Instant now, const Ack& ack) {
  if (QuorumProbes::is_answer(ack.sequence)) return apply_quorum_ack(shard, now, ack.sequence);
  if (HeartbeatTable::is_answer(ack.sequence)) return apply_heartbeat_ack(shard, now, ack.sequence);
  if (Hosted* member = prober(shard, ack.sequence)) {
    ++shard.counters.acks_received;
    if (target_is_listed(shard, member->probe)) {
      const auto trip = static_cast<std::uint64_t>((now - member->probe.started).count());
      shard.report.trace(now, TraceKind::probe_acked,
                         {.name = shard.members.name(member->probe.target), .number = trip},
                         shard.counters);
      if (read_digest_summary(ack.digest_summary)) {
        learn_abilities(shard, member->probe.target, ability_extensions);
      }
      // Only a direct ack measures the round-trip time to the target.
      if (member->probe.stage == Probe::Stage::direct) {
        record_measurement(shard, now,
                           {.name = shard.members.name(member->probe.target),
                            .payload = ack.payload,
                            .round_trip = now - member->probe.started});
      }
    }
    change_health(shard, now, *member, -1);
    return finish(shard, now, *member);
  }
  if (apply_sync_ack(shard, now, ack)) {
    ++shard.counters.acks_received;
    return;
  }
  ProbeRelay* relay = relay_of(shard, ack.sequence);
  if (relay == nullptr) {
    ++shard.counters.acks_unmatched;
    return;
  }
  ++shard.counters.acks_received;
  shard.wheel.cancel(
      shard.relay_timer(static_cast<std::uint32_t>(relay - shard.probing.relays.data())));
  relay->used = false;
  send_message(shard, relay->requester, Ack{.sequence = relay->theirs, .payload = {}},
               relay->gossip_bytes_max);
}

void apply_nack(ShardState& shard, const Nack& nack) {
  Hosted* member = prober(shard, nack.sequence);
  if (member == nullptr) return;
  ++member->probe.nacks_received;
  ++shard.counters.nacks_received;
}

void relay_due(ShardState& shard, std::uint32_t index) {
  ProbeRelay& relay = shard.probing.relays[index];
  if (!relay.used) return;
  relay.used = false;
  if (!relay.nack) return;
  send_message(shard, relay.requester, Nack{.sequence = relay.theirs}, relay.gossip_bytes_max);
}

void relay_for(ShardState& shard, ShardId requester, const shard_messages::RelayRequest& message) {
  shard.decode_scratch.reset();
  auto ping = decode_indirect_ping(message.ping.subspan(1), shard.decode_scratch);
  if (!ping) return;
  std::array<Slot, 16> chosen;
  const std::size_t requested = std::min<std::size_t>(message.members, chosen.size());
  const std::size_t count = sample_relays(shard, std::span(chosen).first(requested), no_slot);
  for (const Slot relay : std::span(chosen).first(count)) {
    send_indirect_ping(shard, relay, *ping);
    post(shard, requester, shard_messages::RelaySent{.probe = message.probe, .nack = ping->nack});
  }
}

void relay_sent(ShardState& shard, const shard_messages::RelaySent& message) {
  Hosted* member = prober(shard, message.probe);
  if (member != nullptr && message.nack) ++member->probe.nacks_expected;
}

}  // namespace starling
