#include "node/kv/map_set.h"

namespace starling::kv {
namespace {

// A larger page would need two datagrams of the default size. Only a single entry may exceed it.
constexpr std::size_t map_page_bytes = 1'100;

}  // namespace

RangeSums MapSet::sums(const SumsRequest& request) const {
  RangeSums sums{};
  if (request.depth <= 1) {
    const std::size_t first = part_of_map(request.range().first),
                      count = map_parts >> (4 * request.depth);
    for (std::size_t i = 0; i < count; ++i)
      sums[i * range_parts / count] += map_.parts()[first + i];
    return sums;
  }
  map_.scan(request.range(), [&](std::uint64_t key, std::uint64_t term, const MapEntry&) {
    sums[request.part_of(key)] += term;
    return true;
  });
  return sums;
}

std::size_t MapSet::list(KeyRange range, std::span<Known> out) const {
  std::size_t count = 0;
  map_.scan(range, [&](std::uint64_t key, std::uint64_t term, const MapEntry&) {
    out[count] = {key, term};
    return ++count < out.size();
  });
  return count;
}

PageResponse MapSet::page(const PageRequest& request, PageBuffer& buffer,
                          const std::function<bool(const MapEntry&)>& may_serve) const {
  PageResponse page{.next = request.range.last + 1};
  Writer out(buffer);
  map_.scan(request.range, [&](std::uint64_t key, std::uint64_t term, const MapEntry& entry) {
    if (request.knows(key, fingerprint_of(term)) || (may_serve && !may_serve(entry))) return true;
    put_map_entry(entry, out);
    const bool fits = out.ok() && (page.entries.empty() || out.size() <= map_page_bytes);
    fits ? void(page.entries = out.written()) : void(page.next = key);
    return fits;
  });
  return page;
}

}  // namespace starling::kv
