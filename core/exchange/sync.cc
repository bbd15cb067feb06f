#include "core/exchange/sync.h"

#include <algorithm>

#include "core/digest/answer.h"
#include "core/exchange/clocks.h"
#include "core/exchange/event_ids.h"
#include "core/exchange/gone.h"
#include "core/exchange/node_records.h"
#include "core/exchange/push_pull_image.h"
#include "core/exchange/streams.h"
#include "core/exchange/sync_lanes.h"
#include "core/members/status.h"
#include "core/node/cookie.h"
#include "core/node/route.h"
#include "core/node/send.h"
#include "core/node/sync_cells.h"
#include "core/swim/scaling.h"

namespace starling {

namespace {

// Up to this many a peer that falls silent in an exchange is tried over a stream.
constexpr std::uint32_t stream_instead_max = 65'536;

// Each question of a join without streams is repeated so often.
constexpr std::uint8_t join_tries_more = 3;

// An exchange waits so long for the cells of all lanes: a million rows take a second or two.
constexpr Duration cells_wait_max = std::chrono::seconds(10);
constexpr Duration between_cell_looks = std::chrono::milliseconds(5);

// memberlist's exchange of full states, not more often than memberlist would. The next is counted
// from the turn that asked the peer: an answer that comes sooner than this one must not find it too
// early, or every other turn would pass in vain.
void full_exchange(Node& node, Instant now, Instant asked, const Endpoint& peer) {
  if (now < node.sync->full_due) return;
  node.sync->full_due = asked + push_pull_scale(node.options.swim.push_pull_interval, node.nodes());
  dial_push_pull(node, now, peer, {});
}

// A join by digests is over, if there was one.
void end_join(Node& node, Instant now, CommandResult result) {
  const auto join = std::exchange(node.sync->joins, std::nullopt);
  if (!join) return;
  if (result == CommandResult::ok && join->announce) announce_joins(node, now);
  node.report.done(now, join->token, result);
}

// After every call of the exchange: its timer, and its end.
void look_after(Node& node, Instant now) {
  SyncState& sync = *node.sync;
  const std::optional<Instant> due = sync.exchange.next_due();
  if (due) {
    node.wheel.arm(timer(FixedTimer::sync), std::max(*due, now));
  } else {
    node.wheel.cancel(timer(FixedTimer::sync));
  }
  if (sync.exchange.running() || sync.reported) return;
  sync.reported = true;
  const ExchangeOutcome& outcome = sync.exchange.outcome();
  const bool heard = outcome.end == ExchangeEnd::converged || outcome.end == ExchangeEnd::differing;
  end_join(node, now, heard ? CommandResult::ok : CommandResult::timed_out);
  switch (outcome.end) {
    case ExchangeEnd::running:
      return;
    case ExchangeEnd::converged:
      ++node.counters.syncs_converged;
      break;
    case ExchangeEnd::differing:
      ++node.counters.syncs_differing;
      break;
    case ExchangeEnd::silent:
    case ExchangeEnd::overrun:
      // Datagrams may not get through as they should; a stream may.
      ++node.counters.syncs_failed;
      if (node.nodes() <= stream_instead_max) {
        full_exchange(node, now, now, sync.exchange.peer());
      }
      break;
  }
  node.report.trace(now, TraceKind::sync_ended,
                    {.endpoint = sync.exchange.peer(),
                     .number = outcome.differences,
                     .text = outcome.converged() ? "tables are equal" : "tables differ still"},
                    node.counters);
}

// Only the recent events differ. Ids find what fits into datagrams. If the next turn finds another
// difference, both sides' events go over a stream, without the members, unless that was in vain.
void exchange_events(Node& node, Instant now, const Endpoint& peer, std::uint32_t theirs) {
  // Only a state says which events are old.
  if (leaves_past_out(node)) return dial_push_pull(node, now, peer, {.events_only = true});
  SyncState::EventDifference& last = node.sync->event_difference;
  const std::uint32_t ours = node.events.digest();
  note_past_known(node);  // Serf's push/pull would have come now
  last.listed = !last.listed;
  if (last.listed) return send_event_list(node, now, peer);
  if (last.ours == ours && last.theirs == theirs) return;
  last = {.ours = ours, .theirs = theirs};
  dial_push_pull(node, now, peer, {.events_only = true});
}

void begin_exchange(Node& node, Instant now, const Endpoint& peer, SyncCookie cookie) {
  SyncState& sync = *node.sync;
  if (sync.exchange.running()) return;
  if (!digests_complete(node) || now < sync.quiet_until) {
    sync.waiting.reset();  // the key has changed meanwhile
    return end_join(node, now, CommandResult::no_capacity);
  }
  if (!cells_ready(node, now)) {
    const Instant until = sync.waiting ? sync.waiting->until : now + cells_wait_max;
    if (now >= until) {
      sync.waiting.reset();
      return end_join(node, now, CommandResult::timed_out);
    }
    sync.waiting = {peer, cookie, until};
    const TimerId id = timer(FixedTimer::cells);
    if (!node.wheel.armed(id)) node.wheel.arm(id, now + between_cell_looks);
    return;
  }
  sync.waiting.reset();
  ++node.counters.syncs_started;
  sync.reported = false;
  NodeRecords records(node, now);
  sync.exchange.begin(now, new_exchange_id(node), peer, cookie, records);
  look_after(node, now);
}

void on_standing(Node& node, Instant now, Instant asked, const Endpoint& peer,
                 const Standing& theirs) {
  if (!digests_complete(node)) return full_exchange(node, now, asked, peer);
  const Root ours = node.view->root();
  if (ours == Root{theirs.root, theirs.count}) {
    ++node.counters.syncs_equal;
  } else {
    begin_exchange(node, now, peer, theirs.cookie);
  }
  if (node.nodes() <= small_cluster_max && now >= node.sync->full_due) {
    return full_exchange(node, now, asked, peer);  // events go with it, and who has left
  }
  const bool told_by_states = node.nodes() <= small_cluster_max && node.options.swim.streams;
  if (!told_by_states) ask_who_has_left(node, now, peer, theirs.cookie);
  if (theirs.events != node.events.digest()) exchange_events(node, now, peer, theirs.events);
}

// The question is open from now on, and ends at `due`. nullptr: too many are.
SyncState::Ask* note_question(Node& node, const SyncState::Ask& question, Instant due) {
  const auto free = std::ranges::find(node.sync->asks, false, &SyncState::Ask::used);
  if (free == node.sync->asks.end()) return nullptr;
  *free = question;
  free->used = true;
  free->sequence = node.next_sequence();
  free->due = due;
  return &*free;
}

// Notes the question and sends it; false when too many are open. `name` may be empty: whoever is
// there answers. It names no address of ours: the answer and its cookie are for the one that the
// exchange will be seen to come from.
bool ask(Node& node, Instant now, std::string_view name, const SyncState::Ask& question) {
  const Hosted* speaker = node.hosted.speaker();
  if (speaker == nullptr) return false;
  const Instant due = now + node.options.swim.probe_timeout;
  const SyncState::Ask* const open = note_question(node, question, due);
  if (open == nullptr) return false;
  // A join that only a starling can answer tells nothing of us: a member of Serf's would take us
  // in, and call us failed when we give up. Its ack may still lead to that: then the owner has to
  // leave.
  const bool silent = !open->periodic && !node.options.swim.streams;
  StandingRoom room;
  send_message(node, open->peer,
               Ping{.sequence = open->sequence,
                    .node = name,
                    .source = {.address = {}, .node = node.hosted.name(*speaker)},
                    .standing = own_standing(node, room)},
               silent ? 0 : SIZE_MAX);
  const TimerId id = timer(FixedTimer::sync_ask);
  if (!node.wheel.armed(id)) node.wheel.arm(id, due);
  return true;
}

// The question stays open for another time-out.
void keep_open(Node& node, Instant now, SyncState::Ask& question) {
  question.used = true;
  question.sequence = node.next_sequence();  // further answers are nobody's
  question.due = now + node.options.swim.probe_timeout;
  const TimerId id = timer(FixedTimer::sync_ask);
  if (!node.wheel.armed(id)) node.wheel.arm(id, question.due);
}

// A join without streams has two steps before the tables are compared: a ping shows that the peer
// is of our kind, and only then it is asked for its clocks. Here one of them has been answered, or
// has waited in vain.
void join_without_streams(Node& node, Instant now, SyncState::Ask& question,
                          const std::optional<Standing>& theirs) {
  if (theirs) {
    question.standing = theirs;
    question.tries_left = join_tries_more;
  } else if (question.tries_left == 0) {
    return node.report.done(
        now, question.dial.token, CommandResult::timed_out, 0,
        "no starling with our key and label answers there, and others need streams for a join");
  } else {
    --question.tries_left;
  }
  if (!question.standing) {
    ask(node, now, {}, SyncState::Ask(question));
    return;
  }
  ask_for_clocks(node, question.peer);
  keep_open(node, now, question);
}

// The last step: who the others are, and that we are there.
void join_by_digests(Node& node, Instant now, const SyncState::Ask& question) {
  const Standing& theirs = *question.standing;
  if (!question.dial.ignore_old && theirs.events != node.events.digest()) {
    send_event_list(node, now, question.peer);
  }
  if (Root{theirs.root, theirs.count} == node.view->root()) {
    if (question.dial.announce) announce_joins(node, now);
    return node.report.done(now, question.dial.token, CommandResult::ok);
  }
  node.sync->joins = question.dial;
  begin_exchange(node, now, question.peer, theirs.cookie);
}

// The question is over: with an answer of our kind, or without.
void answered(Node& node, Instant now, SyncState::Ask& question,
              const std::optional<Standing>& theirs) {
  question.used = false;
  const bool streams = node.options.swim.streams;
  if (!question.periodic && !streams) return join_without_streams(node, now, question, theirs);
  if (!theirs && question.tries_left > 0) {
    --question.tries_left;
    ask(node, now, {}, SyncState::Ask(question));
    return;
  }
  if (!question.periodic) {
    question.dial.partial = theirs.has_value();
    return dial_push_pull(node, now, question.peer, question.dial);
  }
  if (theirs && !streams) ask_for_clocks(node, question.peer);
  const Instant asked = question.due - node.options.swim.probe_timeout;
  if (theirs) return on_standing(node, now, asked, question.peer, *theirs);
  full_exchange(node, now, asked, question.peer);
}

// Whether an initiator's message is answered out of the cells.
bool reads_cells(const SyncMessage& message, const Root& ours) {
  if (std::holds_alternative<SyncCellsWanted>(message.body)) return true;
  const auto* digest = std::get_if<SyncDigest>(&message.body);
  return digest != nullptr && digest->cells.size() > 0 && Root{digest->root, digest->count} != ours;
}

}  // namespace

ExchangeId new_exchange_id(Node& node) {
  return ExchangeId{static_cast<std::uint32_t>(node.rng.next() >> 32)};
}

bool digests_complete(const Node& node) {
  if (!node.sync || !node.sync->complete()) return false;
  return node.alone() || node.view->digests_agree();
}

void end_exchange(Node& node, Instant now) {
  node.sync->exchange.abandon();
  look_after(node, now);
}

void sync_turn(Node& node, Instant now) {
  node.wheel.arm(timer(FixedTimer::push_pull), now + node.options.swim.push_pull_interval);
  const std::optional<Slot> peer = draw_peer(node, now, PeerUse::push_pull);
  if (peer) compare_with(node, now, node.members.name(*peer), node.members.endpoint(*peer));
}

void compare_with(Node& node, Instant now, std::string_view name, const Endpoint& peer) {
  ask(node, now, name, {.periodic = true, .peer = peer});
}

void dial_join(Node& node, Instant now, const Endpoint& peer, const DialOptions& options) {
  if (!node.options.swim.streams) {
    const SyncState::Ask question{.tries_left = join_tries_more, .peer = peer, .dial = options};
    if (node.sync && ask(node, now, {}, question)) return;
    return node.report.done(now, options.token, CommandResult::no_capacity, 0,
                            "too many joins at a time");
  }
  const bool large = node.sync && node.nodes() > partial_nodes_max;
  if (large && ask(node, now, {}, {.peer = peer, .dial = options})) return;
  dial_push_pull(node, now, peer, options);
}

void sync_ask_due(Node& node, Instant now) {
  for (SyncState::Ask& question : node.sync->asks) {
    if (question.used && question.due <= now) answered(node, now, question, std::nullopt);
  }
  // Afterwards: a new question may have taken any place.
  Instant next = Instant::max();
  for (const SyncState::Ask& question : node.sync->asks) {
    if (question.used) next = std::min(next, question.due);
  }
  if (next != Instant::max()) node.wheel.arm(timer(FixedTimer::sync_ask), next);
}

void sync_due(Node& node, Instant now) {
  NodeRecords records(node, now);
  node.sync->exchange.on_time(now, records);
  look_after(node, now);
}

void apply_sync(Node& node, Instant now, Bytes message, const Endpoint& from) {
  const Decoded<SyncMessage> decoded = decode_sync(message.subspan(1));
  if (!decoded || !digests_complete(node)) {
    ++node.counters.messages_dropped;
    if (decoded) return;
    node.report.trace(now, TraceKind::message_dropped, {.endpoint = from, .error = decoded.error()},
                      node.counters);
    return;
  }
  const SyncHeader& header = decoded->header;
  if (!header.from_responder && header.cookie != cookie_for(node, from.address)) {
    ++node.counters.syncs_refused;
    return;
  }
  node.counters.sync_bytes_in += message.size();
  if (!node.alone() && pass_on(node, now, from, message, *decoded)) return;
  take_sync(node, now, from, *decoded, message.size());
}

void take_sync(Node& node, Instant now, const Endpoint& from, const SyncMessage& message,
               std::size_t bytes) {
  NodeRecords records(node, now);
  if (!message.header.from_responder) {
    // Without an answer the peer asks again in a moment; by then they are there.
    if (reads_cells(message, records.digest().root()) && !cells_ready(node, now)) return;
    return answer(from, message, SyncState::room(node.options), records);
  }
  if (tells_who_has_left(node, message)) {
    return answer_part(from, message, SyncState::room(node.options), records);
  }
  node.view->note_cell_read();
  node.sync->exchange.on_message(now, message, bytes, records);
  look_after(node, now);
}

void cells_due(Node& node, Instant now) {
  gather_cells(node, now);
  if (!node.sync->waiting || node.wheel.armed(timer(FixedTimer::cells))) return;
  const SyncState::Waiting waiting = *node.sync->waiting;
  begin_exchange(node, now, waiting.peer, waiting.cookie);
}

bool apply_sync_ack(Node& node, Instant now, const Ack& ack) {
  if (!node.sync) return false;
  const auto question = std::ranges::find_if(node.sync->asks, [&](const SyncState::Ask& each) {
    return each.used && each.sequence == ack.sequence;
  });
  if (question == node.sync->asks.end()) return false;
  answered(node, now, *question, read_standing(ack.standing));
  return true;
}

bool take_clocks_of_join(Node& node, Instant now, SyncCookie cookie, const RumourClocks& clocks) {
  SyncState& sync = *node.sync;
  const auto question = std::ranges::find_if(sync.asks, [&](const SyncState::Ask& each) {
    return each.used && each.standing && cookie == cookie_for(node, each.peer.address);
  });
  if (question == sync.asks.end()) return false;
  take_clocks(node, now, clocks, question->dial);
  // For the joins that are under way the past has ended now. What comes from here on is news.
  for (SyncState::Ask& each : sync.asks) each.dial.ignore_old = false;
  if (sync.exchange.running() || sync.waiting) {
    // One exchange at a time: this join begins anew in a moment.
    question->standing.reset();
    question->tries_left = join_tries_more;
    keep_open(node, now, *question);
    return true;
  }
  question->used = false;
  join_by_digests(node, now, *question);
  return true;
}

void go_on_by_digests(Node& node, Instant now, const Endpoint& peer) {
  if (!node.sync || node.sync->exchange.running()) return;
  if (!digests_complete(node) || now < node.sync->quiet_until) return;
  // While streams are heard there are no blanks: the timer asks, as if a first ping had been lost.
  if (note_question(node, {.periodic = true, .tries_left = 4, .peer = peer}, now) != nullptr) {
    node.wheel.arm(timer(FixedTimer::sync_ask), now);
  }
}

Bytes own_standing(Node& node, StandingRoom& room, const Endpoint* to) {
  if (!digests_complete(node)) return {};
  const Root root = node.alone() ? node.sync->digest.root() : node.view->root();
  return write_standing({.root = root.sum,
                         .count = root.count,
                         .events = recent_events_sum(node),
                         .cookie = to == nullptr ? SyncCookie{} : cookie_for(node, to->address)},
                        room);
}

}  // namespace starling
