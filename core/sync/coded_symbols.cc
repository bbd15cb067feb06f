#include "core/sync/coded_symbols.h"

#include <algorithm>

#include "core/state/route.h"
#include "core/state/row_digest.h"

namespace starling {

namespace {

// Rows added to the coded symbols per poll. Each takes a few hundred nanoseconds.
constexpr std::uint32_t encoded_rows_per_poll = 4'096;
constexpr Duration coded_symbols_batch_interval = std::chrono::milliseconds(1);

}  // namespace

bool coded_symbols_ready(SyncState& sync, Instant now) {
  ShardState& shard = sync.shard;
  shard.view->count_coded_symbol_read();
  if (shard.view->coded_symbols_complete()) return true;
  if (!shard.wheel.armed(sync.timer(SyncTimer::coded_symbols))) build_coded_symbols(sync, now);
  post_all(shard, sync_messages::CodedSymbolsRequest{});
  return shard.view->coded_symbols_complete();
}

void build_coded_symbols(SyncState& sync, Instant now) {
  ShardState& shard = sync.shard;
  DigestState& digests = *shard.digests;
  if (digests.encoded_end == UINT32_MAX || !digests.complete()) return;
  const std::uint32_t slots = to_number(shard.members.slots_end());
  const std::uint32_t end = std::min(slots, digests.encoded_end + encoded_rows_per_poll);
  std::array<DigestTerm, 64> terms;
  std::size_t count = 0;
  const auto flush_terms = [&] {
    digests.digest.add_to_coded_symbols(std::span(terms).first(std::exchange(count, 0)));
  };
  for (std::uint32_t i = std::exchange(digests.encoded_end, end); i < end; ++i) {
    const DigestTerm term = term_of_row(shard, Slot{i});
    if (term == DigestTerm{}) continue;
    terms[count++] = term;
    if (count == terms.size()) flush_terms();
  }
  flush_terms();
  if (end < slots)
    return shard.wheel.arm(sync.timer(SyncTimer::coded_symbols),
                           now + coded_symbols_batch_interval);
  digests.encoded_end = UINT32_MAX;
  digests.changes_since_read = 0;
  digests.digest.complete_coded_symbols();
}

}  // namespace starling
