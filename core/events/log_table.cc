#include "core/events/log_table.h"

#include <bit>
#include <utility>

namespace starling {

LogTable::LogTable(Arena& arena, std::uint32_t logs_max, HashKey key)
    : logs_(arena.make_zeroed<SenderLog>(logs_max)),
      chains_(arena.make<std::uint32_t>(std::bit_ceil(logs_max))),
      heap_(arena.make_zeroed<Age>(logs_max)),
      hash_key_(key) {}

std::size_t LogTable::footprint(std::uint32_t logs_max) {
  Footprint need;
  need.make_zeroed<SenderLog>(logs_max);
  need.make<std::uint32_t>(std::bit_ceil(logs_max));
  need.make_zeroed<Age>(logs_max);
  return need.total();
}

SenderLog* LogTable::find(const LogId& id) {
  // Consecutive packets nearly always belong to the same log.
  if (touched_ != list_end && entry(touched_)->id == id) return entry(touched_);
  SenderLog* log = entry(chain(id.sender));
  while (log != nullptr && log->id != id) log = entry(log->same_chain);
  return log;
}

SenderLog* LogTable::find(LogKey key) {
  return key.index < size_ && logs_[key.index].key == key ? &logs_[key.index] : nullptr;
}

SenderLog& LogTable::add(const LogId& id) {
  CHECK(!full());
  logs_[size_].heap_index = size_;
  return insert(size_++, id);
}

SenderLog& LogTable::replace(SenderLog& log, const LogId& id) {
  std::uint32_t* link = &chain(log.id.sender);
  while (entry(*link) != &log) link = &entry(*link)->same_chain;
  *link = log.same_chain;
  return insert(log.key.index, id);
}

void LogTable::touch(SenderLog& log, Instant at) {
  std::uint32_t hole = log.heap_index;
  const auto fill_from = [&](std::uint32_t other) {
    heap_[hole] = heap_[other];
    logs_[heap_[other].index].heap_index = std::exchange(hole, other);
  };
  while (hole > 0 && at < heap_[(hole - 1) / 2].at) fill_from((hole - 1) / 2);
  for (std::uint32_t child = 2 * hole + 1; child < size_; child = 2 * hole + 1) {
    if (child + 1 < size_ && heap_[child + 1].at < heap_[child].at) ++child;
    if (at <= heap_[child].at) break;
    fill_from(child);
  }
  heap_[hole] = {at, log.key.index};
  log.heap_index = hole;
  touched_ = log.key.index + 1;
}

std::uint32_t& LogTable::chain(std::uint64_t sender) {
  return chains_[hash_key_.of(NameHash{sender}) & (chains_.size() - 1)];
}

SenderLog& LogTable::insert(std::uint32_t index, const LogId& id) {
  SenderLog& log =
      logs_[index] = {.id = id, .key = {index, ++serial_}, .heap_index = logs_[index].heap_index};
  log.same_chain = std::exchange(chain(id.sender), index + 1);
  touch(log, Instant::max());
  return log;
}

}  // namespace starling
