#include "core/serf/want_list.h"

#include <algorithm>

#include "core/base/backoff.h"

namespace starling {

// Returns the entry's index, or `size_` if absent. A short id matches its full id, so that
// announcements in both forms cause only one request.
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

void WantList::add(EventId id, const Announcer& announcer, Instant due, std::uint32_t version) {
  const std::uint32_t at = find(id);
  if (at < size_) {
    Entry& entry = entries_[at];
    // A different cookie from the same peer means that it rejected the cookie in the request.
    const bool corrects =
        entry.announcer.at == announcer.at && entry.announcer.cookie != announcer.cookie;
    if (corrects) entry.due = std::min(entry.due, due);
    // The backoff was caused by earlier unanswered requests, so reset it for a new announcer or
    // version.
    if (entry.requests > requests_before_backoff &&
        (entry.announcer.at != announcer.at || version > entry.version)) {
      entry.requests = requests_before_backoff;
      entry.due = std::min(entry.due, due);
    }
    entry.announcer = announcer;
    entry.version = std::max(entry.version, version);
    return;
  }
  if (size_ == events_max) {
    const std::uint32_t gone = next_victim_++ % events_max;
    ids_[gone] = id;
    entries_[gone] = {.announcer = announcer, .due = due, .requests = 0, .version = version};
    return;
  }
  ids_[size_] = id;
  entries_[size_] = {.announcer = announcer, .due = due, .requests = 0, .version = version};
  ++size_;
}

bool WantList::forget(EventId id, std::uint32_t version) {
  const std::uint32_t at = find(id);
  if (at == size_ || version < entries_[at].version) return false;
  remove(at);
  return true;
}

std::size_t WantList::take_due(Instant now, Instant again, Announcer& announcer,
                               std::span<EventId> ids) {
  std::size_t count = 0;
  for (std::uint32_t at = 0; at < size_ && count < ids.size();) {
    Entry& entry = entries_[at];
    // Do not mix short and full ids. One full id would make the request twice as large as the
    // announcement.
    const bool alike =
        count == 0 || (entry.announcer == announcer && is_short(ids_[at]) == is_short(ids[0]));
    if (entry.due > now || !alike) {
      ++at;
      continue;
    }
    if (entry.requests == requests_max) {
      remove(at);
      continue;
    }
    announcer = entry.announcer;
    ids[count++] = ids_[at];
    ++entry.requests;
    const std::uint32_t requests = std::max(entry.requests, requests_before_backoff);
    entry.due = now + Backoff{again - now}.delay(requests - requests_before_backoff);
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
