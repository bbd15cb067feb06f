#include "core/events/custody.h"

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

void set_custody(LogState& state, SenderLog& log, std::uint64_t end) {
  const std::uint32_t change = (end != 0 ? 1u : 0u) - (log.custody != 0 ? 1u : 0u);
  log.custody = end;
  // Pairs with the load in offer_logs().
  state.shared().logs_in_custody.fetch_add(change, std::memory_order_relaxed);
}

// An expired log is no longer repaired, so it matters only if no peer has ever had it.
bool own_log_lacks_receipt(LogState& state) {
  const SenderLog* const log = state.own.log;
  return log != nullptr && state.own.transferred < log->complete &&
         (log->checksum != 0 || unacked_packets(state) > 0);
}

}  // namespace

std::uint32_t offer_logs(LogState& state, Instant now) {
  // Pairs with the load in apply_log_offer().
  state.shared().departing.store(true, std::memory_order_relaxed);
  for (std::uint32_t index = 1; index < state.shard.shards; ++index)
    post_log_message(state, ShardId{static_cast<std::uint8_t>(index)}, log_shard_messages::Offer{});
  send_log_offers(state, now);
  // Pairs with the addition in set_custody().
  return state.shared().logs_in_custody.load(std::memory_order_relaxed) +
         (own_log_lacks_receipt(state) ? 1 : 0);
}

void send_log_offers(LogState& state, Instant now) {
  const std::optional<Endpoint> to =
      state.custodian ? std::exchange(state.custodian, std::nullopt) : state.random_peer();
  std::uint32_t left = to ? log_offers_max : 0;
  for (const SenderLog* log = state.logs.newest();
       log != nullptr && left > 0 && may_respond(state.shard); log = state.logs.older_than(*log)) {
    if (log == state.own.log ? !own_log_lacks_receipt(state) : log->custody == 0) continue;
    state.send(*to, LogOffer{head_of(*log, now), cookie_for(state.shard, to->address)});
    --left;
  }
}

void apply_log_offer(LogState& state, Instant now, const Endpoint& from, const LogOffer& offer) {
  // Pairs with the store in offer_logs().
  if (state.shared().departing.load(std::memory_order_relaxed) || offer.end.log == state.own_id)
    return;
  SenderLog& log = find_or_add_log(state, now, offer.end.log, offer.end.epoch);
  apply_log_head(state, now, offer.end);
  update_checksum(state, now, log);
  log.repair.source = from;
  state.peer(from).cookie = offer.cookie;
  if (log.checksum != 0) set_custody(state, log, log.complete);
  state.send(from, LogReceipt{log.id, offer.cookie, log.complete});
}

void apply_log_receipt(LogState& state, const Endpoint& from, const LogReceipt& receipt) {
  SenderLog* const log = state.logs.find(receipt.log);
  if (log == nullptr || receipt.cookie != cookie_for(state.shard, from.address)) return;
  state.custodian = from;
  if (log == state.own.log) {
    state.own.transferred =
        std::max(state.own.transferred, std::min(receipt.complete, log->complete));
    state.own.acked = std::max(state.own.acked, state.own.transferred);
  } else if (receipt.complete >= log->custody) {
    end_custody(state, *log);
  }
}

void end_custody(LogState& state, SenderLog& log) {
  set_custody(state, log, 0);
}

}  // namespace starling
