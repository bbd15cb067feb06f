#include "core/rounds/quorum_probe.h"

#include <algorithm>

#include "core/members/dead.h"
#include "core/members/suspect.h"
#include "core/node/overload.h"
#include "core/node/route.h"
#include "core/node/send.h"
#include "core/rounds/flap_damping.h"
#include "core/rounds/heartbeat.h"
#include "core/rounds/host_failure.h"
#include "core/rounds/suspicion_timeout.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

constexpr std::uint32_t request_steps = 5;  // the remaining steps only wait for acks
constexpr std::uint32_t voters_of_last_check = 4;

// Returns true while the reason for the quorum probe still holds.
bool is_still_needed(const ShardState& shard, const QuorumProbe& quorum_probe) {
  if (!shard.members.occupied(quorum_probe.accused) ||
      shard.members.hash(quorum_probe.accused) != quorum_probe.target_hash) {
    return false;
  }
  if (quorum_probe.reason == QuorumReason::self_check) return shard.flap_damping.checking;
  // A new incarnation shows that the target is running. That does not cancel the check of a lossy
  // target, because such a target refutes regularly.
  const bool refuted = shard.members.incarnation(quorum_probe.accused) != quorum_probe.incarnation;
  if (refuted && (quorum_probe.reason == QuorumReason::missed_heartbeats ||
                  quorum_probe.reason == QuorumReason::host_failure))
    return false;
  if (quorum_probe.reason == QuorumReason::host_failure)
    return is_exposed(shard.members.state(quorum_probe.accused));
  if (quorum_probe.reason != QuorumReason::suspicion) {
    const HeartbeatTarget* const row = shard.heartbeats.find(quorum_probe.accused);
    return row != nullptr && row->quorum_running &&
           is_exposed(shard.members.state(quorum_probe.accused)) &&
           (row->weighed || row->last_ack <= quorum_probe.began);
  }
  return shard.suspicions.running(quorum_probe.accused) &&
         shard.suspicions.started(quorum_probe.accused) == quorum_probe.suspected;
}

void close_quorum_probe(ShardState& shard, QuorumProbe& quorum_probe) {
  shard.wheel.cancel(shard.quorum_probe_timer(shard.quorum_probes.index_of(quorum_probe)));
  shard.quorum_probes.close(quorum_probe);
}

void add_voter(QuorumProbe& quorum_probe, const Endpoint& at) {
  const auto known = std::span(quorum_probe.voter).first(quorum_probe.voters);
  const bool twice = std::ranges::any_of(known, [&](const Voter& each) { return each.at() == at; });
  if (!twice && quorum_probe.voters < voters_max)
    quorum_probe.voter[quorum_probe.voters++] = Voter(at);
}

// Picks voters with distinct addresses, excluding local members and the target's address, because
// members at one address can fail together. Suspected members are eligible: when a third of the
// cluster fails, many healthy members are suspected too.
std::size_t sample_voters(ShardState& shard, const Endpoint& accused, std::span<Endpoint> out) {
  const auto ineligible = [&](Slot slot) {
    return shard.is_self(slot) || !is_exposed(shard.members.state(slot)) ||
           shard.members.endpoint(slot) == accused;
  };
  std::size_t found = 0;
  const auto take = [&](Slot slot) {
    const Endpoint& at = shard.members.endpoint(slot);
    if (found < out.size() && std::ranges::count(out.first(found), at) == 0) out[found++] = at;
  };
  std::array<Slot, PeerList::sample_max> sampled;
  for (const Slot slot :
       std::span(sampled).first(shard.peers.sample(shard.rng, sampled, ineligible)))
    take(slot);
  // Most members may be behind a few gateways, so also try one member per known address.
  for (const Slot slot : shard.addresses.all()) {
    if (found == out.size()) break;
    if (shard.members.occupied(slot) && !ineligible(slot)) take(slot);
  }
  return found;
}

