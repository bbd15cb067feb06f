#include "agent/api/access/auth_throttle.h"

#include "core/base/backoff.h"
#include "core/base/source.h"

namespace starling::agent {

namespace {

// Any local user can send from every address in 127.0.0.0/8.
IpAddress throttled_source_of(const IpAddress& from) {
  const IpAddress source = source_of(from);
  const bool is_local = source.bytes().size() == 4 && source.bytes().front() == std::byte{127};
  return is_local ? IpAddress::v4(127, 0, 0, 1) : source;
}

}  // namespace

Duration AuthThrottle::record_attempt(const IpAddress& from, Instant now) {
  const IpAddress key = throttled_source_of(from);
  if (sources_.size() >= sources_max && !sources_.contains(key)) evict(now);
  Source& source =
      sources_.try_emplace(key, Source{.counted_at = now, .last_seen = now}).first->second;
  source.last_seen = now;
  const auto forgotten = (now - source.counted_at) / forgotten_after;
  source.counted_at += forgotten * forgotten_after;
  source.wrong -= static_cast<unsigned>(std::min<std::int64_t>(forgotten, source.wrong));
  if (source.wrong == 0) source.counted_at = now;
  const unsigned before = source.wrong;
  source.wrong = std::min(before + 1, failures_max);
  if (before == 0) return Duration::zero();
  return Backoff{first_wait, wait_max_}.delay(before - 1);
}

void AuthThrottle::right(const IpAddress& from) {
  const auto at = sources_.find(throttled_source_of(from));
  if (at == sources_.end()) return;
  if (at->second.wrong > 0) --at->second.wrong;
  if (at->second.wrong == 0) sources_.erase(at);
}

void AuthThrottle::evict(Instant now) {
  std::erase_if(sources_, [&](const auto& entry) {
    const Source& source = entry.second;
    return (now - source.counted_at) / forgotten_after >= source.wrong;
  });
  if (sources_.size() < sources_max) return;
  sources_.erase(std::ranges::min_element(
      sources_, {}, [](const auto& entry) { return entry.second.last_seen; }));
}

}  // namespace starling::agent
