#include "core/node/sync_cells.h"

#include <algorithm>

#include "core/node/route.h"
#include "core/node/row_digest.h"

namespace starling {

namespace {

// Minimum number of changes before unread symbols are dropped. One poll can rebuild this many rows.
constexpr std::uint32_t unread_changes_min = 4'096;
// Each row takes a few hundred nanoseconds.
constexpr std::uint32_t cell_rows_per_poll = 4'096;
constexpr Duration between_cell_portions = std::chrono::milliseconds(1);

}  // namespace

void note_cell_change(ShardState& shard) {
  SyncState& sync = *shard.sync;
  if (sync.celled_end == 0) return;
  if (++sync.cell_changes <= std::max(unread_changes_min, sync.digest.count() / 4)) return;
  sync.cell_changes = 0;
  const std::uint32_t reads = shard.view->cell_reads();
  if (std::exchange(sync.cell_reads, reads) != reads) return;
  sync.celled_end = 0;
  sync.digest.drop_cells();
}

bool cells_ready(ShardState& shard, Instant now) {
  shard.view->note_cell_read();
  if (shard.view->cells_complete()) return true;
  if (!shard.wheel.armed(timer(FixedTimer::cells))) gather_cells(shard, now);
  post_all(shard, shard_messages::CellsWanted{});
  return shard.view->cells_complete();
}

void gather_cells(ShardState& shard, Instant now) {
  SyncState& sync = *shard.sync;
  if (sync.celled_end == UINT32_MAX || !sync.complete()) return;
  const std::uint32_t slots = to_number(shard.members.slots_end());
  const std::uint32_t end = std::min(slots, sync.celled_end + cell_rows_per_poll);
  std::array<DigestTerm, 64> marks;
  std::size_t count = 0;
  const auto put_in = [&] {
    sync.digest.add_to_cells(std::span(marks).first(std::exchange(count, 0)));
  };
  for (std::uint32_t i = std::exchange(sync.celled_end, end); i < end; ++i) {
    const DigestTerm mark = term_of_row(shard, Slot{i});
    if (mark == DigestTerm{}) continue;
    marks[count++] = mark;
    if (count == marks.size()) put_in();
  }
  put_in();
  if (end < slots) return shard.wheel.arm(timer(FixedTimer::cells), now + between_cell_portions);
  sync.celled_end = UINT32_MAX;
  sync.cell_changes = 0;
  sync.digest.complete_cells();
}

}  // namespace starling
