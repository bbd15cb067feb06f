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

constexpr std::uint32_t steps_to_ask_in = 5;  // the rest is for the answers
constexpr std::uint32_t voters_of_last_check = 4;

// The suspicion that the jury was called for still runs, or the silence lasts.
bool still_wanted(const ShardState& shard, const QuorumProbe& quorum_probe) {
  if (!shard.members.occupied(quorum_probe.accused) ||
      shard.members.hash(quorum_probe.accused) != quorum_probe.accused_hash) {
    return false;
  }
  if (quorum_probe.charge == QuorumReason::ourselves) return shard.flap_damping.asks;
  // It has spoken since. That ends a silence, but who is half there does so all the time.
  const bool spoke = shard.members.incarnation(quorum_probe.accused) != quorum_probe.incarnation;
  if (spoke &&
      (quorum_probe.charge == QuorumReason::silence || quorum_probe.charge == QuorumReason::place))
    return false;
  if (quorum_probe.charge == QuorumReason::place)
    return is_exposed(shard.members.state(quorum_probe.accused));
  if (quorum_probe.charge != QuorumReason::suspicion) {
    const HeartbeatTarget* const row = shard.heartbeats.find(quorum_probe.accused);
    return row != nullptr && row->judged && is_exposed(shard.members.state(quorum_probe.accused)) &&
           (row->weighed || row->heard <= quorum_probe.began);
  }
  return shard.suspicions.running(quorum_probe.accused) &&
         shard.suspicions.started(quorum_probe.accused) == quorum_probe.suspected;
}

void dismiss(ShardState& shard, QuorumProbe& quorum_probe) {
  shard.wheel.cancel(shard.quorum_probe_timer(shard.quorum_probes.place_of(quorum_probe)));
  shard.quorum_probes.close(quorum_probe);
}

void add_voter(QuorumProbe& quorum_probe, const Endpoint& at) {
  const auto known = std::span(quorum_probe.voter).first(quorum_probe.voters);
  const bool twice = std::ranges::any_of(known, [&](const Voter& each) { return each.at() == at; });
  if (!twice && quorum_probe.voters < voters_max)
    quorum_probe.voter[quorum_probe.voters++] = Voter(at);
}

// Members at different addresses, neither ours nor `accused`: those who share one may share its
// trouble. Suspected ones may sit: where a third of all fails, many of the others are suspected.
std::size_t sample_voters(ShardState& shard, const Endpoint& accused, std::span<Endpoint> out) {
  const auto unfit = [&](Slot slot) {
    return shard.is_self(slot) || !is_exposed(shard.members.state(slot)) ||
           shard.members.endpoint(slot) == accused;
  };
  std::size_t found = 0;
  const auto take = [&](Slot slot) {
    const Endpoint& at = shard.members.endpoint(slot);
    if (found < out.size() && std::ranges::count(out.first(found), at) == 0) out[found++] = at;
  };
  std::array<Slot, PeerList::sample_max> drawn;
  for (const Slot slot : std::span(drawn).first(shard.peers.sample(shard.rng, drawn, unfit)))
    take(slot);
  // Most members may live behind a few gateways.
  for (const Slot slot : shard.addresses.all()) {
    if (found == out.size()) break;
    if (shard.members.occupied(slot) && !unfit(slot)) take(slot);
  }
  return found;
}

void sample_quorum(ShardState& shard, QuorumProbe& quorum_probe) {
  const Endpoint accused = shard.members.endpoint(quorum_probe.accused);
  std::array<std::uint8_t, shards_max> share{};
  if (shard.alone()) {
    share[0] = voters_max;
  } else {
    share = shard.view->deal(&ShardView::live_others, shard.rng, voters_max, shard.id, 1);
  }
  std::array<Endpoint, voters_max> own;
  const std::size_t wanted = share[static_cast<std::size_t>(shard.id)];
  const std::size_t found = sample_voters(shard, accused, std::span(own).first(wanted));
  for (const Endpoint& at : std::span(own).first(found)) add_voter(quorum_probe, at);
  for (std::uint32_t i = 0; i < shard.shards; ++i) {
    const ShardId shard_id{static_cast<std::uint8_t>(i)};
    if (shard_id == shard.id || share[i] == 0) continue;
    // Who is not named, because the mail was lost, counts as a juror that does not answer.
    quorum_probe.missing += share[i];
    post(shard, shard_id,
         shard_messages::VotersRequest{
             .quorum_probe = SequenceNumber{shard.quorum_probes.sequence(quorum_probe, 0)},
             .members = share[i],
             .accused = accused});
  }
}

