#include "core/rounds/watch.h"

#include <algorithm>
#include <bit>
#include <numeric>

#include "core/members/dead.h"
#include "core/node/keep_up.h"
#include "core/node/route.h"
#include "core/node/send.h"
#include "core/node/urgent.h"
#include "core/rounds/fallen.h"
#include "core/rounds/jury.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

// Beyond that the shortest times are stretched.
constexpr double pings_per_second_max = 20'000;
double pings_a_second(Duration within) {
  return 4e9 / static_cast<double>(within.count());
}
// Who was called dead is not told more often than this, and more rarely the longer ago it was.
constexpr Duration tell_least = std::chrono::milliseconds(100);
constexpr int tell_share = 32;
constexpr std::uint8_t acks_while_dead_max = 8;
// Who never answered may not be there at all: anybody can say that a member lives somewhere. Nor
// may his watchers, who have heard him. So after two pings a jury is called, and then at most once
// a minute.
constexpr Duration first_answer_interval = std::chrono::seconds(1);
constexpr Duration first_answer_soon = std::chrono::milliseconds(250);
constexpr Duration strangers_jury_interval = std::chrono::minutes(1);
constexpr Duration strangers_jury_step = std::chrono::milliseconds(100);
constexpr std::uint8_t pings_to_a_stranger = 2, strangers_jury_steps = 5;
// A timer may fire so much later than it was asked to, because the wheel counts in milliseconds.
constexpr Duration wheel_step = std::chrono::milliseconds(1);
// Who has not answered so many of the last 32 pings may be half there: then answers are counted.
constexpr int missed_of_the_weak = 16;
// Of two members neither can ask anybody. Where so many pings have been lost before this silence,
// it must last so many times as long.
constexpr int missed_of_the_doubtful = 4;
constexpr std::uint32_t patience_of_two = 8;
// Silences shorter than so many steps are not told of.
constexpr int steps_of_note = 2;

// How the time between the first ping that nobody answers and the verdict is spent.
struct Steps {
  Duration length{};
  std::uint32_t alone = 0;  // pings of our own
  std::uint32_t jury = 0;   // then others are asked
  bool enough() const { return alone > 0; }
};
Steps steps_of(const Watched& row) {
  constexpr std::int64_t most = 8, least = 4, of_a_jury = 5;
  const Duration within = row.time.within;
  const Duration length = std::max({within / 16, 2 * row.round_trip, wheel_step});
  const std::int64_t count = std::min<std::int64_t>(most, within / 2 / length);
  if (count < least) return {.length = length};
  const std::int64_t alone = std::max<std::int64_t>(1, count - of_a_jury);
  return {.length = within / 2 / count,
          .alone = static_cast<std::uint32_t>(alone),
          .jury = static_cast<std::uint32_t>(count - alone)};
}

int missed_before(const Watched& row) {
  return std::popcount(row.missed >> std::min<std::uint32_t>(row.sent, 31));
}

void look(Node& node, Watched& row, Instant due) {
  row.due = due;
  node.wheel.arm(node.watch_timer(node.watched.place_of(row)), due);
}

// The next of our own moments, a quarter of the member's time apart. Its watchers each have others,
// by their names; and of those that we watch eight have the same, so that we wake up once for them.
void look_soon(Node& node, Instant now, Watched& row) {
  const Duration period = row.time.within / 4;
  const std::uint64_t group = node.watched.place_of(row) / 8 * 0x9e37'79b9'7f4a'7c15;
  const std::uint64_t moment = to_number(node.hosted.at(0).hash) + group;
  const Duration phase(
      static_cast<Duration::rep>(moment % static_cast<std::uint64_t>(period.count())));
  const Duration since = now.time_since_epoch() - phase;
  look(node, row, Instant{phase + (since / period + 1) * period});
}

bool still_there(const Node& node, const Watched& row) {
  return node.members.occupied(row.slot) && node.members.hash(row.slot) == row.hash;
}

Ping ping_of(const Node& node, const Watched& row) {
  return {.sequence = SequenceNumber{static_cast<std::uint32_t>(node.id) << 24 |
                                     node.watched.sequence(row)},
          .node = node.members.name(row.slot),
          .source = {},
          .standing = standing_brief};
}

void ask(Node& node, Instant now, Watched& row) {
  if (row.sent == 0) row.unheard = now;
  if (row.sent < 255) ++row.sent;
  node.watched.draw_number(node.rng, row);
  row.missed = row.missed << 1 | 1;
  row.asked = now;
  repeat_ping(node, row);
}