void sample_quorum(ShardState& shard, QuorumProbe& quorum_probe) {
  const Endpoint accused = shard.members.endpoint(quorum_probe.accused);
  std::array<std::uint8_t, shards_max> share{};
  if (shard.alone()) {
    share[0] = voters_max;
  } else {
    share = shard.view->distribute(&ShardView::live_others, shard.rng, voters_max, shard.id, 1);
  }
  std::array<Endpoint, voters_max> own;
  const std::size_t requested = share[static_cast<std::size_t>(shard.id)];
  const std::size_t found = sample_voters(shard, accused, std::span(own).first(requested));
  for (const Endpoint& at : std::span(own).first(found)) add_voter(quorum_probe, at);
  for (std::uint32_t i = 0; i < shard.shards; ++i) {
    const ShardId shard_id{static_cast<std::uint8_t>(i)};
    if (shard_id == shard.id || share[i] == 0) continue;
    // If the shard message is lost, the missing voters count as unresponsive.
    quorum_probe.missing += share[i];
    post(shard, shard_id,
         shard_messages::VotersRequest{
             .quorum_probe = SequenceNumber{shard.quorum_probes.sequence(quorum_probe, 0)},
             .members = share[i],
             .accused = accused});
  }
}

// Returns the quorum probe that a sequence number refers to, or nullptr if it has ended.
QuorumProbe* quorum_probe_of(ShardState& shard, SequenceNumber sequence) {
  const QuorumProbes::ResponseId answer = QuorumProbes::response_id(sequence);
  QuorumProbe& quorum_probe = shard.quorum_probes.at(answer.index);
  return quorum_probe.running && quorum_probe.generation == answer.generation ? &quorum_probe
                                                                              : nullptr;
}

SequenceNumber number_of(const ShardState& shard, const QuorumProbe& quorum_probe,
                         std::uint32_t responder) {
  return SequenceNumber{static_cast<std::uint32_t>(shard.id) << 24 |
                        shard.quorum_probes.sequence(quorum_probe, responder)};
}

// Sends two messages in one datagram. Adds no gossip, which would spend retransmissions on members
// that may be dead.
template <class First, class Second>
void send_pair(ShardState& shard, const Endpoint& to, const First& first, const Second& second) {
  std::array<std::byte, 4096> first_buffer, second_buffer;
  Writer first_out(first_buffer), second_out(second_buffer);
  encode(first, first_out);
  encode(second, second_out);
  if (!first_out.ok() || !second_out.ok()) return;
  CompoundBuilder builder(shard.packet_scratch);
  builder.add(first_out.written());
  builder.add(second_out.written());
  send_datagram(shard, to, builder.finish(), false);
}

// Sends a ping and a suspect message, so that the target can refute.
void accuse(ShardState& shard, Slot accused, SequenceNumber sequence, const Source& source) {
  const std::string_view name = shard.members.name(accused);
  send_pair(shard, shard.members.endpoint(accused),
            Ping{.sequence = sequence, .node = name, .source = source},
            Suspect{.incarnation = shard.members.incarnation(accused),
                    .node = name,
                    .from = shard.representative_name()});
}

void send_brief_ping(ShardState& shard, Slot accused, std::string_view name,
                     SequenceNumber sequence) {
  std::array<std::byte, 2048> buffer;
  Writer out(buffer);
  encode(
      Ping{
          .sequence = sequence, .node = name, .source = {}, .digest_summary = digest_summary_brief},
      out);
  if (out.ok()) send_datagram(shard, shard.members.endpoint(accused), out.written(), false);
}

// Sends the remaining requests of this step. Returns false if the tx buffers ran out.
bool send_quorum_step(ShardState& shard, QuorumProbe& quorum_probe) {
  const Hosted* const representative = shard.hosted.representative();
  if (representative == nullptr) return true;
  const Source source = own_source(shard, *representative);
  const SequenceNumber target_sequence =
      number_of(shard, quorum_probe, QuorumProbes::target_responder);
  const Endpoint accused = shard.members.endpoint(quorum_probe.accused);
  // Any node at the address acks a ping without a name.
  const std::string_view name = quorum_probe.reason == QuorumReason::host_failure
                                    ? std::string_view{}
                                    : shard.members.name(quorum_probe.accused);
  for (; quorum_probe.asked <= quorum_probe.voters; ++quorum_probe.asked) {
    if (shard.out.packets_left() == 0) return false;
    if (quorum_probe.asked == 0) {
      if (quorum_probe.reason == QuorumReason::missed_heartbeats ||
          quorum_probe.reason == QuorumReason::host_failure) {
        send_brief_ping(shard, quorum_probe.accused, name, target_sequence);
      }
      if (quorum_probe.reason == QuorumReason::suspicion)
        accuse(shard, quorum_probe.accused, target_sequence, source);
      continue;
    }
    const Voter& voter = quorum_probe.voter[quorum_probe.asked - 1];
    // In the last request step, a few voters that have already acked twice are asked again, because
    // the direct path to the target may be broken.
    const bool last_check =
        quorum_probe.step + 1 == std::min<std::uint32_t>(quorum_probe.steps, request_steps) &&
        quorum_probe.asked <= voters_of_last_check;
    if (voter.there() && !counts(quorum_probe.reason) && !last_check) continue;
    ++quorum_probe.requests;
    send_pair(shard, voter.at(),
              IndirectPing{.sequence = target_sequence,
                           .target = accused.address.bytes(),
                           .port = accused.port,
                           .node = name,
                           .nack = false,
                           .source = source},
              Ping{.sequence = number_of(shard, quorum_probe, quorum_probe.asked - 1),
                   .node = {},
                   .source = source});
  }
  quorum_probe.asked = 0;
  return true;
}

