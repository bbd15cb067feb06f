#include "core/node/sync_state.h"

#include <algorithm>
#include <bit>

#include "core/digest/responder.h"
#include "wire/sync_records.h"

namespace starling {

namespace {

// Returns the number of coded symbols per shard. N symbols can decode a difference of about N/3
// rows. A small table needs few, because sending the whole table is fast. The symbols of all shards
// are summed, so each shard keeps as many as the whole node needs.
std::uint32_t coded_symbols_for(const EngineOptions& options) {
  const std::uint64_t rows = std::uint64_t{options.capacity.members_max} * options.shards / 32;
  return static_cast<std::uint32_t>(std::bit_ceil(std::clamp<std::uint64_t>(rows, 1024u, 32'768u)));
}

// Upper bound on the envelope overhead of a message, excluding the label text.
constexpr std::size_t envelope_overhead_bytes = 64;

ExchangeOptions exchange_options(const EngineOptions& options) {
  ExchangeOptions exchange;
  exchange.coded_symbols_max = coded_symbols_for(options);
  exchange.space = SyncState::space(options);
  return exchange;
}

// Rate limit for gossiping rows learned in an exchange.
constexpr TokenBucket::Rate synced_rows_rate{.bytes_per_second = 4'096,
                                             .burst = std::chrono::seconds(1)};

}  // namespace

SyncState::SyncState(Arena& arena, const EngineOptions& options, Instant start)
    : digest(arena,
             DigestKey(options.keyring.empty() ? Bytes{} : options.keyring.primary().bytes()),
             coded_symbols_for(options)),
      exchange(arena, exchange_options(options)),
      trigger({.probe_interval = options.swim.probe_interval,
               .push_pull_interval = options.swim.push_pull_interval,
               .shards = options.shards}),
      gossip_allowance(synced_rows_rate, start) {
  // A single shard builds the symbols of a small table in the poll that needs them. Several shards
  // take longer, so they start with symbols to avoid delaying the first exchange.
  if (options.shards > 1) return;
  digest.drop_coded_symbols();
  encoded_end = 0;
}

std::size_t SyncState::footprint(const EngineOptions& options) {
  Footprint sum;
  sum.add(DigestTable::footprint(coded_symbols_for(options)));
  sum.add(Exchange::footprint(exchange_options(options)));
  return sum.total();
}

std::size_t SyncState::space(const EngineOptions& options) {
  const std::size_t around = envelope_overhead_bytes + options.label.size();
  return std::min(options.swim.udp_buffer_bytes - around, sync_message_bytes_max);
}

bool SyncState::possible(const EngineOptions& options) {
  return options.swim.digests && options.capacity.name_bytes_max <= sync_name_bytes_max &&
         options.swim.udp_buffer_bytes >=
             sync_buffer_bytes_min + envelope_overhead_bytes + label_bytes_max;
}

}  // namespace starling
