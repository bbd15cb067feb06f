#include "core/rounds/tethers.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>

#include "core/node/keep_up.h"
#include "core/node/route.h"
#include "core/rounds/watch.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;
using Stage = OwnTether::Stage;

// A cluster that starts must not dial all at once.
constexpr Duration first_dial_within = seconds(1);
constexpr Duration dial_patience = seconds(3);
// One that lasted for so long was no process on its way out.
constexpr Duration stays_after = milliseconds(50);
constexpr std::array<Duration, 4> again_after{Duration::zero(), milliseconds(1), milliseconds(4),
                                              milliseconds(16)};
// Then, or after a refusal:
constexpr Duration after_restart = seconds(1);
constexpr Duration after_silence = minutes(1);
constexpr Duration after_refusal = minutes(10);

// Who is refused a stream asks so often, so far apart, before it judges.
constexpr std::uint8_t pings_before_verdict = 2;
constexpr Duration between_pings = milliseconds(2);
constexpr Duration overslept_after = milliseconds(20);

// ---- the lane that watches ----------------------------------------------------------------------

// One for all that live at an address.
bool gets_tether(const Node& node, const Watched& row) {
  return row.used && row.speaks && row.time && !row.time.trial && node.members.occupied(row.slot) &&
         node.members.hash(row.slot) == row.hash && is_exposed(node.members.state(row.slot)) &&
         speaks_rumours(node.members.versions(row.slot));
}

// Must be quick however long the list is: a lane that is late because of it begins its verdict
// again.
Watched* watched_member(Node& node, NameHash member) {
  const std::optional<Slot> slot = node.members.find(member);
  Watched* const row = slot ? node.watched.find(*slot) : nullptr;
  return row != nullptr && row->hash == member ? row : nullptr;
}

void look_into(Node& node, Instant now, Refusal& refusal) {
  Watched* const row = watched_member(node, refusal.member);
  const bool answered = row != nullptr && row->heard > refusal.since;
  // Of one that never answered a ping silence says nothing.
  if (row == nullptr || answered || row->heard == Instant{} || !gets_tether(node, *row)) {
    refusal = {};
    return;
  }
  // Whoever oversleeps begins again.
  if (now - refusal.due > overslept_after || !keeps_up(node, now)) refusal.asked = 0;
  if (refusal.asked == pings_before_verdict) {
    refusal = {};
    return process_ended(node, now, *row);
  }
  ++refusal.asked;
  refusal.due = now + std::max(between_pings, row->round_trip);
  repeat_ping(node, *row);
}

// ---- the front lane -----------------------------------------------------------------------------

void arm_tethers(Node& node) {
  Instant next = Instant::max();
  for (const OwnTether& each : node.tethers.own) {
    if (each.stage == Stage::rests || each.stage == Stage::dials) next = std::min(next, each.due);
  }
  const TimerId id = timer(FixedTimer::tethers);
  next == Instant::max() ? node.wheel.cancel(id) : node.wheel.arm(id, next);
}

void dial_tether(Node& node, Instant now, OwnTether& tether) {
  tether.stage = Stage::dials;
  tether.stream = node.sessions.next_dial_id();
  tether.due = now + dial_patience;
  ++node.counters.streams_dialled;
  node.out.stream(
      {.kind = StreamOp::Kind::connect, .stream = tether.stream, .to = tether.at, .bytes = {}});
}

void hang_up(Node& node, const OwnTether& tether) {
  if (tether.stage != Stage::dials && tether.stage != Stage::holds) return;
  node.out.stream({.kind = StreamOp::Kind::close, .stream = tether.stream, .to = {}, .bytes = {}});
}

// The process that is there then is another one, for all we know.
void rest(OwnTether& tether, Instant until) {
  tether.stage = Stage::rests;
  tether.due = until;
  tether.held = false;
  tether.in_vain = 0;
}

void tell_watcher(Node& node, Instant now, const OwnTether& tether, bool refused) {
  const mails::TetherEnded mail{.member = tether.member, .refused = refused};
  if (tether.watcher == node.id) return tether_ended(node, now, mail);
  post(node, tether.watcher, mail);
}

void refused(Node& node, Instant now, OwnTether& tether) {
  if (!tether.held) return rest(tether, now + after_refusal);
  tell_watcher(node, now, tether, true);
  rest(tether, now + after_restart);
}

// The stream has ended, or nobody has answered.
void over(Node& node, Instant now, OwnTether& tether) {
  const bool held = tether.stage == Stage::holds;
  if (held && now - tether.held_since >= stays_after) tether.in_vain = 0;
  tell_watcher(node, now, tether, false);
  if (tether.in_vain == again_after.size()) {
    return rest(tether, now + (held ? after_refusal : after_silence));
  }
  const Duration wait = again_after[tether.in_vain++];
  if (wait == Duration::zero()) return dial_tether(node, now, tether);
  tether.stage = Stage::rests;
  tether.due = now + wait;
}