// Returns true if an ack relayed by this voter would have arrived by now. The indirect round trip
// takes at most two round trips to the voter plus one to the target.
bool responded_in_time(const ShardState& shard, Instant now, const QuorumProbe& quorum_probe,
                       const Voter& voter) {
  if (quorum_probe.reason == QuorumReason::suspicion ||
      quorum_probe.reason == QuorumReason::self_check)
    return true;
  const HeartbeatTarget* const row = shard.heartbeats.find(quorum_probe.accused);
  const Duration direct_round_trip = row != nullptr ? row->round_trip : Duration::zero();
  return 2 * (voter.first_answer() - quorum_probe.began) + direct_round_trip <=
         now - quorum_probe.began;
}

void end(ShardState& shard, Instant now, QuorumProbe& quorum_probe) {
  // An isolated node declares its peers dead one by one. Count those as absent voters, so that the
  // remaining peers cannot form a quorum.
  const std::uint32_t absent =
      quorum_probe.reason == QuorumReason::self_check ? 0 : unconfirmed_death_addresses(shard, now);
  QuorumTally tally{
      .voters = std::min(quorum_probe.voters + quorum_probe.missing + absent, voters_max),
      .there = 0,
      .reached = quorum_probe.reached,
      .requests = quorum_probe.requests,
      .replies = quorum_probe.replies,
      .acks = quorum_probe.acks};
  for (const Voter& voter : std::span(quorum_probe.voter).first(quorum_probe.voters)) {
    tally.there += voter.there() && responded_in_time(shard, now, quorum_probe, voter);
  }
  const Slot accused = quorum_probe.accused;
  const QuorumReason reason = quorum_probe.reason;
  const QuorumResult result =
      counts(reason) ? counted_quorum_verdict(tally) : quorum_verdict(tally);
  close_quorum_probe(shard, quorum_probe);
  if (reason == QuorumReason::self_check) return flap_damping_on_result(shard, now, tally);
  if (reason == QuorumReason::host_failure)
    return host_failure_on_result(shard, now, accused, result);
  if (reason != QuorumReason::suspicion)
    return heartbeat_on_result(shard, now, accused, result, tally);
  shard.quorum_probes.record_result(result);
  quorum_result(shard, now, accused, result, tally);
}

// Cancels a quorum probe that is no longer needed.
void drop(ShardState& shard, Instant now, QuorumProbe& quorum_probe) {
  const QuorumReason reason = quorum_probe.reason;
  const Slot accused = quorum_probe.accused;
  close_quorum_probe(shard, quorum_probe);
  if (reason == QuorumReason::host_failure)
    return host_failure_on_result(shard, now, accused, QuorumResult::inconclusive);
  if (reason == QuorumReason::missed_heartbeats || reason == QuorumReason::lossy_link) {
    heartbeat_on_no_result(shard, now, accused);
  }
}

// Returns true if the shard stalled or is overloaded. Missing acks then prove nothing.
bool shard_stalled(const ShardState& shard, Instant now, const QuorumProbe& quorum_probe) {
  if (quorum_probe.reason == QuorumReason::suspicion) return !is_keeping_up(shard, now);
  const Duration late = now - (quorum_probe.began + quorum_probe.step * quorum_probe.step_length);
  return shard.is_overloaded() || late > quorum_probe.step_length + std::chrono::milliseconds(1);
}

}  // namespace

QuorumProbeRequest quorum_probe_for_suspicion(const ShardState& shard, Slot accused) {
  return {.accused = accused, .step_length = QuorumProbes::step(shard.options.swim.probe_timeout)};
}

