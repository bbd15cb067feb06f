#include "core/rounds/jury.h"

#include <algorithm>

#include "core/members/dead.h"
#include "core/members/suspect.h"
#include "core/node/keep_up.h"
#include "core/node/route.h"
#include "core/node/send.h"
#include "core/rounds/comeback.h"
#include "core/rounds/fallen.h"
#include "core/rounds/suspicions.h"
#include "core/rounds/watch.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

constexpr std::uint32_t steps_to_ask_in = 5;  // the rest is for the answers
constexpr std::uint32_t jurors_of_last_look = 4;

// The suspicion that the jury was called for still runs, or the silence lasts.
bool still_wanted(const Node& node, const Jury& jury) {
  if (!node.members.occupied(jury.accused) ||
      node.members.hash(jury.accused) != jury.accused_hash) {
    return false;
  }
  if (jury.charge == Charge::ourselves) return node.comeback.asks;
  // It has spoken since. That ends a silence, but who is half there does so all the time.
  const bool spoke = node.members.incarnation(jury.accused) != jury.incarnation;
  if (spoke && (jury.charge == Charge::silence || jury.charge == Charge::place)) return false;
  if (jury.charge == Charge::place) return is_exposed(node.members.state(jury.accused));
  if (jury.charge != Charge::suspicion) {
    const Watched* const row = node.watched.find(jury.accused);
    return row != nullptr && row->judged && is_exposed(node.members.state(jury.accused)) &&
           (row->weighed || row->heard <= jury.began);
  }
  return node.suspicions.running(jury.accused) &&
         node.suspicions.started(jury.accused) == jury.suspected;
}

void dismiss(Node& node, Jury& jury) {
  node.wheel.cancel(node.jury_timer(node.juries.place_of(jury)));
  node.juries.close(jury);
}

void add_juror(Jury& jury, const Endpoint& at) {
  const auto known = std::span(jury.juror).first(jury.jurors);
  const bool twice = std::ranges::any_of(known, [&](const Juror& each) { return each.at() == at; });
  if (!twice && jury.jurors < jurors_max) jury.juror[jury.jurors++] = Juror(at);
}

// Members at different addresses, neither ours nor `accused`: those who share one may share its
// trouble. Suspected ones may sit: where a third of all fails, many of the others are suspected.
std::size_t draw_jurors(Node& node, const Endpoint& accused, std::span<Endpoint> out) {
  const auto unfit = [&](Slot slot) {
    return node.is_self(slot) || !is_exposed(node.members.state(slot)) ||
           node.members.endpoint(slot) == accused;
  };
  std::size_t found = 0;
  const auto take = [&](Slot slot) {
    const Endpoint& at = node.members.endpoint(slot);
    if (found < out.size() && std::ranges::count(out.first(found), at) == 0) out[found++] = at;
  };
  std::array<Slot, PeerList::sample_max> drawn;
  for (const Slot slot : std::span(drawn).first(node.peers.sample(node.rng, drawn, unfit)))
    take(slot);
  // Most members may live behind a few gateways.
  for (const Slot slot : node.addresses.all()) {
    if (found == out.size()) break;
    if (node.members.occupied(slot) && !unfit(slot)) take(slot);
  }
  return found;
}

void draw_jury(Node& node, Jury& jury) {
  const Endpoint accused = node.members.endpoint(jury.accused);
  std::array<std::uint8_t, lanes_max> share{};
  if (node.alone()) {
    share[0] = jurors_max;
  } else {
    share = node.view->deal(&LaneView::live_others, node.rng, jurors_max, node.id, 1);
  }
  std::array<Endpoint, jurors_max> own;
  const std::size_t wanted = share[static_cast<std::size_t>(node.id)];
  const std::size_t found = draw_jurors(node, accused, std::span(own).first(wanted));
  for (const Endpoint& at : std::span(own).first(found)) add_juror(jury, at);
  for (std::uint32_t i = 0; i < node.lanes; ++i) {
    const ShardId lane{static_cast<std::uint8_t>(i)};
    if (lane == node.id || share[i] == 0) continue;
    // Who is not named, because the mail was lost, counts as a juror that does not answer.
    jury.missing += share[i];
    post(node, lane,
         mails::JurorsWanted{.jury = SequenceNumber{node.juries.sequence(jury, 0)},
                             .members = share[i],
                             .accused = accused});
  }
}

// The jury that a sequence number means; nullptr when it is over.
Jury* jury_of(Node& node, SequenceNumber sequence) {
  const Juries::Answer answer = Juries::answer(sequence);
  Jury& jury = node.juries.at(answer.place);
  return jury.sits && jury.generation == answer.generation ? &jury : nullptr;
}

