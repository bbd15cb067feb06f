#include "core/serf/wanted_events.h"

#include <algorithm>

namespace starling {

// `size_` when it is not there. One says the short id, another the whole: one question will do.
std::uint32_t WantedEvents::find(EventId id) const {
  std::uint32_t at = 0;
  const auto same = [&](EventId other) {
    return short_id(other) == short_id(id) && (other == id || is_short(other) || is_short(id));
  };
  while (at < size_ && !same(ids_[at])) ++at;
  return at;
}

void WantedEvents::remove(std::uint32_t at) {
  --size_;
  ids_[at] = ids_[size_];
  entries_[at] = entries_[size_];
}

void WantedEvents::hear(EventId id, const Teller& teller, Instant due, EventSource way,
                        std::uint32_t version) {
  const std::uint32_t at = find(id);
  if (at < size_) {
    Entry& entry = entries_[at];
    // Who gives another cookie has not taken the one that we have shown.
    const bool corrects = entry.teller.at == teller.at && entry.teller.cookie != teller.cookie;
    if (corrects) entry.due = std::min(entry.due, due);
    // The pauses have grown because the others do not answer.
    if (entry.asks > asks_often && (entry.teller.at != teller.at || version > entry.version)) {
      entry.asks = asks_often;
      entry.due = std::min(entry.due, due);
    }
    entry.teller = teller;
    entry.version = std::max(entry.version, version);
    if (way == EventSource::asked) entry.way = way;
    return;
  }
  if (size_ == events_max) {
    const std::uint32_t gone = next_to_go_++ % events_max;
    ids_[gone] = id;
    entries_[gone] = {.teller = teller, .due = due, .asks = 0, .version = version, .way = way};
    return;
  }
  ids_[size_] = id;
  entries_[size_] = {.teller = teller, .due = due, .asks = 0, .version = version, .way = way};
  ++size_;
}

std::optional<EventSource> WantedEvents::forget(EventId id, std::uint32_t version) {
  const std::uint32_t at = find(id);
  if (at == size_ || version < entries_[at].version) return std::nullopt;
  const EventSource way = entries_[at].way;
  remove(at);
  return way;
}

std::size_t WantedEvents::take_due(Instant now, Instant again, Teller& teller,
                                   std::span<EventId> ids) {
  std::size_t count = 0;
  for (std::uint32_t at = 0; at < size_ && count < ids.size();) {
    Entry& entry = entries_[at];
    // One whole id would make a question for short ones twice as long as what told them.
    const bool alike =
        count == 0 || (entry.teller == teller && is_short(ids_[at]) == is_short(ids[0]));
    if (entry.due > now || !alike) {
      ++at;
      continue;
    }
    if (entry.asks == asks_max) {
      remove(at);
      continue;
    }
    teller = entry.teller;
    ids[count++] = ids_[at];
    ++entry.asks;
    entry.due = now + (again - now) * (1 << (std::max(entry.asks, asks_often) - asks_often));
    ++at;
  }
  return count;
}

Instant WantedEvents::next_due() const {
  Instant next = Instant::max();
  for (const Entry& entry : entries_.first(size_)) next = std::min(next, entry.due);
  return next;
}

}  // namespace starling
