#include "core/digest/digest_sum.h"

#include <algorithm>

namespace starling {

namespace {

// Maximum attempts at a consistent copy. Copying all coded symbols takes about 100 microseconds; a
// row change takes less than one.
constexpr int copies_max = 4;

}  // namespace

Root DigestSum::root() const {
  Root sum;
  for (const DigestTable* table : tables_) {
    const Root one = table->root();
    sum.sum += one.sum;
    sum.count += one.count;
  }
  return sum;
}

std::uint32_t DigestSum::coded_symbols() const {
  std::uint32_t fewest = DigestTable::coded_symbols_limit;
  for (const DigestTable* table : tables_) fewest = std::min(fewest, table->coded_symbols_held());
  return fewest;
}

std::uint64_t DigestSum::sum(Bucket first, std::uint32_t buckets) const {
  std::uint64_t total = 0;
  for (const DigestTable* table : tables_) total += table->sum(first, buckets);
  return total;
}

void DigestSum::sum_groups(std::size_t first_group, std::uint32_t group,
                           std::span<std::uint64_t> out) const {
  std::ranges::fill(out, std::uint64_t{0});
  for (const DigestTable* table : tables_) {
    if (table == own_ && !own_->sums().empty()) {
      kernels().sum_groups(own_->sums().subspan(first_group * group, out.size() * group), group,
                           out);
      continue;
    }
    for (std::size_t i = 0; i < out.size(); ++i)
      out[i] += table->sum(Bucket{static_cast<std::uint16_t>((first_group + i) * group)}, group);
  }
}

void DigestSum::fold(std::uint32_t log2, std::uint32_t first_group, std::uint32_t byte,
                     std::span<std::uint8_t> out) const {
  CHECK(byte < 8);
  CHECK(log2 <= bucket_bits && first_group + out.size() <= std::size_t{1} << log2);
  const std::uint32_t group = 1U << (bucket_bits - log2);
  std::array<std::uint64_t, 256> buffer;
  for (std::size_t done = 0; done < out.size(); done += buffer.size()) {
    const auto sums = std::span(buffer).first(std::min(buffer.size(), out.size() - done));
    sum_groups(first_group + done, group, sums);
    for (std::size_t i = 0; i < sums.size(); ++i)
      out[done + i] = static_cast<std::uint8_t>(sums[i] >> (8 * byte));
  }
}

Root DigestSum::copy_coded_symbols(std::uint32_t first, std::span<CodedSymbol> out) const {
  Root root;
  for (int copies = 0; copies < copies_max; ++copies) {
    std::ranges::fill(out, CodedSymbol{});
    root = {};
    if (own_ != nullptr) {
      CHECK(first + out.size() <= own_->coded_symbols().size());
      kernels().add_coded(own_->coded_symbols().subspan(first, out.size()), out);
      root = own_->root();
    }
    bool whole = true;
    for (const DigestTable* table : tables_) {
      if (table != own_) whole &= table->sum_coded_symbols_into(first, out, root);
    }
    if (whole) break;
  }
  return root;
}

}  // namespace starling
