#include "core/sync/digest_sync_state.h"

#include <algorithm>

#include "core/digest/responder.h"
#include "core/state/digest_state.h"
#include "wire/sync_records.h"

namespace starling {

namespace {

ExchangeOptions exchange_options(const EngineOptions& options) {
  ExchangeOptions exchange;
  exchange.coded_symbols_max = DigestState::coded_symbols_for(options);
  exchange.space = DigestSyncState::space(options);
  return exchange;
}

// Rate limit for gossiping rows learned in an exchange.
constexpr TokenBucket::Rate synced_rows_rate{.bytes_per_second = 4'096,
                                             .burst = std::chrono::seconds(1)};

}  // namespace

DigestSyncState::DigestSyncState(Arena& arena, const EngineOptions& options, Instant start)
    : exchange(arena, exchange_options(options)),
      trigger({.probe_interval = options.swim.probe_interval,
               .push_pull_interval = options.swim.push_pull_interval,
               .shards = options.shards}),
      gossip_allowance(synced_rows_rate, start) {}

std::size_t DigestSyncState::footprint(const EngineOptions& options) {
  return Exchange::footprint(exchange_options(options));
}

std::size_t DigestSyncState::space(const EngineOptions& options) {
  const std::size_t around = envelope_overhead_bytes + options.label.size();
  return std::min(options.swim.udp_buffer_bytes - around, sync_message_bytes_max);
}

}  // namespace starling
