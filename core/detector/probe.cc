#include "core/detector/probe.h"

#include <utility>

#include "core/coordinates/coordinates.h"
#include "core/detector/probe_index.h"
#include "core/detector/suspicion_timeout.h"
#include "core/detector/verdicts.h"
#include "core/event_gossip/event_gossip.h"
#include "core/membership/membership.h"
#include "core/state/comparison.h"
#include "core/state/local_health.h"
#include "core/state/overload.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/sync/sync.h"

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
  send_together(
      shard, shard.members.endpoint(target), ping,
      Suspect{.incarnation = probe.incarnation, .node = name, .from = shard.hosted.name(member)},
      shard.members.versions(target).protocol_max >= 5);
}

void start(DetectorState& detector, Instant now, Hosted& member, Slot target) {
  ShardState& shard = detector.shard;
  Probe& probe = member.probe;
  const Duration probe_budget = shard.options.swim.probe_interval * (shard.health(member) + 1);
  probe = {.stage = Probe::Stage::direct,
           .tick_pending = probe.tick_pending,
           .sequence = sequence_for(detector, member),
           .target = target,
           .target_hash = shard.members.hash(target),
           .incarnation = shard.members.incarnation(target),
           .started = now,
           .deadline = now + probe_budget};
  shard.counters.probes_slowed += probe_budget > shard.options.swim.probe_interval;
  shard.report.trace(now, TraceKind::probe, {.name = shard.members.name(target)}, shard.counters);
  send_direct(shard, member);
  shard.wheel.arm(detector.probe_timer(member),
                  now + std::min(shard.options.swim.probe_timeout, probe_budget));
}

// A window, so that a gateway probes only as fast as its peers ack. Otherwise its pings fill their
// receive queues, which stops anti-entropy and failure detection. A pull slows down even for
// the queue of a full window, so the window is smaller meanwhile.
constexpr std::uint32_t running_probes_max = 512, running_probes_beside_pull = 32;
// Bounds the search for targets in a list that holds little but a gateway's own members.
constexpr std::uint32_t target_checks_per_interval = 4 << 20;

void start_next(DetectorState& detector, Instant now, Hosted& member) {
  ShardState& shard = detector.shard;
  if (detector.probing.running >=
      (shard.pulling ? running_probes_beside_pull : running_probes_max)) {
    ++shard.counters.probes_skipped;
    return;
  }
  const auto on_wrap = [&] { reap_nodes(detector.membership, now); };
  const auto skip = [&](Slot slot) {
    const MemberState state = shard.members.state(slot);
    return shard.is_self(slot) || state == MemberState::dead || state == MemberState::left;
  };
  const std::uint32_t checks = shard.hosted.size() <= PeerList::checks_max
                                   ? PeerList::checks_max
                                   : std::max(target_checks_per_interval / shard.hosted.size(), 1U);
  const std::optional<Slot> target = shard.peers.next(shard.rng, skip, on_wrap, checks);
  if (target) return start(detector, now, member, *target);
  shard.counters.probes_skipped += checks < PeerList::checks_max && shard.live_others > 0;
}

// Ends the probe. If a tick fired during it, starts the next probe immediately.
void finish(DetectorState& detector, Instant now, Hosted& member) {
  ShardState& shard = detector.shard;
  ++shard.counters.probes_ended;
  const auto elapsed = static_cast<std::uint64_t>((now - member.probe.started).count());
  shard.counters.probe_nanoseconds += elapsed;
  for (const ProbeBucket& bucket : probe_buckets) {
    shard.counters.*bucket.counter += elapsed <= bucket.nanoseconds_max;
  }
  end_probe(detector, member);
  if (!member.probe.tick_pending) return;
  member.probe.tick_pending = false;
  start_next(detector, now, member);
}