// Who answers and does not refute has done so already, and all copies were lost. To it the old
// accusation is settled. One of a later incarnation makes it speak again, a member of Serf's, too.
void write_accusation(Node& node, const Watched& row, Writer& out) {
  const Incarnation known = node.members.incarnation(row.slot);
  const std::string_view name = node.members.name(row.slot);
  const Incarnation later{to_number(known) + (2u << row.acks_while_dead)};
  if (row.acks_while_dead == 0 || later < known) {
    return encode(Dead{.incarnation = known, .node = name, .from = node.speaker_name()}, out);
  }
  encode(Suspect{.incarnation = later, .node = name, .from = node.speaker_name()}, out);
}

// A ping and the statement that it is dead, for the member to refute.
void tell_the_failed(Node& node, Instant now, Watched& row) {
  row.sent = 0;
  row.judged = false;
  if (!row.time || row.time.trial || row.heard == Instant{}) return;
  std::array<std::byte, 2048> ping_room, dead_room;
  Writer ping(ping_room), dead(dead_room);
  // Not a brief one: its ack is to bring the refutation, which may go no other way.
  Ping question = ping_of(node, row);
  question.standing = {};
  encode(question, ping);
  write_accusation(node, row, dead);
  CompoundBuilder builder(node.packet_scratch);
  if (ping.ok() && dead.ok() && builder.add(dead.written()) && builder.add(ping.written())) {
    send_datagram(node, node.members.endpoint(row.slot), builder.finish(), false);
  }
  const Duration dead_for = now - node.members.state_changed(row.slot);
  look(node, row, now + std::max({row.time.within, tell_least, dead_for / tell_share}));
}

// Others can be asked, and what they say will be heard in time.
bool may_judge(const Node& node) {
  return !node.overrun() && news_drain(node);
}

// `step` is for look_for_others_at.
void call_dead(Node& node, Instant now, Watched& row, Duration step) {
  look(node, row, now + std::max(row.time.within, tell_least));
  const mails::FellAt fell{.at = node.members.endpoint(row.slot),
                           .since = std::max(row.unheard, row.heard),
                           .step = step};
  look_for_others_at(node, now, fell);
  if (!node.alone()) post_all(node, fell);
  apply_dead(node, now,
             {.incarnation = node.members.incarnation(row.slot),
              .node = node.members.name(row.slot),
              .from = node.speaker_name()},
             0);
}

void declare(Node& node, Instant now, Watched& row) {
  row.verdict = now;
  if (row.time.trial) {
    ++node.counters.silences_trial;
    return look(node, row, now + row.time.within / 4);
  }
  ++node.counters.silences_failed;
  node.report.trace(now, TraceKind::silence_failed,
                    {.name = node.members.name(row.slot), .number = row.there}, node.counters);
  call_dead(node, now, row, steps_of(row).length);
}

void answered(Node& node, Instant now, Watched& row) {
  const Duration silence = now - row.unheard;
  if (row.sent > steps_of_note) {
    const bool would_have_failed = row.verdict != Instant{};
    node.report.trace(now,
                      would_have_failed ? TraceKind::silence_on_trial : TraceKind::silence_ended,
                      {.name = node.members.name(row.slot),
                       .number = static_cast<std::uint64_t>(silence.count())},
                      node.counters);
  }
  if (row.sent > 1) row.longest = std::max(row.longest, silence);
  row.verdict = {};
  row.sent = 0;
  row.in_vain = 0;
  row.cut = false;
  row.judged = false;  // a jury that sits notices
  row.heard = now;
  look_soon(node, now, row);
}

void note_round_trip(Node& node, Instant now, Watched& row, Duration trip) {
  // Faster ones count at once, slower ones little by little: it may have stood still for a moment.
  const bool first = row.heard == Instant{};
  row.round_trip =
      first || trip < row.round_trip ? trip : row.round_trip + (trip - row.round_trip) / 8;
  // One slow answer is nothing to warn of.
  const bool far = !first && !steps_of(row).enough();
  if (far && !row.far) {
    node.report.trace(now, TraceKind::too_far,
                      {.name = node.members.name(row.slot),
                       .number = static_cast<std::uint64_t>(row.round_trip.count())},
                      node.counters);
  }
  row.far = far;
}