// The jury that a sequence number means; nullptr when it is over.
QuorumProbe* quorum_probe_of(ShardState& shard, SequenceNumber sequence) {
  const QuorumProbes::Answer answer = QuorumProbes::answer(sequence);
  QuorumProbe& quorum_probe = shard.quorum_probes.at(answer.place);
  return quorum_probe.sits && quorum_probe.generation == answer.generation ? &quorum_probe
                                                                           : nullptr;
}

SequenceNumber number_of(const ShardState& shard, const QuorumProbe& quorum_probe,
                         std::uint32_t who) {
  return SequenceNumber{static_cast<std::uint32_t>(shard.id) << 24 |
                        shard.quorum_probes.sequence(quorum_probe, who)};
}

// Two messages as one datagram, without gossip: that is sent a fixed number of times, and would be
// spent on those who may be dead.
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

// It is told of the accusation, so that it can refute.
void accuse(ShardState& shard, Slot accused, SequenceNumber sequence, const Source& source) {
  const std::string_view name = shard.members.name(accused);
  send_pair(shard, shard.members.endpoint(accused),
            Ping{.sequence = sequence, .node = name, .source = source},
            Suspect{.incarnation = shard.members.incarnation(accused),
                    .node = name,
                    .from = shard.speaker_name()});
}

void ask_quietly(ShardState& shard, Slot accused, std::string_view name, SequenceNumber sequence) {
  std::array<std::byte, 2048> buffer;
  Writer out(buffer);
  encode(
      Ping{
          .sequence = sequence, .node = name, .source = {}, .digest_summary = digest_summary_brief},
      out);
  if (out.ok()) send_datagram(shard, shard.members.endpoint(accused), out.written(), false);
}