// Starts the TCP fallback ping. Shard 0 opens the connection.
void send_stream_ping(DetectorState& detector, Instant now, const Hosted& member) {
  ShardState& shard = detector.shard;
  const Probe& probe = member.probe;
  std::array<std::byte, 2048> buffer;
  Writer out(buffer);
  encode(Ping{.sequence = probe.sequence,
              .node = shard.members.name(probe.target),
              .source = own_source(shard, member)},
         out);
  if (!out.ok()) return;
  const Endpoint to = shard.members.endpoint(probe.target);
  send_to_shard(
      detector, now, shard_zero,
      detector_messages::StreamPing{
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
std::size_t ping_via_all_shards(DetectorState& detector, Instant now, Probe& probe,
                                IndirectPing& ping, std::size_t requested) {
  ShardState& shard = detector.shard;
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
    if (send_to_shard(detector, now, shard_id,
                      detector_messages::RelayRequest{
                          .probe = ping.sequence, .members = share[i], .ping = out.written()})) {
      relays_requested += share[i];
    }
  }
  return relays_requested +
         ping_via_own_members(shard, probe, ping, share[static_cast<std::size_t>(shard.id)]);
}

void start_indirect_stage(DetectorState& detector, Instant now, Hosted& member) {
  ShardState& shard = detector.shard;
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
  const std::size_t count = shard.alone()
                                ? ping_via_own_members(shard, probe, ping, requested)
                                : ping_via_all_shards(detector, now, probe, ping, requested);
  shard.report.trace(now, TraceKind::probe_indirect, {.name = ping.node, .number = count},
                     shard.counters);
  if (shard.options.swim.stream_pings && shard.members.versions(probe.target).protocol_max >= 3) {
    send_stream_ping(detector, now, member);
  }
  shard.wheel.arm(detector.probe_timer(member), probe.deadline);
}

void fail(DetectorState& detector, Instant now, Hosted& member) {
  ShardState& shard = detector.shard;
  const Probe probe = member.probe;
  const std::string_view name = shard.members.name(probe.target);
  if (probe.stream_acked) {
    shard.report.trace(now, TraceKind::probe_stream_acked, {.name = name}, shard.counters);
    change_health(shard, now, member, -1);
    return finish(detector, now, member);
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
  await_late_ack(detector, {probe.sequence, probe.target_hash, probe.started});
  finish(detector, now, member);
}

// Abandons the probe because the shard is overloaded. The ack may be waiting unread, and indirect
// pings would add load.
void abandon_overloaded_probe(DetectorState& detector, Instant now, Hosted& member) {
  ShardState& shard = detector.shard;
  ++shard.counters.probe_failures_ignored;
  change_health(shard, now, member, +1);
  finish(detector, now, member);
}

// Returns the relayed ping that awaits an ack with this sequence number, or nullptr.
ProbeRelay* relay_of(DetectorState& detector, SequenceNumber sequence) {
  ProbeRelay& relay = detector.probing.relays[to_number(sequence) % detector.probing.relays.size()];
  return relay.used && relay.ours == sequence ? &relay : nullptr;
}

// Returns the hosted member that gets the next tick, in round-robin order.
Hosted* next_prober(DetectorState& detector) {
  ShardState& shard = detector.shard;
  for (std::uint32_t tried = 0; tried < shard.hosted.end(); ++tried) {
    if (detector.probing.next >= shard.hosted.end()) detector.probing.next = 0;
    Hosted& member = shard.hosted.at(detector.probing.next++);
    if (member.used) return &member;
  }
  return nullptr;
}

void probe_tick(DetectorState& detector, Instant now, Hosted& member) {
  if (member.probe.stage != Probe::Stage::idle) {
    member.probe.tick_pending = true;
    return;
  }
  start_next(detector, now, member);
}

// Further ticks wait for the next poll, so that pending datagrams are processed first.
constexpr std::uint32_t ticks_per_poll = 64;
// Anti-amplification: a ping can name any address for its response, so the piggybacked gossip is
// limited by the size of the ping. A regular probe is long enough to allow a full packet.
std::size_t piggyback_limit(const PingOrigin& origin) {
  return 20 * origin.bytes;
}

// Only a new run announces itself, so heartbeats usually cost nothing more. For its observers, a
// run begins with its first heartbeat ack, which can come long after the node was created.
bool announces_run(SharedLogView& logs, Instant now) {
  constexpr Duration new_run_time = std::chrono::seconds(10);
  // Pairs with the store below and with that in replace_reverted_run().
  const Instant began = logs.run_began.load(std::memory_order_relaxed);
  if (began != Instant{}) return now < began + new_run_time;
  logs.run_began.store(now, std::memory_order_relaxed);  // pairs with the load above
  return true;
}

Endpoint reply_endpoint(const Source& source, const Endpoint& from) {
  if (source.address.empty() || source.port == 0) return from;
  return {IpAddress(source.address), source.port};
}

// Pings `name` at `target` as the member `own`, and awaits the ack for the requester in `request`.
void start_relay(DetectorState& detector, Instant now, const Hosted& own, std::string_view name,
                 const Endpoint& target, ProbeRelay request) {
  ShardState& shard = detector.shard;
  request.used = true;
  request.ours = shard.next_sequence();
  const std::uint32_t index =
      to_number(request.ours) % static_cast<std::uint32_t>(detector.probing.relays.size());
  if (request.request_id != 0 && detector.probing.relays[index].used)
    return shard.report.done(now, request.request_id, CommandResult::no_capacity);
  // Overwrite the oldest entry rather than drop the request. In a quorum probe, a voter that acks
  // its own ping but does not relay the indirect one would count as evidence against the target.
  const ProbeRelay evicted = std::exchange(detector.probing.relays[index], request);
  if (evicted.used) {
    ++shard.counters.indirect_pings_evicted;
    shard.report.done(now, evicted.request_id, CommandResult::no_capacity);
  }
  shard.wheel.arm(detector.relay_timer(index), now + shard.options.swim.probe_timeout);
  // A request without a nack comes from a quorum probe or a command. Its target is probably dead,
  // so gossip on the ping would only use up retransmissions.
  send_message(shard, target,
               Ping{.sequence = request.ours, .node = name, .source = own_source(shard, own)},
               request.nack ? request.gossip_bytes_max : 0);
}

}  // namespace

void probe_ticks(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  reap_more_nodes(detector.membership, now);
  record_delay(shard, now, detector.probing.tick_due);
  const Duration spacing = shard.probe_spacing();
  // After a pause, catch up on at most one interval of ticks. A gateway catches up on less, or its
  // own backlog would keep it overloaded, and so from detecting failures.
  const SwimOptions& swim = shard.options.swim;
  const Duration lag_max = std::min(std::max(spacing, swim.probe_timeout / 8), swim.probe_interval);
  if (const Duration excess = now - lag_max - detector.probing.tick_due;
      excess > Duration::zero()) {
    detector.probing.tick_due += excess;
    if (spacing < lag_max)
      shard.counters.probes_skipped +=
          static_cast<std::uint64_t>(excess / std::max(spacing, Duration(1)));
  }
  const std::uint32_t ticks_max = std::clamp(shard.hosted.size(), 1u, ticks_per_poll);
  if (!shard.alone() && shard.live_others == 0 && detector.probing.tick_due <= now) {
    // This shard has no member to probe, so each tick counts as a complete probe round.
    detector.probing.tick_due = now + spacing;
    if (!shard.peers.sweeping()) reap_nodes(detector.membership, now);
  }
  for (std::uint32_t ticks = 0; ticks < ticks_max && detector.probing.tick_due <= now; ++ticks) {
    if (shard.out.packets_left() < probe_packets_max(shard)) break;  // resumes in the next poll
    detector.probing.tick_due += spacing;
    if (Hosted* member = next_prober(detector)) probe_tick(detector, now, *member);
  }
  shard.wheel.arm(detector.timer(DetectorTimer::probe_tick),
                  std::max(detector.probing.tick_due, now));
}

void probe_stage_due(DetectorState& detector, Instant now, Hosted& member) {
  ShardState& shard = detector.shard;
  if (!member.used || member.probe.stage == Probe::Stage::idle) return;
  if (!target_is_listed(shard, member.probe)) return finish(detector, now, member);
  if (!is_keeping_up(shard, now)) return abandon_overloaded_probe(detector, now, member);
  // The last poll received a full batch, so the ack may still be in the receive queue.
  if (shard.overload.full_polls > 0) return shard.wheel.arm(detector.probe_timer(member), now);
  if (member.probe.stage == Probe::Stage::direct)
    return start_indirect_stage(detector, now, member);
  fail(detector, now, member);
}

void apply_ping(DetectorState& detector, Instant now, const Ping& ping, const PingOrigin& origin) {
  ShardState& shard = detector.shard;
  if (!ping.node.empty() && shard.hosted.find(ping.node) == nullptr) {
    ++shard.counters.messages_dropped;
    // Observers ping a dead member for minutes, and this node may have inherited its address.
    if (now < detector.next_misdirected_report) return;
    detector.next_misdirected_report = now + std::chrono::minutes(1);
    shard.report.trace(now, TraceKind::message_dropped,
                       {.name = ping.node,
                        .endpoint = origin.from,
                        .error = {.layer = "ping", .field = "Node", .fault = WireFault::mismatch}},
                       shard.counters);
    return;
  }
  const Endpoint to = reply_endpoint(ping.source, origin.from);
  if (to.address.empty()) {  // the source address is neither 4 nor 16 bytes long
    ++shard.counters.messages_dropped;
    return;
  }
  ++shard.counters.pings_answered;
  JoinEvidence& evidence = shard.join_evidence;
  if ((!evidence.listed || shard.live_others == 0 ||
       now < shard.created + std::chrono::minutes(1)) &&
      !ping.node.empty() && shard.hosted.find(ping.source.node) == nullptr) {
    evidence.listed = true;
    // Another shard may have the row, so the reader of `unknown_prober` checks again.
    if (!shard.members.find(hash_name(ping.source.node))) shard.unknown_prober = {to, now};
  }
  if (ping.digest_summary.size() == digest_summary_brief.size()) {
    std::array<std::byte, sizeof(std::uint32_t)> run;
    // Pairs with the stores in core/events.
    Writer(run).u32(shard.view->logs.run.load(std::memory_order_relaxed));
    const Bytes payload = announces_run(shard.view->logs, now) ? Bytes(run) : Bytes();
    return send_message(shard, to, Ack{.sequence = ping.sequence, .payload = payload}, 0);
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
  // A probe of the recent events may follow the ack.
  if (theirs) gossip -= std::min(gossip, Comparison::probe_bytes);
  send_message(shard, to,
               Ack{.sequence = ping.sequence,
                   .payload = own_coordinate_payload(detector.coordinates),
                   .digest_summary = ours},
               gossip, theirs.has_value());
  if (theirs) on_peer_event_checksum(detector.event_gossip, to, theirs->events);
}

void apply_indirect_ping(DetectorState& detector, Instant now, const IndirectPing& ping,
                         const PingOrigin& origin) {
  ShardState& shard = detector.shard;
  const bool old_protocol = shard.options.versions.protocol_current < 2;
  const Endpoint target{IpAddress(ping.target),
                        ping.port == 0 || old_protocol ? shard.options.bind_port() : ping.port};
  const Endpoint requester = reply_endpoint(ping.source, origin.from);
  const Hosted* representative = shard.hosted.representative();
  if (target.address.empty() || requester.address.empty() || representative == nullptr) {
    ++shard.counters.messages_dropped;
    return;
  }
  ++shard.counters.indirect_pings_served;
  start_relay(detector, now, *representative, ping.node, target,
              {.nack = ping.nack,
               .theirs = ping.sequence,
               .requester = requester,
               .gossip_bytes_max = piggyback_limit(origin)});
}

void ping_by_datagram(DetectorState& detector, Instant now, std::uint64_t request_id,
                      const commands::PingMember& command) {
  const Hosted* representative = detector.shard.hosted.representative();
  if (representative == nullptr)
    return detector.shard.report.done(now, request_id, CommandResult::not_alive);
  if (request_id == 0) return;
  start_relay(detector, now, *representative, command.name, command.at,
              {.requester = {}, .request_id = request_id});
}

void apply_ack(DetectorState& detector, Instant now, const Ack& ack) {
  ShardState& shard = detector.shard;
  if (Hosted* member = prober(detector, ack.sequence)) {
    ++shard.counters.acks_received;
    if (target_is_listed(shard, member->probe)) {
      const auto trip = static_cast<std::uint64_t>((now - member->probe.started).count());
      shard.report.trace(now, TraceKind::probe_acked,
                         {.name = shard.members.name(member->probe.target), .number = trip},
                         shard.counters);
      if (const std::optional<DigestSummary> theirs = read_digest_summary(ack.digest_summary)) {
        on_probe_summary(detector.sync, now, member->probe.target, *theirs);
      }
      // Only a direct ack measures the round-trip time to the target.
      if (member->probe.stage == Probe::Stage::direct) {
        record_measurement(detector.coordinates, now,
                           {.name = shard.members.name(member->probe.target),
                            .payload = ack.payload,
                            .round_trip = now - member->probe.started});
      }
    }
    change_health(shard, now, *member, -1);
    return finish(detector, now, *member);
  }
  if (apply_sync_ack(detector.sync, now, ack)) {
    ++shard.counters.acks_received;
    return;
  }
  ProbeRelay* relay = relay_of(detector, ack.sequence);
  if (relay == nullptr) {
    const bool awaited = apply_late_ack(detector, now, ack.sequence) ||
                         apply_verdict_ack(detector, now, ack.sequence);
    ++(awaited ? shard.counters.acks_received : shard.counters.acks_unmatched);
    return;
  }
  ++shard.counters.acks_received;
  shard.wheel.cancel(
      detector.relay_timer(static_cast<std::uint32_t>(relay - detector.probing.relays.data())));
  relay->used = false;
  if (relay->request_id != 0) return shard.report.done(now, relay->request_id, CommandResult::ok);
  send_message(shard, relay->requester, Ack{.sequence = relay->theirs, .payload = {}},
               relay->gossip_bytes_max);
}

void apply_nack(DetectorState& detector, const Nack& nack) {
  ShardState& shard = detector.shard;
  Hosted* member = prober(detector, nack.sequence);
  if (member == nullptr) return;
  ++member->probe.nacks_received;
  ++shard.counters.nacks_received;
}

void relay_due(DetectorState& detector, Instant now, std::uint32_t index) {
  ShardState& shard = detector.shard;
  ProbeRelay& relay = detector.probing.relays[index];
  if (!relay.used) return;
  relay.used = false;
  shard.report.done(now, relay.request_id, CommandResult::timed_out);
  if (!relay.nack) return;
  send_message(shard, relay.requester, Nack{.sequence = relay.theirs}, relay.gossip_bytes_max);
}

void relay_for(DetectorState& detector, Instant now, ShardId requester,
               const detector_messages::RelayRequest& message) {
  ShardState& shard = detector.shard;
  shard.decode_scratch.reset();
  auto ping = decode_indirect_ping(message.ping.subspan(1), shard.decode_scratch);
  if (!ping) return;
  std::array<Slot, 16> chosen;
  const std::size_t requested = std::min<std::size_t>(message.members, chosen.size());
  const std::size_t count = sample_relays(shard, std::span(chosen).first(requested), no_slot);
  for (const Slot relay : std::span(chosen).first(count)) {
    send_indirect_ping(shard, relay, *ping);
    send_to_shard(detector, now, requester,
                  detector_messages::RelaySent{.probe = message.probe, .nack = ping->nack});
  }
}

void relay_sent(DetectorState& detector, const detector_messages::RelaySent& message) {
  Hosted* member = prober(detector, message.probe);
  if (member != nullptr && message.nack) ++member->probe.nacks_expected;
}

}  // namespace starling
