#include "core/events/log_table.h"

#include <bit>
#include <utility>

namespace starling {

LogTable::LogTable(Arena& arena, std::uint32_t logs_max, HashKey key)
    : logs_(arena.make_zeroed<SenderLog>(logs_max)),
      chains_(arena.make<std::uint32_t>(std::bit_ceil(logs_max))),
      hash_key_(key) {}

std::size_t LogTable::footprint(std::uint32_t logs_max) {
  Footprint need;
  need.make_zeroed<SenderLog>(logs_max);
  need.make<std::uint32_t>(std::bit_ceil(logs_max));
  return need.total();
}

SenderLog* LogTable::find(const LogId& id) {
  // Consecutive packets nearly always belong to the same log.
  if (newest_ != list_end && newest()->id == id) return newest();
  SenderLog* log = entry(chain(id.sender));
  while (log != nullptr && log->id != id) log = entry(log->same_chain);
  return log;
}

SenderLog* LogTable::find(LogKey key) {
  return key.index < size_ && logs_[key.index].key == key ? &logs_[key.index] : nullptr;
}

SenderLog& LogTable::add(const LogId& id) {
  CHECK(!full());
  return insert(size_++, id);
}

SenderLog& LogTable::replace(SenderLog& log, const LogId& id) {
  unlink(log);
  std::uint32_t* link = &chain(log.id.sender);
  while (entry(*link) != &log) link = &entry(*link)->same_chain;
  *link = log.same_chain;
  return insert(log.key.index, id);
}

void LogTable::touch(SenderLog& log) {
  if (newest() == &log) return;
  unlink(log);
  link_as_newest(log);
}

std::uint32_t& LogTable::chain(std::uint64_t sender) {
  return chains_[hash_key_.of(NameHash{sender}) & (chains_.size() - 1)];
}

SenderLog& LogTable::insert(std::uint32_t index, const LogId& id) {
  SenderLog& log = logs_[index] = {.id = id, .key = {index, ++serial_}};
  log.same_chain = std::exchange(chain(id.sender), index + 1);
  link_as_newest(log);
  return log;
}

void LogTable::unlink(SenderLog& log) {
  (log.newer == list_end ? newest_ : entry(log.newer)->older) = log.older;
  (log.older == list_end ? oldest_ : entry(log.older)->newer) = log.newer;
}

void LogTable::link_as_newest(SenderLog& log) {
  log.newer = list_end;
  log.older = std::exchange(newest_, log.key.index + 1);
  (log.older == list_end ? oldest_ : entry(log.older)->newer) = newest_;
}

}  // namespace starling