SequenceNumber number_of(const Node& node, const Jury& jury, std::uint32_t who) {
  return SequenceNumber{static_cast<std::uint32_t>(node.id) << 24 |
                        node.juries.sequence(jury, who)};
}

// Two messages as one datagram, without gossip: that is sent a fixed number of times, and would be
// spent on those who may be dead.
template <class First, class Second>
void send_pair(Node& node, const Endpoint& to, const First& first, const Second& second) {
  std::array<std::byte, 4096> first_room, second_room;
  Writer first_out(first_room), second_out(second_room);
  encode(first, first_out);
  encode(second, second_out);
  if (!first_out.ok() || !second_out.ok()) return;
  CompoundBuilder builder(node.packet_scratch);
  builder.add(first_out.written());
  builder.add(second_out.written());
  send_datagram(node, to, builder.finish(), false);
}

// It is told of the accusation, so that it can refute.
void accuse(Node& node, Slot accused, SequenceNumber sequence, const Source& source) {
  const std::string_view name = node.members.name(accused);
  send_pair(node, node.members.endpoint(accused),
            Ping{.sequence = sequence, .node = name, .source = source},
            Suspect{.incarnation = node.members.incarnation(accused),
                    .node = name,
                    .from = node.speaker_name()});
}

void ask_quietly(Node& node, Slot accused, std::string_view name, SequenceNumber sequence) {
  std::array<std::byte, 2048> room;
  Writer out(room);
  encode(Ping{.sequence = sequence, .node = name, .source = {}, .standing = standing_brief}, out);
  if (out.ok()) send_datagram(node, node.members.endpoint(accused), out.written(), false);
}

// Asks whom this step has not asked yet; false when the blanks ran out.
bool ask(Node& node, Jury& jury) {
  const Hosted* const speaker = node.hosted.speaker();
  if (speaker == nullptr) return true;
  const Source source = own_source(node, *speaker);
  const SequenceNumber of_the_accused = number_of(node, jury, Juries::the_accused);
  const Endpoint accused = node.members.endpoint(jury.accused);
  // Without a name whoever is there answers.
  const std::string_view name =
      jury.charge == Charge::place ? std::string_view{} : node.members.name(jury.accused);
  for (; jury.asked <= jury.jurors; ++jury.asked) {
    if (node.out.packets_left() == 0) return false;
    if (jury.asked == 0) {
      if (jury.charge == Charge::silence || jury.charge == Charge::place) {
        ask_quietly(node, jury.accused, name, of_the_accused);
      }
      if (jury.charge == Charge::suspicion) accuse(node, jury.accused, of_the_accused, source);
      continue;
    }
    const Juror& juror = jury.juror[jury.asked - 1];
    // A few look once more at the end: our own way to the accused may be what is broken.
    const bool last_look = jury.step + 1 == std::min<std::uint32_t>(jury.steps, steps_to_ask_in) &&
                           jury.asked <= jurors_of_last_look;
    if (juror.there() && !counts(jury.charge) && !last_look) continue;
    ++jury.questions;
    send_pair(
        node, juror.at(),
        IndirectPing{.sequence = of_the_accused,
                     .target = accused.address.bytes(),
                     .port = accused.port,
                     .node = name,
                     .nack = false,
                     .source = source},
        Ping{.sequence = number_of(node, jury, jury.asked - 1), .node = {}, .source = source});
  }
  jury.asked = 0;
  return true;
}

// Whether what it heard of the accused would have reached us by now. To it, from there to the
// accused, and back is at most twice the way to it and once our own way to the accused.
bool heard_in_time(const Node& node, Instant now, const Jury& jury, const Juror& juror) {
  if (jury.charge == Charge::suspicion || jury.charge == Charge::ourselves) return true;
  const Watched* const row = node.watched.find(jury.accused);
  const Duration own_way = row != nullptr ? row->round_trip : Duration::zero();
  return 2 * (juror.first_answer() - jury.began) + own_way <= now - jury.began;
}

void end(Node& node, Instant now, Jury& jury) {
  // Who is cut off gives up the others one by one. Those who are left must not become a majority.
  const std::uint32_t absent = jury.charge == Charge::ourselves ? 0 : addresses_given_up(node, now);
  Evidence seen{.jurors = std::min(jury.jurors + jury.missing + absent, jurors_max),
                .there = 0,
                .reached = jury.reached,
                .questions = jury.questions,
                .replies = jury.replies,
                .answers = jury.answers};
  for (const Juror& juror : std::span(jury.juror).first(jury.jurors)) {
    seen.there += juror.there() && heard_in_time(node, now, jury, juror);
  }
  const Slot accused = jury.accused;
  const Charge charge = jury.charge;
  const Finding finding = counts(charge) ? weigh(seen) : judge(seen);
  dismiss(node, jury);
  if (charge == Charge::ourselves) return comeback_judged(node, now, seen);
  if (charge == Charge::place) return place_judged(node, now, accused, finding);
  if (charge != Charge::suspicion) return silence_judged(node, now, accused, finding, seen);
  node.juries.note(finding);
  jury_found(node, now, accused, finding, seen);
}