// So long must times be for us to get through: whoever wants to be missed later is not touched.
Duration least_time(const Node& node) {
  std::array<std::uint32_t, 64> shorter_than{};  // rows by the power of two above their time
  double pings = 0;
  for (std::uint32_t place = 0; place < node.watched.end(); ++place) {
    const Watched& row = node.watched.at(place);
    if (!row.used || row.heard == Instant{}) continue;
    const DetectTime time = detect_time(node, row.slot);
    if (!time) continue;
    ++shorter_than[static_cast<std::size_t>(
        std::bit_width(static_cast<std::uint64_t>(time.within.count())))];
    pings += pings_a_second(time.within);
  }
  const double most = pings_per_second_max / node.lanes;
  if (pings <= most) return {};
  // What each group sends at most, from the slowest on.
  std::uint32_t rows = std::accumulate(shorter_than.begin(), shorter_than.end(), 0u);
  double slower = 0;
  for (std::size_t power = shorter_than.size() - 1; power-- > 0;) {
    const Duration time(Duration::rep{1} << power);
    slower += shorter_than[power + 1] * pings_a_second(time);
    rows -= shorter_than[power + 1];
    if (slower + rows * pings_a_second(time) > most) return 2 * time;
  }
  return {};
}

void ask_the_unheard(Node& node, Instant now, Watched& row) {
  const bool asked_lately =
      row.missed_at != Instant{} && now - row.missed_at < strangers_jury_interval;
  if (row.sent >= pings_to_a_stranger && !asked_lately && may_judge(node)) {
    row.missed_at = now;
    row.judged = call_jury(
        node, now,
        {.accused = row.slot,
         .charge = Charge::silence,
         .step_length = std::max(row.time.within / 2 / strangers_jury_steps, strangers_jury_step),
         .steps = strangers_jury_steps});
    row.weighed = false;
    if (row.judged) return;
  }
  ask(node, now, row);
  const bool soon = row.sent <= pings_to_a_stranger && !asked_lately;
  look(node, row, now + (soon ? first_answer_soon : first_answer_interval));
}

void take_time(Node& node, Instant now, Watched& row) {
  const TimerId due = node.watch_timer(node.watched.place_of(row));
  const Duration before = row.time.within;
  row.time = detect_time(node, row.slot);
  if (!row.time) {
    row.judged = false;
    return node.wheel.cancel(due);
  }
  row.time.within = std::max(row.time.within, node.following.least_time);
  const bool sooner = row.time.within < before;
  if (!row.judged && (sooner || !node.wheel.armed(due))) look_soon(node, now, row);
}

auto endpoints_of(const Node& node) {
  return [&node](Slot slot) -> const Endpoint& { return node.members.endpoint(slot); };
}

}  // namespace

void watch_followers(Node& node, Instant now) {
  const auto lives = [&](const Watched& row) { return is_exposed(node.members.state(row.slot)); };
  node.watched.choose_speakers(lives, endpoints_of(node));
  node.following.least_time = least_time(node);
  for (std::uint32_t place = 0; place < node.watched.end(); ++place) {
    Watched& row = node.watched.at(place);
    if (row.used) take_time(node, now, row);
  }
}

void watch_newcomer(Node& node, Instant now, Watched& row) {
  // Since the reading rows may have gone.
  const auto lives = [&](const Watched& other) {
    return still_there(node, other) && is_exposed(node.members.state(other.slot));
  };
  node.watched.count_at_address(row, lives, endpoints_of(node));
  take_time(node, now, row);
}

void stop_watching(Node& node, const Watched& row) {
  node.wheel.cancel(node.watch_timer(node.watched.place_of(row)));
}

void look_now(Node& node, Instant now, Slot slot) {
  Watched* const row = node.watched.find(slot);
  if (row != nullptr && row->time && !row->judged && row->sent == 0) look(node, *row, now);
}

void repeat_ping(Node& node, const Watched& row) {
  ++node.counters.watch_pings;
  std::array<std::byte, 2048> room;
  Writer out(room);
  encode(ping_of(node, row), out);
  if (out.ok()) send_datagram(node, node.members.endpoint(row.slot), out.written(), false);
}

void process_ended(Node& node, Instant now, Watched& row) {
  row.judged = false;  // a jury that sits notices
  row.verdict = now;
  ++node.counters.processes_ended;
  node.report.trace(now, TraceKind::process_ended, {.name = node.members.name(row.slot)},
                    node.counters);
  call_dead(node, now, row, Duration::zero());
}

