#include "core/events/custody.h"

#include "core/events/cells.h"
#include "core/events/heads.h"
#include "core/events/messages.h"
#include "core/events/receive.h"
#include "core/events/relay.h"
#include "core/state/cookie.h"
#include "core/state/send.h"

namespace starling {

namespace {

// Per round and shard, so that the receipts fit in a socket buffer.
constexpr std::uint32_t log_offers_max = 64;
constexpr std::uint32_t custodian_idle_rounds_max = 10;
// A backfill is expensive, so it begins only after this many peers have lacked the start of a log.
constexpr std::uint32_t partial_custodians_max = 12;

void set_custody(LogState& state, SenderLog& log, std::uint64_t end) {
  const std::uint32_t change = (end != 0 ? 1u : 0u) - (log.custody != 0 ? 1u : 0u);
  log.custody = end;
  // Pairs with the load in offer_logs().
  state.shared().logs_in_custody[log.id.is_fleet()].fetch_add(change, std::memory_order_relaxed);
}

// An expired log is no longer repaired, so it matters only if no peer has ever had it.
bool lacks_receipt(LogState& state, const OwnLog& own) {
  // A bridge's announcements to its cell are no loss, because its successor repeats them.
  if (own.log != nullptr && state.in_fleet() && !own.id.is_fleet() && own.log->head.event == 0)
    return false;
  return own.log != nullptr && own.transferred < own.log->complete &&
         (own.log->checksum != 0 || unacked_packets(state, own) > 0);
}

// Another cell is the second choice, because it takes only fleet logs.
std::optional<Endpoint> choose_custodian(LogState& state) {
  CustodySearch& custodian = state.custodian;
  if (custodian.rounds_left > 0) {
    --custodian.rounds_left;
    return custodian.at;
  }
  const std::optional<Endpoint> local = state.random_peer();
  if ((++custodian.draws % 3 != 0 && local) || !has_remote_source(state)) return local;
  return remote_source(state, custodian.draws / 3);
}

// Returns false if the peer cannot take further packets, or the time for backfills has ended.
bool continues_backfill(LogState& state, Instant now, const Endpoint& from, SenderLog& log,
                        const LogReceipt& receipt) {
  ShardState& shard = state.shard;
  CustodySearch& custodian = state.custodian;
  const std::uint64_t end = std::min(receipt.oldest, log.complete);
  // Pairs with the store in SenderLogs::finish().
  const Instant until = state.shared().backfill_until.load(std::memory_order_relaxed);
  if (now < until && !receipt.full && receipt.oldest == end) {
    if (custodian.at != from) return true;
    custodian.rounds_left = custodian_idle_rounds_max;  // a receipt shows only complete parts
    backfill_log(state, now, from, log, end);
    return true;
  }
  ++shard.counters.log_backfills_incomplete;
  shard.report.trace(now, TraceKind::backfill_incomplete,
                     {.endpoint = from, .number = end - log.oldest}, shard.counters);
  return false;
}

}  // namespace

std::array<std::uint32_t, 2> offer_logs(LogState& state, Instant now) {
  // Pairs with the load in apply_log_offer().
  state.shared().departing.store(true, std::memory_order_relaxed);
  for (std::uint32_t index = 1; index < state.shard.shards; ++index)
    post_log_message(state, ShardId{static_cast<std::uint8_t>(index)}, log_shard_messages::Offer{});
  send_log_offers(state, now);
  std::array<std::uint32_t, 2> open{};
  // Pairs with the addition in set_custody().
  for (const bool fleet : {false, true})
    open[fleet] = state.shared().logs_in_custody[fleet].load(std::memory_order_relaxed);
  for (const OwnLog& own : state.own) open[own.id.is_fleet()] += lacks_receipt(state, own) ? 1 : 0;
  return open;
}

void send_log_offers(LogState& state, Instant now) {
  CustodySearch::Round& round = state.custodian.round;
  if (round.logs_left > 0) return;  // a new round would never reach the oldest logs
  if (const std::optional<Endpoint> to = choose_custodian(state))
    round = {.to = *to, .logs_left = state.logs.size()};
  continue_log_offers(state, now);
}

Instant continue_log_offers(LogState& state, Instant now) {
  CustodySearch::Round& round = state.custodian.round;
  if (round.logs_left == 0) return Instant::max();
  const bool fleet_only = state.in_fleet() && !state.peer(round.to).in_cell;
  Slice slice(state.shard.walks);
  while (round.logs_left > 0 && round.offers < log_offers_max && may_respond(state.shard)) {
    if (!slice.take(row_cost::read)) return now;
    const SenderLog& log = state.logs.at(--round.logs_left);
    const OwnLog* const own = state.writer(log.id);
    if (fleet_only && !log.id.is_fleet()) continue;
    if (own != nullptr ? !lacks_receipt(state, *own) : log.custody == 0) continue;
    slice.charge(row_cost::send);
    state.send(round.to, LogOffer{head_of(log, now), cookie_for(state.shard, round.to.address)});
    if (round.offers++ == 0) state.custodian.first_offered = &log;
  }
  round.logs_left = 0;
  return Instant::max();
}

void apply_log_offer(LogState& state, Instant now, const Endpoint& from, const LogOffer& offer) {
  // Pairs with the store in offer_logs().
  if (state.shared().departing.load(std::memory_order_relaxed) || state.writer(offer.end.log))
    return;
  if (offer.end.log.is_fleet() && !state.in_fleet()) return;  // it cannot reach other cells
  SenderLog& log = find_or_add_log(state, now, offer.end.log, offer.end.epoch);
  apply_log_head(state, now, offer.end);
  update_checksum(state, now, log);
  log.repair.source = from;
  state.peer(from).cookie = offer.cookie;
  if (log.checksum != 0) set_custody(state, log, log.complete);
  state.send(from, LogReceipt{log.id, offer.cookie, log.oldest, log.complete,
                              log.lacks_space || log.fork.conflict});
}

void apply_log_receipt(LogState& state, Instant now, const Endpoint& from,
                       const LogReceipt& receipt) {
  SenderLog* const log = state.logs.find(receipt.log);
  if (log == nullptr || receipt.cookie != cookie_for(state.shard, from.address)) return;
  OwnLog* const own = state.writer(log->id);
  // A contact that has just started skips the packets, although older members may need them.
  if (log->id.is_fleet() && receipt.oldest > std::max(log->oldest, own ? own->acked : 0) &&
      is_only_contact(state, from))
    return;
  const std::uint64_t complete = std::min(receipt.complete, log->complete);
  if (own) own->acked = std::max(own->acked, complete);
  CustodySearch& custodian = state.custodian;
  const std::uint64_t oldest = std::min(receipt.oldest, complete);
  if (oldest > log->oldest && custodian.partial_peers < partial_custodians_max) {
    if (log != custodian.first_offered || (custodian.rounds_left > 0 && custodian.at != from))
      return;
    ++custodian.partial_peers;
    custodian.rounds_left = 0;
    return;
  }
  const bool advances =
      custodian.at == from ? complete != custodian.progress : custodian.rounds_left == 0;
  if (advances && log == custodian.first_offered) {
    custodian.at = from;
    custodian.progress = complete;
    custodian.rounds_left = custodian_idle_rounds_max;
  }
  if (own ? !lacks_receipt(state, *own) : log->custody == 0) return;
  // The later packets go first, because other peers are less likely to have them.
  const std::uint64_t end = own ? log->complete : log->custody;
  if (oldest > log->oldest &&
      (complete < end || continues_backfill(state, now, from, *log, receipt)))
    return;
  if (own) own->transferred = std::max(own->transferred, complete);
  if (!own && complete >= end) end_custody(state, *log);
}

void end_custody(LogState& state, SenderLog& log) {
  set_custody(state, log, 0);
}

}  // namespace starling
