#include "core/serf/query_buffer.h"

#include <algorithm>
#include <array>
#include <utility>

#include "wire/base/check.h"

namespace starling {

namespace {

std::size_t query_buckets(QueryBufferLimits limits) {
  return limits.queries_max / 4 + 1;
}

}  // namespace

std::size_t QueryBuffer::footprint(QueryBufferLimits limits) {
  Footprint footprint;
  footprint.make_zeroed<Entry>(limits.queries_max);
  footprint.make_zeroed<Link>(query_buckets(limits));
  return footprint.total();
}

QueryBuffer::QueryBuffer(Arena& arena, QueryBufferLimits limits, HashKey key)
    : slots_(limits.slots), key_(key), clock_(LamportTime{1}) {
  CHECK(limits.slots > 0 && limits.queries_max > 0);
  entries_ = arena.make_zeroed<Entry>(limits.queries_max);
  buckets_ = arena.make_zeroed<Link>(query_buckets(limits));
}

QueryBuffer::Verdict QueryBuffer::accept(LamportTime time, std::uint32_t id, bool is_new) {
  if (!clock_.is_plausible(time)) return Verdict::implausible;
  clock_.witness(time);
  if (contains(time, id)) return Verdict::duplicate;
  if (!is_new && (time < minimum_ || to_number(clock_.time()) - to_number(time) > slots_))
    return Verdict::too_old;
  if (time < kept_from_) return Verdict::forgotten;
  store(time, id);
  return Verdict::fresh;
}

bool QueryBuffer::contains(LamportTime time, std::uint32_t id) const {
  for (Link at = bucket(time, id); at != 0; at = entries_[at - 1].earlier) {
    if (entries_[at - 1].time == time && entries_[at - 1].id == id) return true;
  }
  return false;
}

QueryBuffer::Link& QueryBuffer::bucket(LamportTime time, std::uint32_t id) const {
  const std::array<std::uint64_t, 2> fields{to_number(time), id};
  return buckets_[key_.of(as_text(std::as_bytes(std::span(fields)))) % buckets_.size()];
}

void QueryBuffer::store(LamportTime time, std::uint32_t id) {
  const Link own = static_cast<Link>(stored_ % entries_.size()) + 1;
  Entry& entry = entries_[own - 1];
  if (stored_++ >= entries_.size()) {
    kept_from_ = std::max(kept_from_, LamportTime{to_number(entry.time) + 1});
    Link* link = &bucket(entry.time, entry.id);
    while (*link != own) link = &entries_[*link - 1].earlier;
    *link = entry.earlier;
  }
  entry = {time, id, std::exchange(bucket(time, id), own)};
}

void QueryBuffer::raise_minimum(LamportTime minimum) {
  if (minimum_ < minimum && clock_.is_plausible(minimum)) minimum_ = minimum;
}

}  // namespace starling
