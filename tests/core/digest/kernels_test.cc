#include "core/digest/kernels.h"

#include <gtest/gtest.h>

#include <vector>

#include "core/base/rng.h"

namespace starling {
namespace {

class Kernels : public testing::Test {
 protected:
  template <class T>
  std::vector<T> random(std::size_t count) {
    std::vector<T> values(count);
    rng.fill(std::as_writable_bytes(std::span(values)));
    return values;
  }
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

TEST_F(Kernels, EncodingEqualsOneWalkPerSymbol) {
  const DigestKey key(as_bytes("0123456789abcdef"));
  for (const std::size_t size : {1U, 2U, 1024U, 65'536U}) {
    for (const std::size_t rows : {0U, 1U, 3U, 63U, 64U, 65U, 20'001U}) {
      const auto terms = random<DigestTerm>(rows);
      std::vector<CodedSymbol> expected(size);
      for (const DigestTerm& term : terms) accumulate(key, term.symbol, Sign::in, 0, expected);
      for (const DigestKernels* kernels : {&scalar, &fastest}) {
        std::vector<CodedSymbol> coded(size);
        kernels->encode(key, terms, coded);
        ASSERT_TRUE(coded == expected) << size << " symbols, " << rows << " rows";
      }
    }
  }
}

TEST_F(Kernels, GroupSumsEqualScalarForEveryGroupSize) {
  for (std::size_t group = 1; group <= bucket_count; group *= 2) {
    for (std::size_t size = 0; size < 14; ++size) {
      const auto sums = random<std::uint64_t>(1 + size * group);
      auto expected = random<std::uint64_t>(size), out = expected;
      scalar.sum_groups(std::span(sums).subspan(1), group, expected);
      fastest.sum_groups(std::span(sums).subspan(1), group, out);
      ASSERT_TRUE(out == expected) << size << " groups of " << group;
    }
  }
}

TEST_F(Kernels, CodedSumsEqualScalarForEveryLength) {
  for (std::size_t size = 0; size < 20; ++size) {
    auto coded = random<CodedSymbol>(size), out = random<CodedSymbol>(size);
    for (CodedSymbol& one : coded) one.count /= 2;
    for (CodedSymbol& one : out) one.count /= 2;
    auto expected = out;
    scalar.add_coded(coded, expected);
    fastest.add_coded(coded, out);
    ASSERT_TRUE(out == expected) << size;
  }
}

TEST_F(Kernels, ComparisonEqualsScalarForEveryLength) {
  for (std::size_t size = 0; size < 200; ++size) {
    auto ours = random<std::byte>(size), theirs = ours;
    for (std::byte& one : theirs) one ^= std::byte{1} << rng.next() % 16;
    std::vector<std::byte> expected((size + 7) / 8), bitmap = expected;
    ASSERT_EQ(fastest.compare(ours, theirs, bitmap), scalar.compare(ours, theirs, expected));
    ASSERT_TRUE(bitmap == expected) << size;
  }
}

}  // namespace
}  // namespace starling