// Asks whom this step has not asked yet; false when the blanks ran out.
bool ask(ShardState& shard, QuorumProbe& quorum_probe) {
  const Hosted* const speaker = shard.hosted.speaker();
  if (speaker == nullptr) return true;
  const Source source = own_source(shard, *speaker);
  const SequenceNumber of_the_accused = number_of(shard, quorum_probe, QuorumProbes::the_accused);
  const Endpoint accused = shard.members.endpoint(quorum_probe.accused);
  // Without a name whoever is there answers.
  const std::string_view name = quorum_probe.charge == QuorumReason::place
                                    ? std::string_view{}
                                    : shard.members.name(quorum_probe.accused);
  for (; quorum_probe.asked <= quorum_probe.voters; ++quorum_probe.asked) {
    if (shard.out.packets_left() == 0) return false;
    if (quorum_probe.asked == 0) {
      if (quorum_probe.charge == QuorumReason::silence ||
          quorum_probe.charge == QuorumReason::place) {
        ask_quietly(shard, quorum_probe.accused, name, of_the_accused);
      }
      if (quorum_probe.charge == QuorumReason::suspicion)
        accuse(shard, quorum_probe.accused, of_the_accused, source);
      continue;
    }
    const Voter& voter = quorum_probe.voter[quorum_probe.asked - 1];
    // A few look once more at the end: our own way to the accused may be what is broken.
    const bool last_look =
        quorum_probe.step + 1 == std::min<std::uint32_t>(quorum_probe.steps, steps_to_ask_in) &&
        quorum_probe.asked <= voters_of_last_check;
    if (voter.there() && !counts(quorum_probe.charge) && !last_look) continue;
    ++quorum_probe.questions;
    send_pair(shard, voter.at(),
              IndirectPing{.sequence = of_the_accused,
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

// Whether what it heard of the accused would have reached us by now. To it, from there to the
// accused, and back is at most twice the way to it and once our own way to the accused.
bool heard_in_time(const ShardState& shard, Instant now, const QuorumProbe& quorum_probe,
                   const Voter& voter) {
  if (quorum_probe.charge == QuorumReason::suspicion ||
      quorum_probe.charge == QuorumReason::ourselves)
    return true;
  const HeartbeatTarget* const row = shard.heartbeats.find(quorum_probe.accused);
  const Duration own_way = row != nullptr ? row->round_trip : Duration::zero();
  return 2 * (voter.first_answer() - quorum_probe.began) + own_way <= now - quorum_probe.began;
}

void end(ShardState& shard, Instant now, QuorumProbe& quorum_probe) {
  // Who is cut off gives up the others one by one. Those who are left must not become a majority.
  const std::uint32_t absent =
      quorum_probe.charge == QuorumReason::ourselves ? 0 : addresses_given_up(shard, now);
  QuorumTally seen{
      .voters = std::min(quorum_probe.voters + quorum_probe.missing + absent, voters_max),
      .there = 0,
      .reached = quorum_probe.reached,
      .questions = quorum_probe.questions,
      .replies = quorum_probe.replies,
      .answers = quorum_probe.answers};
  for (const Voter& voter : std::span(quorum_probe.voter).first(quorum_probe.voters)) {
    seen.there += voter.there() && heard_in_time(shard, now, quorum_probe, voter);
  }
  const Slot accused = quorum_probe.accused;
  const QuorumReason charge = quorum_probe.charge;
  const QuorumResult finding = counts(charge) ? weigh(seen) : judge(seen);
  dismiss(shard, quorum_probe);
  if (charge == QuorumReason::ourselves) return flap_damping_on_result(shard, now, seen);
  if (charge == QuorumReason::place) return place_judged(shard, now, accused, finding);
  if (charge != QuorumReason::suspicion) return silence_judged(shard, now, accused, finding, seen);
  shard.quorum_probes.note(finding);
  quorum_result(shard, now, accused, finding, seen);
}

// Nobody wants to know any more.
void drop(ShardState& shard, Instant now, QuorumProbe& quorum_probe) {
  const QuorumReason charge = quorum_probe.charge;
  const Slot accused = quorum_probe.accused;
  dismiss(shard, quorum_probe);
  if (charge == QuorumReason::place)
    return place_judged(shard, now, accused, QuorumResult::unclear);
  if (charge == QuorumReason::silence || charge == QuorumReason::weakness) {
    silence_unjudged(shard, now, accused);
  }
}

// What was not heard while we were away is no evidence.
bool overslept(const ShardState& shard, Instant now, const QuorumProbe& quorum_probe) {
  if (quorum_probe.charge == QuorumReason::suspicion) return !keeps_up(shard, now);
  const Duration late = now - (quorum_probe.began + quorum_probe.step * quorum_probe.step_length);
  return shard.is_overloaded() || late > quorum_probe.step_length + std::chrono::milliseconds(1);
}

}  // namespace

QuorumProbeRequest quorum_probe_for_suspicion(const ShardState& shard, Slot accused) {
  return {.accused = accused, .step_length = QuorumProbes::step(shard.options.swim.probe_timeout)};
}

bool start_quorum_probe(ShardState& shard, Instant now, const QuorumProbeRequest& quorum_request) {
  QuorumProbe* const quorum_probe = shard.quorum_probes.open(quorum_request.charge);
  if (quorum_probe == nullptr) return false;
  quorum_probe->step_length = quorum_request.step_length;
  quorum_probe->steps = quorum_request.steps;
  quorum_probe->accused = quorum_request.accused;
  quorum_probe->accused_hash = shard.members.hash(quorum_request.accused);
  if (quorum_request.charge == QuorumReason::suspicion) {
    quorum_probe->suspected = shard.suspicions.started(quorum_request.accused);
  }
  quorum_probe->incarnation = shard.members.incarnation(quorum_request.accused);
  quorum_probe->began = now;
  ++shard.counters.quorum_probes;
  sample_quorum(shard, *quorum_probe);
  // In a turn of its own: this one may have no blanks left.
  shard.wheel.arm(shard.quorum_probe_timer(shard.quorum_probes.place_of(*quorum_probe)), now);
  return true;
}

void ask_the_accused(ShardState& shard, Slot accused) {
  const Hosted* const speaker = shard.hosted.speaker();
  if (speaker == nullptr || shard.out.packets_left() == 0) return;
  accuse(shard, accused, shard.next_sequence(), own_source(shard, *speaker));
}

void quorum_probe_due(ShardState& shard, Instant now, std::uint32_t place) {
  QuorumProbe& quorum_probe = shard.quorum_probes.at(place);
  if (!quorum_probe.sits) return;
  if (!still_wanted(shard, quorum_probe)) return drop(shard, now, quorum_probe);
  if (overslept(shard, now, quorum_probe)) {
    const Slot accused = quorum_probe.accused;
    const QuorumReason charge = quorum_probe.charge;
    dismiss(shard, quorum_probe);
    if (charge == QuorumReason::suspicion) return hear_again(shard, now, accused);
    if (charge == QuorumReason::ourselves) return flap_damping_on_no_result(shard, now);
    if (charge == QuorumReason::place)
      return place_judged(shard, now, accused, QuorumResult::unclear);
    return silence_unjudged(shard, now, accused);
  }
  if (quorum_probe.step == quorum_probe.steps) return end(shard, now, quorum_probe);
  if (quorum_probe.step < steps_to_ask_in && !ask(shard, quorum_probe)) {
    return shard.wheel.arm(shard.quorum_probe_timer(place), now);
  }
  ++quorum_probe.step;
  if (quorum_probe.step == steps_to_ask_in) quorum_probe.step = quorum_probe.steps;
  shard.wheel.arm(shard.quorum_probe_timer(place),
                  quorum_probe.began + quorum_probe.step * quorum_probe.step_length);
}

void apply_quorum_ack(ShardState& shard, Instant now, SequenceNumber sequence) {
  QuorumProbe* const quorum_probe = quorum_probe_of(shard, sequence);
  if (quorum_probe == nullptr) {
    ++shard.counters.acks_unmatched;
    return;
  }
  ++shard.counters.acks_received;
  const std::uint32_t who = QuorumProbes::answer(sequence).who;
  if (who < quorum_probe->voters) {
    ++quorum_probe->replies;
    return quorum_probe->voter[who].answered(now, quorum_probe->step_length / 2);
  }
  if (who != QuorumProbes::the_accused) return;
  ++quorum_probe->answers;
  if (counts(quorum_probe->charge)) return;
  quorum_probe->reached = true;
  if (!still_wanted(shard, *quorum_probe)) return drop(shard, now, *quorum_probe);
  end(shard, now, *quorum_probe);
}

void select_voters(ShardState& shard, ShardId from, const shard_messages::VotersRequest& mail) {
  shard_messages::Voters answer{.quorum_probe = mail.quorum_probe, .wanted = mail.members};
  const std::size_t wanted = std::min<std::size_t>(mail.members, answer.at.size());
  answer.found = static_cast<std::uint32_t>(
      sample_voters(shard, mail.accused, std::span(answer.at).first(wanted)));
  post(shard, from, answer);
}

void voters_named(ShardState& shard, const shard_messages::Voters& mail) {
  QuorumProbe* const quorum_probe = quorum_probe_of(shard, mail.quorum_probe);
  if (quorum_probe == nullptr) return;
  quorum_probe->missing -= std::min(quorum_probe->missing, mail.wanted);
  for (const Endpoint& at : std::span(mail.at).first(mail.found)) add_voter(*quorum_probe, at);
}

}  // namespace starling
