#include "core/node/coded_symbols.h"

#include <algorithm>

#include "core/node/route.h"
#include "core/node/row_digest.h"

namespace starling {

namespace {

// Minimum number of changes before unread symbols are dropped. One poll can rebuild this many rows.
constexpr std::uint32_t unread_changes_min = 4'096;
// Rows added to the coded symbols per poll. Each takes a few hundred nanoseconds.
constexpr std::uint32_t encoded_rows_per_poll = 4'096;
constexpr Duration coded_symbols_batch_interval = std::chrono::milliseconds(1);

}  // namespace

void count_digest_change(ShardState& shard) {
  SyncState& sync = *shard.sync;
  if (sync.encoded_end == 0) return;
  if (++sync.changes_since_read <= std::max(unread_changes_min, sync.digest.count() / 4)) return;
  sync.changes_since_read = 0;
  const std::uint32_t reads = shard.view->coded_symbol_reads();
  if (std::exchange(sync.coded_symbol_reads, reads) != reads) return;
  sync.encoded_end = 0;
  sync.digest.drop_coded_symbols();
}

bool coded_symbols_ready(ShardState& shard, Instant now) {
  shard.view->count_coded_symbol_read();
  if (shard.view->coded_symbols_complete()) return true;
  if (!shard.wheel.armed(timer(FixedTimer::coded_symbols))) build_coded_symbols(shard, now);
  post_all(shard, shard_messages::CodedSymbolsRequest{});
  return shard.view->coded_symbols_complete();
}

void build_coded_symbols(ShardState& shard, Instant now) {
  SyncState& sync = *shard.sync;
  if (sync.encoded_end == UINT32_MAX || !sync.complete()) return;
  const std::uint32_t slots = to_number(shard.members.slots_end());
  const std::uint32_t end = std::min(slots, sync.encoded_end + encoded_rows_per_poll);
  std::array<DigestTerm, 64> terms;
  std::size_t count = 0;
  const auto flush_terms = [&] {
    sync.digest.add_to_coded_symbols(std::span(terms).first(std::exchange(count, 0)));
  };
  for (std::uint32_t i = std::exchange(sync.encoded_end, end); i < end; ++i) {
    const DigestTerm term = term_of_row(shard, Slot{i});
    if (term == DigestTerm{}) continue;
    terms[count++] = term;
    if (count == terms.size()) flush_terms();
  }
  flush_terms();
  if (end < slots)
    return shard.wheel.arm(timer(FixedTimer::coded_symbols), now + coded_symbols_batch_interval);
  sync.encoded_end = UINT32_MAX;
  sync.changes_since_read = 0;
  sync.digest.complete_coded_symbols();
}

}  // namespace starling
