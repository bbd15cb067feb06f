#include "core/digest/digest_table.h"

namespace starling {

void DigestTable::add_parts(const SumsRequest& request, RangeSums& out) const {
  if (sums_.dense().empty()) return add_shared_parts(request, out);
  const std::size_t first = to_number(bucket_of(NameHash{request.range().first}));
  kernels_.sum_parts(sums_.dense().subspan(first, bucket_count >> (4 * request.depth)), out);
}

void DigestTable::add_shared_parts(const SumsRequest& request, RangeSums& out) const {
  const std::span<std::uint64_t> dense = sums_.dense();
  const std::size_t run = (bucket_count >> (4 * request.depth)) / range_parts;
  std::size_t bucket = to_number(bucket_of(NameHash{request.range().first}));
  for (std::uint64_t& sum : out) {
    for (const std::size_t end = bucket + run; bucket < end; ++bucket) {
      // Pairs with the store in add().
      sum += dense.empty() ? sums_.get(bucket)
                           : std::atomic_ref(dense[bucket]).load(std::memory_order_relaxed);
    }
  }
}

}  // namespace starling
