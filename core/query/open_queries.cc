#include "core/query/open_queries.h"

#include <algorithm>
#include <bit>

#include "wire/base/check.h"

namespace starling {

namespace {

// Mixes the query and the kind into the hash, so that one member's replies use different buckets.
std::uint64_t key_of(const OpenQuery& query, ReplyKind kind, NameHash from) {
  const std::uint64_t salt = std::uint64_t{query.index} * 2 + static_cast<std::uint64_t>(kind) + 1;
  return static_cast<std::uint64_t>(from) ^ (salt * 0x9e37'79b9'7f4a'7c15);
}

std::size_t buckets_of(OpenQueryLimits limits) {
  // A small cluster touches all pages of the buckets too, so a large table accepts longer chains.
  const std::size_t entries = std::bit_ceil(std::size_t{limits.answers_max});
  return std::max(std::min<std::size_t>(entries, 65'536), entries / 8);
}

}  // namespace

std::size_t OpenQueries::footprint(OpenQueryLimits limits) {
  Footprint footprint;
  footprint.make_zeroed<OpenQuery>(limits.queries_max);
  footprint.make<Reply>(limits.answers_max);
  footprint.make_zeroed<std::uint32_t>(buckets_of(limits));
  return footprint.total();
}

OpenQueries::OpenQueries(Arena& arena, OpenQueryLimits limits, HashKey key) : key_(key) {
  CHECK(limits.queries_max > 0 && limits.answers_max > 0);
  queries_ = arena.make_zeroed<OpenQuery>(limits.queries_max);
  answers_ = arena.make<Reply>(limits.answers_max);
  buckets_ = arena.make_zeroed<std::uint32_t>(buckets_of(limits));
}

OpenQuery* OpenQueries::open(const OpenQuery& query) {
  if (size_ == queries_.size()) close_ended();
  for (std::uint32_t index = 0; index < queries_.size(); ++index) {
    OpenQuery& free = queries_[index];
    if (free.used) continue;
    free = query;
    free.used = true;
    free.index = index;
    free.answers = 0;
    ++size_;
    end_ = std::max(end_, index + 1);
    return &free;
  }
  return nullptr;
}

OpenQuery* OpenQueries::find(LamportTime time) {
  for (OpenQuery& query : queries_.first(end_)) {
    if (query.used && query.time == time) return &query;
  }
  return nullptr;
}

OpenQuery* OpenQueries::find_by_request_id(std::uint64_t request_id) {
  for (OpenQuery& query : queries_.first(end_)) {
    if (query.used && query.request_id == request_id) return &query;
  }
  return nullptr;
}

bool OpenQueries::close_ended() {
  for (OpenQuery& query : queries_.first(end_)) {
    if (!query.used || !query.ended) continue;
    close(query);
    return true;
  }
  return false;
}

OpenQueries::Verdict OpenQueries::add_reply(OpenQuery& query, ReplyKind kind, NameHash from) {
  const std::uint64_t key = key_of(query, kind, from);
  std::uint32_t& first = buckets_[bucket(key)];
  for (std::uint32_t at = first; at != 0; at = answers_[at - 1].next) {
    const Reply& answer = answers_[at - 1];
    if (answer.key == key && answer.index == query.index) return Verdict::duplicate;
  }
  while (free_ == 0 && fresh_ == answers_.size()) {
    if (query.ended || !close_ended()) return Verdict::no_space;
  }
  const std::uint32_t entry = free_ != 0 ? free_ : ++fresh_;
  Reply& answer = answers_[entry - 1];
  if (free_ != 0) free_ = answer.next;
  answer = {.key = key, .next = first, .next_of_query = query.answers, .index = query.index};
  first = entry;
  query.answers = entry;
  return Verdict::fresh;
}

void OpenQueries::unlink(std::uint32_t entry) {
  std::uint32_t* link = &buckets_[bucket(answers_[entry - 1].key)];
  while (*link != entry) link = &answers_[*link - 1].next;
  *link = answers_[entry - 1].next;
}

void OpenQueries::forget_reply(OpenQuery& query) {
  Reply& answer = answers_[query.answers - 1];
  unlink(query.answers);
  answer.next = free_;
  free_ = query.answers;
  query.answers = answer.next_of_query;
}

void OpenQueries::close(OpenQuery& query) {
  CHECK(query.used);
  while (query.answers != 0) forget_reply(query);
  query = {};
  --size_;
  while (end_ > 0 && !queries_[end_ - 1].used) --end_;
}

}  // namespace starling