void accepted(Node& node, Instant now, OwnTether& tether) {
  tether.stage = Stage::holds;
  tether.held = true;
  tether.held_since = now;
  std::array<std::byte, 1 + tether_body_bytes> room;
  Writer out(room);
  encode(Tether{.meant = to_number(tether.member), .from = to_number(node.hosted.at(0).hash)}, out);
  const auto place = static_cast<std::size_t>(&tether - node.tethers.own.data());
  const MutableBytes greeting = node.tethers.greetings[place];
  const Nonce nonce = node.next_nonce();
  // Too short to be compressed.
  const std::size_t bytes =
      node.wrapper.stream(out.written(), true, 0, node.policy, node.cipher, nonce, {}, greeting);
  CHECK(bytes > 0);
  ++node.counters.stream_messages_out;
  node.counters.stream_bytes_out += bytes;
  node.out.stream({.kind = StreamOp::Kind::keep, .stream = tether.stream, .to = {}, .bytes = {}});
  node.out.stream({.kind = StreamOp::Kind::write,
                   .stream = tether.stream,
                   .to = tether.at,
                   .bytes = greeting.first(bytes)});
}

// The tether to this member, or a place for it; nullptr: there is none.
OwnTether* place_for(Node& node, ShardId watcher, const TetherWish& wish) {
  OwnTether* free = nullptr;
  for (OwnTether& each : node.tethers.own) {
    if (each.stage == Stage::unused) {
      if (free == nullptr) free = &each;
    } else if (each.watcher == watcher && each.member == wish.member && each.at == wish.at) {
      return &each;
    }
  }
  return free;
}

}  // namespace

void choose_tethers(Node& node, Instant now) {
  if (!node.options.swim.streams) return;
  std::array<TetherWish, Tethers::own_max> wishes;
  std::size_t count = 0;
  for (std::uint32_t place = node.watched.next_speaker(0);
       place < node.watched.end() && count < wishes.size();
       place = node.watched.next_speaker(place + 1)) {
    const Watched& row = node.watched.at(place);
    if (!gets_tether(node, row)) continue;
    wishes[count++] = {.member = row.hash, .at = node.members.endpoint(row.slot)};
  }
  if (count == 0 && !node.tethers.wished) return;
  node.tethers.wished = count > 0;
  const Bytes all = std::as_bytes(std::span(wishes).first(count));
  if (node.id == front_lane) return want_tethers(node, now, node.id, all);
  post(node, front_lane, mails::TethersWanted{.wishes = all});
}

void tether_ended(Node& node, Instant now, const mails::TetherEnded& mail) {
  const Watched* const row = watched_member(node, mail.member);
  if (row == nullptr || !gets_tether(node, *row)) return;
  if (!mail.refused) return look_now(node, now, row->slot);
  const auto free = std::ranges::find(node.tethers.refusals, false, &Refusal::used);
  if (free == node.tethers.refusals.end()) return;
  *free = {.used = true, .member = mail.member, .since = now, .due = now};
  // In this turn still, but not here: while streams are heard there are no blanks.
  node.wheel.arm(timer(FixedTimer::refusals), Instant{});
}

void refusals_due(Node& node, Instant now) {
  Instant next = Instant::max();
  for (Refusal& each : node.tethers.refusals) {
    if (each.used && each.due <= now) look_into(node, now, each);
    if (each.used) next = std::min(next, each.due);
  }
  if (next != Instant::max()) node.wheel.arm(timer(FixedTimer::refusals), next);
}

void want_tethers(Node& node, Instant now, ShardId watcher, Bytes wishes) {
  for (OwnTether& each : node.tethers.own) each.wanted = each.watcher != watcher;
  for (; wishes.size() >= sizeof(TetherWish); wishes = wishes.subspan(sizeof(TetherWish))) {
    TetherWish wish;
    std::memcpy(&wish, wishes.data(), sizeof wish);
    OwnTether* const tether = place_for(node, watcher, wish);
    if (tether == nullptr) continue;  // one of the others may have its place
    if (tether->stage == Stage::unused) {
      const auto spread = static_cast<std::uint64_t>(first_dial_within.count());
      *tether = {.stage = Stage::rests,
                 .watcher = watcher,
                 .member = wish.member,
                 .at = wish.at,
                 .due = now + Duration(static_cast<Duration::rep>(node.rng.below(spread)))};
    }
    tether->wanted = true;
  }
  for (OwnTether& each : node.tethers.own) {
    if (each.stage == Stage::unused || each.wanted) continue;
    hang_up(node, each);
    each = {};
  }
  arm_tethers(node);
}

void tethers_due(Node& node, Instant now) {
  for (OwnTether& each : node.tethers.own) {
    if (each.due > now) continue;
    if (each.stage == Stage::rests) {
      dial_tether(node, now, each);
    } else if (each.stage == Stage::dials) {
      hang_up(node, each);
      over(node, now, each);
    }
  }
  arm_tethers(node);
}

bool apply_tether_event(Node& node, Instant now, const StreamEvent& event) {
  if (is_accepted(event.stream)) return false;
  const auto tether = std::ranges::find_if(node.tethers.own, [&](const OwnTether& each) {
    return each.stream == event.stream &&
           (each.stage == Stage::dials || each.stage == Stage::holds);
  });
  if (tether == node.tethers.own.end()) return false;
  switch (event.kind) {
    case StreamEvent::Kind::connected:
      accepted(node, now, *tether);
      break;
    case StreamEvent::Kind::closed:
    case StreamEvent::Kind::failed:
      tether->stage == Stage::dials&& event.error_number == ECONNREFUSED
          ? refused(node, now, *tether)
          : over(node, now, *tether);
      break;
    case StreamEvent::Kind::accepted:
    case StreamEvent::Kind::readable:  // why it is closed then
    case StreamEvent::Kind::written:
      return true;
  }
  arm_tethers(node);
  return true;
}

}  // namespace starling
