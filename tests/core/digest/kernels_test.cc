#include "core/digest/kernels.h"

#include <gtest/gtest.h>

#include <vector>

#include "core/base/rng.h"

namespace starling {
namespace {

class Kernels : public testing::Test {
 protected:
  Rng rng{7};
  const DigestKernels& scalar = scalar_digest_kernels();
  const DigestKernels& fastest = fastest_digest_kernels();
};

TEST_F(Kernels, CpuWithVectorsSelectsVectorKernels) {
#if defined(__x86_64__)
  EXPECT_EQ(&fastest != &scalar, __builtin_cpu_supports("avx2") != 0);
#elif defined(__AARCH64EL__)
  EXPECT_NE(&fastest, &scalar);
#else
  EXPECT_EQ(&fastest, &scalar);
#endif
}

TEST_F(Kernels, PartSumsEqualScalarForEverySize) {
  for (const std::size_t size : {16, 256, 4'096}) {
    std::vector<std::uint64_t> sums(1 + size);
    rng.fill(std::as_writable_bytes(std::span(sums)));
    RangeSums expected{1, 2, 3}, out = expected;
    scalar.sum_parts(std::span(sums).subspan(1), expected);
    fastest.sum_parts(std::span(sums).subspan(1), out);
    ASSERT_EQ(out, expected) << size;
  }
}

TEST_F(Kernels, ComparisonFindsEveryDifference) {
  for (std::uint64_t mask = 0; mask <= UINT16_MAX; ++mask) {
    RangeSums theirs{};
    for (std::size_t i = 0; i < range_parts; ++i) theirs[i] = (mask >> i & 1) << rng.below(64);
    ASSERT_EQ(scalar.compare({}, theirs), mask);
    ASSERT_EQ(fastest.compare({}, theirs), mask);
  }
}

}  // namespace
}  // namespace starling
