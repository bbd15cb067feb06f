// Query filters, which select the members that a query is delivered to.
//
// protocol/serf section 4. A query that is filtered out on this node is still rebroadcast. Name
// filters are evaluated here. Tag filters hold regular expressions, which the application evaluates
// (the agent uses RE2). Pure functions; any thread.
#pragma once

#include <optional>
#include <span>

#include "wire/serf_messages.h"

namespace starling {

// The first byte of an element of Query::filters. Append only: the numbers are on the wire.
enum class FilterKind : std::uint8_t { node = 0, tag = 1 };

enum class FilterMatch : std::uint8_t {
  no,
  yes,
  by_tags,  // the name filters match; the application must evaluate the tag filters
};

// Returns true if `self` is in the filter's list of names.
bool node_filter_matches(const NodeFilter& filter, std::string_view self);

// Evaluates all filters of a query for the member `self`. A malformed filter matches no member.
FilterMatch evaluate_filters(const BytesList& filters, std::string_view self);

// Calls on_tag(const TagFilter&) for each tag filter. Returns false if one cannot be decoded.
template <class OnTag>
bool for_each_tag_filter(const BytesList& filters, OnTag&& on_tag) {
  bool decoded = true;
  const bool readable = filters.for_each([&](Bytes filter) {
    if (filter.empty() || static_cast<FilterKind>(filter.front()) != FilterKind::tag) return;
    const Decoded<TagFilter> tag = decode_tag_filter(filter.subspan(1));
    if (tag) {
      on_tag(*tag);
    } else {
      decoded = false;
    }
  });
  return readable && decoded;
}

// Writes the elements of Query::filters as Serf does: one for all names, if there are any, then one
// per tag. `scratch` must hold one element. Returns the number of elements, or nullopt if `out` or
// `scratch` is too small.
std::optional<std::uint32_t> write_filters(std::span<const std::string_view> names,
                                           std::span<const TagFilter> tags, Writer& out,
                                           MutableBytes scratch);

}  // namespace starling