bool start_quorum_probe(ShardState& shard, Instant now, const QuorumProbeRequest& quorum_request) {
  QuorumProbe* const quorum_probe = shard.quorum_probes.open(quorum_request.reason);
  if (quorum_probe == nullptr) return false;
  quorum_probe->step_length = quorum_request.step_length;
  quorum_probe->steps = quorum_request.steps;
  quorum_probe->accused = quorum_request.accused;
  quorum_probe->target_hash = shard.members.hash(quorum_request.accused);
  if (quorum_request.reason == QuorumReason::suspicion) {
    quorum_probe->suspected = shard.suspicions.started(quorum_request.accused);
  }
  quorum_probe->incarnation = shard.members.incarnation(quorum_request.accused);
  quorum_probe->began = now;
  ++shard.counters.quorum_probes;
  sample_quorum(shard, *quorum_probe);
  // Send from the timer handler, because the caller may have no tx buffers left.
  shard.wheel.arm(shard.quorum_probe_timer(shard.quorum_probes.index_of(*quorum_probe)), now);
  return true;
}

void notify_suspect(ShardState& shard, Slot accused) {
  const Hosted* const representative = shard.hosted.representative();
  if (representative == nullptr || shard.out.packets_left() == 0) return;
  accuse(shard, accused, shard.next_sequence(), own_source(shard, *representative));
}

void quorum_probe_due(ShardState& shard, Instant now, std::uint32_t index) {
  QuorumProbe& quorum_probe = shard.quorum_probes.at(index);
  if (!quorum_probe.running) return;
  if (!is_still_needed(shard, quorum_probe)) return drop(shard, now, quorum_probe);
  if (shard_stalled(shard, now, quorum_probe)) {
    const Slot accused = quorum_probe.accused;
    const QuorumReason reason = quorum_probe.reason;
    close_quorum_probe(shard, quorum_probe);
    if (reason == QuorumReason::suspicion) return postpone_suspicion(shard, now, accused);
    if (reason == QuorumReason::self_check) return flap_damping_on_no_result(shard, now);
    if (reason == QuorumReason::host_failure)
      return host_failure_on_result(shard, now, accused, QuorumResult::inconclusive);
    return heartbeat_on_no_result(shard, now, accused);
  }
  if (quorum_probe.step == quorum_probe.steps) return end(shard, now, quorum_probe);
  if (quorum_probe.step < request_steps && !send_quorum_step(shard, quorum_probe)) {
    return shard.wheel.arm(shard.quorum_probe_timer(index), now);
  }
  ++quorum_probe.step;
  if (quorum_probe.step == request_steps) quorum_probe.step = quorum_probe.steps;
  shard.wheel.arm(shard.quorum_probe_timer(index),
                  quorum_probe.began + quorum_probe.step * quorum_probe.step_length);
}

void apply_quorum_ack(ShardState& shard, Instant now, SequenceNumber sequence) {
  QuorumProbe* const quorum_probe = quorum_probe_of(shard, sequence);
  if (quorum_probe == nullptr) {
    ++shard.counters.acks_unmatched;
    return;
  }
  ++shard.counters.acks_received;
  const std::uint32_t responder = QuorumProbes::response_id(sequence).responder;
  if (responder < quorum_probe->voters) {
    ++quorum_probe->replies;
    return quorum_probe->voter[responder].answered(now, quorum_probe->step_length / 2);
  }
  if (responder != QuorumProbes::target_responder) return;
  ++quorum_probe->acks;
  if (counts(quorum_probe->reason)) return;
  quorum_probe->reached = true;
  if (!is_still_needed(shard, *quorum_probe)) return drop(shard, now, *quorum_probe);
  end(shard, now, *quorum_probe);
}

void select_voters(ShardState& shard, ShardId from, const shard_messages::VotersRequest& message) {
  shard_messages::Voters answer{.quorum_probe = message.quorum_probe, .requested = message.members};
  const std::size_t requested = std::min<std::size_t>(message.members, answer.at.size());
  answer.found = static_cast<std::uint32_t>(
      sample_voters(shard, message.accused, std::span(answer.at).first(requested)));
  post(shard, from, answer);
}

void apply_voters(ShardState& shard, const shard_messages::Voters& message) {
  QuorumProbe* const quorum_probe = quorum_probe_of(shard, message.quorum_probe);
  if (quorum_probe == nullptr) return;
  quorum_probe->missing -= std::min(quorum_probe->missing, message.requested);
  for (const Endpoint& at : std::span(message.at).first(message.found))
    add_voter(*quorum_probe, at);
}

}  // namespace starling