void watch_due(Node& node, Instant now, std::uint32_t place) {
  Watched& row = node.watched.at(place);
  if (!row.used || !row.time || row.judged || !still_there(node, row)) return;
  const MemberState state = node.members.state(row.slot);
  if (state == MemberState::dead) return tell_the_failed(node, now, row);
  if (!is_exposed(state)) return;
  if (row.heard == Instant{}) return ask_the_unheard(node, now, row);
  const Steps steps = steps_of(row);
  if (row.verdict != Instant{}) {
    // On trial it is asked until it answers. One that has come back is watched as before.
    if (row.time.trial) {
      ask(node, now, row);
      return look(node, row, now + row.time.within / 4);
    }
    row.verdict = {};
    row.sent = 0;
    bring_back_others_at(node, now, row.slot);
  }
  // Whoever oversleeps begins again: what was not heard while we were away is no evidence.
  if (now - row.due > steps.length + wheel_step) row.sent = 0;
  const bool others = (node.alone() ? node.live_others : node.view->live_others()) > 1;
  const bool weak = others && std::popcount(row.missed) >= missed_of_the_weak;
  const bool doubtful = !others && missed_before(row) >= missed_of_the_doubtful;
  const std::uint32_t alone = doubtful ? patience_of_two * steps.alone : steps.alone;
  if (steps.enough() && row.sent >= alone) {
    // Where our own pings prove nothing, the jury's questions span half of its time.
    const Duration step = row.cut && !weak ? row.time.within / 2 / (steps.jury - 1) : steps.length;
    if (!may_judge(node)) {
      row.sent = 0;
    } else if (call_jury(node, now,
                         {.accused = row.slot,
                          .charge = weak ? Charge::weakness : Charge::silence,
                          .step_length = step,
                          .steps = static_cast<std::uint8_t>(steps.jury)})) {
      row.judged = true;
      row.weighed = weak;
      return;
    }
  }
  ask(node, now, row);
  look(node, row, now + steps.length);
}

void apply_watch_ack(Node& node, Instant now, SequenceNumber sequence) {
  std::uint32_t age = 0;
  Watched* const row = node.watched.asked_by(sequence, age);
  if (row == nullptr || !row->time || !still_there(node, *row)) {
    ++node.counters.acks_unmatched;
    return;
  }
  ++node.counters.acks_received;
  row->missed &= ~(1u << age);
  if (row->heard != Instant{}) row->heard = now;
  if (node.members.state(row->slot) == MemberState::dead &&
      row->acks_while_dead < acks_while_dead_max) {
    // The refutation may stand behind the ack.
    if (++row->acks_while_dead == 1) look(node, *row, now + row->time.within / 4);
  }
  if (row->judged && row->weighed) return;
  if (row->sent == 0 || !is_exposed(node.members.state(row->slot))) return;
  // While nobody answers the pings are a step apart.
  const Duration apart = row->heard == Instant{} ? first_answer_interval : steps_of(*row).length;
  if (age < row->sent) note_round_trip(node, now, *row, now - row->asked + age * apart);
  answered(node, now, *row);
}

void silence_judged(Node& node, Instant now, Slot slot, Finding finding, const Evidence& seen) {
  Watched* const row = node.watched.find(slot);
  if (row == nullptr || !row->judged) return;
  row->judged = false;
  row->jurors = static_cast<std::uint8_t>(seen.jurors);
  row->there = static_cast<std::uint8_t>(seen.there);
  if (finding == Finding::gone || finding == Finding::half_there) return declare(node, now, *row);
  // Our way to it is broken, or we are cut off. Others look after it as well; each further jury
  // waits longer.
  if (row->in_vain < 4) ++row->in_vain;
  const int juries = row->in_vain;
  row->cut = finding == Finding::alive;
  const Duration within = row->time.within;
  row->sent = 0;
  if (finding == Finding::alive) {
    return look(node, *row, now + (juries == 1 ? within / 4 : within * (1 << (juries - 2))));
  }
  look(node, *row, juries == 1 ? now : now + within * (1 << (juries - 1)));
}

void silence_unjudged(Node& node, Instant now, Slot slot) {
  Watched* const row = node.watched.find(slot);
  if (row == nullptr || !row->judged) return;
  row->judged = false;
  row->sent = 0;
  look(node, *row, now);
}

}  // namespace starling
