#include "core/query/answerable_queries.h"

#include <algorithm>

#include "wire/base/check.h"

namespace starling {

std::size_t AnswerableQueries::footprint(AnswerableQueryLimits limits) {
  Footprint footprint;
  footprint.make_zeroed<AnswerableQuery>(limits.queries_max);
  footprint.make<char>(std::size_t{limits.queries_max} * limits.name_bytes_max);
  return footprint.total();
}

AnswerableQueries::AnswerableQueries(Arena& arena, AnswerableQueryLimits limits)
    : name_bytes_max_(limits.name_bytes_max) {
  CHECK(limits.queries_max > 0);
  queries_ = arena.make_zeroed<AnswerableQuery>(limits.queries_max);
  names_ = arena.make<char>(std::size_t{limits.queries_max} * limits.name_bytes_max);
}

const AnswerableQuery& AnswerableQueries::add(Instant now, AnswerableQuery query,
                                              std::string_view source) {
  const auto rank = [this](std::uint64_t number) {
    const AnswerableQuery& held = queries_[index_for(number)];
    return std::pair(!held.answered, held.number);
  };
  query.number = last_ + 1;
  for (std::uint64_t number = last_ + 1; number <= last_ + queries_.size(); ++number) {
    const AnswerableQuery& held = queries_[index_for(number)];
    const bool is_free = held.number == 0 || held.deadline < now;
    if (is_free || rank(number) < rank(query.number)) query.number = number;
    if (is_free) break;
  }
  last_ = query.number;
  query.answered = false;
  const std::string_view kept = source.substr(0, name_bytes_max_);
  query.source_bytes = static_cast<std::uint16_t>(kept.size());
  const std::size_t at = index_for(query.number);
  kept.copy(names_.data() + at * name_bytes_max_, kept.size());
  if (const AnswerableQuery& held = queries_[at]; held.number != 0 && held.deadline >= now) {
    evicted_number_ = std::max(evicted_number_, held.number);
    evicted_deadline_ = std::max(evicted_deadline_, held.deadline);
  }
  queries_[at] = query;
  return queries_[at];
}

AnswerableQuery* AnswerableQueries::find(std::uint64_t number) {
  AnswerableQuery& query = queries_[index_for(number)];
  return number != 0 && query.number == number ? &query : nullptr;
}

AnswerableQuery* AnswerableQueries::find(std::uint32_t id, std::string_view originator) {
  const auto found = std::ranges::find_if(queries_, [&](const AnswerableQuery& query) {
    return query.number != 0 && query.id == id && source(query) == originator;
  });
  return found == queries_.end() ? nullptr : &*found;
}

std::string_view AnswerableQueries::source(const AnswerableQuery& query) const {
  return {names_.data() + index_for(query.number) * name_bytes_max_, query.source_bytes};
}

}  // namespace starling
