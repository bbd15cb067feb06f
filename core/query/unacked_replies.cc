#include "core/query/unacked_replies.h"

#include <utility>

#include "core/base/backoff.h"
#include "wire/base/bytes.h"

namespace starling {

UnackedReplies::UnackedReplies(Arena& arena, std::size_t message_bytes_max)
    : entries_(arena.make_zeroed<Entry>(datagrams_max)),
      memory_(arena.bytes(datagrams_max * message_bytes_max)) {}

std::size_t UnackedReplies::footprint(std::size_t message_bytes_max) {
  Footprint need;
  need.make_zeroed<Entry>(datagrams_max);
  need.bytes(datagrams_max * message_bytes_max);
  return need.total();
}

bool UnackedReplies::add(const Entry& entry) {
  auto place =
      std::ranges::find_if(entries_, [](const Entry& each) { return each.message.empty(); });
  const bool had_space = place != entries_.end();
  if (!had_space) place = std::ranges::max_element(entries_, {}, &Entry::repeats);
  const auto index = static_cast<std::size_t>(place - entries_.begin());
  const std::size_t bytes_max = memory_.size() / datagrams_max;
  Writer copy(memory_.subspan(index * bytes_max, bytes_max));
  copy.put(entry.message);
  CHECK(copy.ok());
  *place = entry;
  place->message = copy.written();
  place->serial = ++last_serial_;
  touched_ = std::max(touched_, index + 1);
  return had_space;
}

const UnackedReplies::Entry* UnackedReplies::confirm(Instant now, std::uint32_t id) {
  const std::span<Entry> entries = entries_.first(touched_);
  const auto confirmed = std::ranges::find(entries, id, &Entry::id);
  if (confirmed == entries.end() || std::exchange(confirmed->message, {}).empty()) return nullptr;
  for (Entry& entry : entries) {
    if (entry.serial > confirmed->serial && entry.at == confirmed->at && entry.due > now)
      entry.due = std::max(entry.due, now + entry.interval);
  }
  return &*confirmed;
}

const UnackedReplies::Entry* UnackedReplies::take_due(Instant now) {
  for (Entry& entry : entries_.first(touched_)) {
    if (now > entry.deadline) entry.message = {};
    if (entry.message.empty() || now < entry.due) continue;
    entry.due =
        now + Backoff{entry.interval, entry.deadline - now + entry.interval}.delay(++entry.repeats);
    return &entry;
  }
  return nullptr;
}

Instant UnackedReplies::next_due() const {
  Instant due = Instant::max();
  for (const Entry& entry : entries_.first(touched_)) {
    if (!entry.message.empty()) due = std::min(due, entry.due);
  }
  return due;
}

}  // namespace starling