// Nobody wants to know any more.
void drop(Node& node, Instant now, Jury& jury) {
  const Charge charge = jury.charge;
  const Slot accused = jury.accused;
  dismiss(node, jury);
  if (charge == Charge::place) return place_judged(node, now, accused, Finding::unclear);
  if (charge == Charge::silence || charge == Charge::weakness) {
    silence_unjudged(node, now, accused);
  }
}

// What was not heard while we were away is no evidence.
bool overslept(const Node& node, Instant now, const Jury& jury) {
  if (jury.charge == Charge::suspicion) return !keeps_up(node, now);
  const Duration late = now - (jury.began + jury.step * jury.step_length);
  return node.overrun() || late > jury.step_length + std::chrono::milliseconds(1);
}

}  // namespace

Summons jury_about_suspicion(const Node& node, Slot accused) {
  return {.accused = accused, .step_length = Juries::step(node.options.swim.probe_timeout)};
}

bool call_jury(Node& node, Instant now, const Summons& summons) {
  Jury* const jury = node.juries.open(summons.charge);
  if (jury == nullptr) return false;
  jury->step_length = summons.step_length;
  jury->steps = summons.steps;
  jury->accused = summons.accused;
  jury->accused_hash = node.members.hash(summons.accused);
  if (summons.charge == Charge::suspicion) {
    jury->suspected = node.suspicions.started(summons.accused);
  }
  jury->incarnation = node.members.incarnation(summons.accused);
  jury->began = now;
  ++node.counters.juries;
  draw_jury(node, *jury);
  // In a turn of its own: this one may have no blanks left.
  node.wheel.arm(node.jury_timer(node.juries.place_of(*jury)), now);
  return true;
}

void ask_the_accused(Node& node, Slot accused) {
  const Hosted* const speaker = node.hosted.speaker();
  if (speaker == nullptr || node.out.packets_left() == 0) return;
  accuse(node, accused, node.next_sequence(), own_source(node, *speaker));
}

void jury_due(Node& node, Instant now, std::uint32_t place) {
  Jury& jury = node.juries.at(place);
  if (!jury.sits) return;
  if (!still_wanted(node, jury)) return drop(node, now, jury);
  if (overslept(node, now, jury)) {
    const Slot accused = jury.accused;
    const Charge charge = jury.charge;
    dismiss(node, jury);
    if (charge == Charge::suspicion) return hear_again(node, now, accused);
    if (charge == Charge::ourselves) return comeback_unjudged(node, now);
    if (charge == Charge::place) return place_judged(node, now, accused, Finding::unclear);
    return silence_unjudged(node, now, accused);
  }
  if (jury.step == jury.steps) return end(node, now, jury);
  if (jury.step < steps_to_ask_in && !ask(node, jury)) {
    return node.wheel.arm(node.jury_timer(place), now);
  }
  ++jury.step;
  if (jury.step == steps_to_ask_in) jury.step = jury.steps;
  node.wheel.arm(node.jury_timer(place), jury.began + jury.step * jury.step_length);
}

void apply_jury_ack(Node& node, Instant now, SequenceNumber sequence) {
  Jury* const jury = jury_of(node, sequence);
  if (jury == nullptr) {
    ++node.counters.acks_unmatched;
    return;
  }
  ++node.counters.acks_received;
  const std::uint32_t who = Juries::answer(sequence).who;
  if (who < jury->jurors) {
    ++jury->replies;
    return jury->juror[who].answered(now, jury->step_length / 2);
  }
  if (who != Juries::the_accused) return;
  ++jury->answers;
  if (counts(jury->charge)) return;
  jury->reached = true;
  if (!still_wanted(node, *jury)) return drop(node, now, *jury);
  end(node, now, *jury);
}

void name_jurors(Node& node, ShardId from, const mails::JurorsWanted& mail) {
  mails::Jurors answer{.jury = mail.jury, .wanted = mail.members};
  const std::size_t wanted = std::min<std::size_t>(mail.members, answer.at.size());
  answer.found = static_cast<std::uint32_t>(
      draw_jurors(node, mail.accused, std::span(answer.at).first(wanted)));
  post(node, from, answer);
}

void jurors_named(Node& node, const mails::Jurors& mail) {
  Jury* const jury = jury_of(node, mail.jury);
  if (jury == nullptr) return;
  jury->missing -= std::min(jury->missing, mail.wanted);
  for (const Endpoint& at : std::span(mail.at).first(mail.found)) add_juror(*jury, at);
}

}  // namespace starling
