#include "core/serf/want_list.h"

#include <algorithm>

namespace starling {

// `size_` when it is not there. One says the short id, another the whole: one question will do.
std::uint32_t WantList::find(EventId id) const {
  std::uint32_t at = 0;
  const auto same = [&](EventId other) {
    return short_id(other) == short_id(id) && (other == id || is_short(other) || is_short(id));
  };
  while (at < size_ && !same(ids_[at])) ++at;
  return at;
}

void WantList::remove(std::uint32_t at) {
  --size_;
  ids_[at] = ids_[size_];
  entries_[at] = entries_[size_];
}

void WantList::hear(EventId id, const Announcer& announcer, Instant due, EventSource way,
                    std::uint32_t version) {
  const std::uint32_t at = find(id);
  if (at < size_) {
    Entry& entry = entries_[at];
    // Who gives another cookie has not taken the one that we have shown.
    const bool corrects =
        entry.announcer.at == announcer.at && entry.announcer.cookie != announcer.cookie;
    if (corrects) entry.due = std::min(entry.due, due);
    // The pauses have grown because the others do not answer.
    if (entry.asks > asks_often &&
        (entry.announcer.at != announcer.at || version > entry.version)) {
      entry.asks = asks_often;
      entry.due = std::min(entry.due, due);
    }
    entry.announcer = announcer;
    entry.version = std::max(entry.version, version);
    if (way == EventSource::asked) entry.way = way;
    return;
  }
  if (size_ == events_max) {
    const std::uint32_t gone = next_to_go_++ % events_max;
    ids_[gone] = id;
    entries_[gone] = {
        .announcer = announcer, .due = due, .asks = 0, .version = version, .way = way};
    return;
  }
  ids_[size_] = id;
  entries_[size_] = {.announcer = announcer, .due = due, .asks = 0, .version = version, .way = way};
  ++size_;
}

std::optional<EventSource> WantList::forget(EventId id, std::uint32_t version) {
  const std::uint32_t at = find(id);
  if (at == size_ || version < entries_[at].version) return std::nullopt;
  const EventSource way = entries_[at].way;
  remove(at);
  return way;
}

std::size_t WantList::take_due(Instant now, Instant again, Announcer& announcer,
                               std::span<EventId> ids) {
  std::size_t count = 0;
  for (std::uint32_t at = 0; at < size_ && count < ids.size();) {
    Entry& entry = entries_[at];
    // One whole id would make a question for short ones twice as long as what told them.
    const bool alike =
        count == 0 || (entry.announcer == announcer && is_short(ids_[at]) == is_short(ids[0]));
    if (entry.due > now || !alike) {
      ++at;
      continue;
    }
    if (entry.asks == asks_max) {
      remove(at);
      continue;
    }
    announcer = entry.announcer;
    ids[count++] = ids_[at];
    ++entry.asks;
    entry.due = now + (again - now) * (1 << (std::max(entry.asks, asks_often) - asks_often));
    ++at;
  }
  return count;
}

Instant WantList::next_due() const {
  Instant next = Instant::max();
  for (const Entry& entry : entries_.first(size_)) next = std::min(next, entry.due);
  return next;
}

}  // namespace starling
