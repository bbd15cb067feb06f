#include "core/digest/kernels.h"

#include <cstring>

#if defined(__x86_64__)
#include <cpuid.h>
#define STARLING_VECTOR gnu::target("avx2")
#elif defined(__AARCH64EL__)
#include <arm_neon.h>
#define STARLING_VECTOR
#endif

namespace starling {
namespace {

void sum_parts_scalar(std::span<const std::uint64_t> sums, RangeSums& out) {
  const std::size_t run = sums.size() / range_parts;
  for (std::size_t i = 0; i < range_parts; ++i) {
    std::uint64_t total = 0;
    for (const std::uint64_t sum : sums.subspan(i * run, run)) total += sum;
    out[i] += total;
  }
}

std::uint16_t compare_scalar(const RangeSums& ours, const RangeSums& theirs) {
  unsigned differing = 0;
  for (std::size_t i = 0; i < range_parts; ++i) differing |= unsigned{ours[i] != theirs[i]} << i;
  return static_cast<std::uint16_t>(differing);
}

constexpr DigestKernels scalar_kernels{sum_parts_scalar, compare_scalar};

#ifdef STARLING_VECTOR

#ifdef __x86_64__
constexpr std::size_t vector_words = 4;
#else
constexpr std::size_t vector_words = 2;
#endif
using VectorU64 [[gnu::vector_size(8 * vector_words)]] = std::uint64_t;

[[STARLING_VECTOR, gnu::always_inline]] inline VectorU64 load_vector(const std::uint64_t* from) {
  VectorU64 vector;
  std::memcpy(&vector, from, sizeof vector);
  return vector;
}

#ifdef __x86_64__

bool cpu_has_vectors() {
  unsigned a = 0, b = 0, c = 0, d = 0;
  constexpr unsigned required = bit_OSXSAVE | bit_AVX;
  if (__get_cpuid(1, &a, &b, &c, &d) == 0 || (c & required) != required) return false;
  // The operating system must save the XMM and YMM registers.
  asm volatile("xgetbv" : "=a"(a), "=d"(d) : "c"(0));
  return (a & 6) == 6 && __get_cpuid_count(7, 0, &a, &b, &c, &d) != 0 && (b & bit_AVX2) != 0;
}

// Returns the sum of the words of rows[i] in word i.
[[STARLING_VECTOR, gnu::always_inline]] inline VectorU64 word_sums(const VectorU64* rows) {
  const VectorU64 a = __builtin_shufflevector(rows[0], rows[1], 0, 4, 2, 6) +
                      __builtin_shufflevector(rows[0], rows[1], 1, 5, 3, 7);
  const VectorU64 b = __builtin_shufflevector(rows[2], rows[3], 0, 4, 2, 6) +
                      __builtin_shufflevector(rows[2], rows[3], 1, 5, 3, 7);
  return __builtin_shufflevector(a, b, 0, 1, 6, 7) + __builtin_shufflevector(a, b, 2, 3, 4, 5);
}
// Returns the top bit of each word.
[[STARLING_VECTOR, gnu::always_inline]] inline unsigned top_bits(VectorU64 words) {
  using VectorF64 [[gnu::vector_size(32)]] = double;
  return static_cast<unsigned>(__builtin_ia32_movmskpd256(VectorF64(words)));
}

#else

// NEON is a mandatory part of AArch64.
bool cpu_has_vectors() {
  return true;
}
VectorU64 word_sums(const VectorU64* rows) {
  return vpaddq_u64(rows[0], rows[1]);
}
unsigned top_bits(VectorU64 words) {
  return static_cast<unsigned>(words[0] >> 63 | words[1] >> 63 << 1);
}

#endif

// Returns the sums of vector_words consecutive groups. `group` is a multiple of vector_words.
[[STARLING_VECTOR, gnu::always_inline]] inline VectorU64 group_sums(const std::uint64_t* sums,
                                                                    std::size_t group) {
  VectorU64 rows[vector_words] = {};
  for (std::size_t at = 0; at < group; at += vector_words) {
#pragma GCC unroll 4
    for (std::size_t row = 0; row < vector_words; ++row)
      rows[row] += load_vector(sums + row * group + at);
  }
  return word_sums(rows);
}

[[STARLING_VECTOR]] void sum_parts_vector(std::span<const std::uint64_t> sums, RangeSums& out) {
  const std::size_t run = sums.size() / range_parts;
  for (std::size_t i = 0; i < range_parts; i += vector_words) {
    const VectorU64 totals = run == 1 ? load_vector(&sums[i]) : group_sums(&sums[i * run], run);
    const VectorU64 result = load_vector(&out[i]) + totals;
    std::memcpy(&out[i], &result, sizeof result);
  }
}

[[STARLING_VECTOR]] std::uint16_t compare_vector(const RangeSums& ours, const RangeSums& theirs) {
  unsigned equal = 0;
#pragma GCC unroll 8
  for (std::size_t i = 0; i < range_parts; i += vector_words)
    equal |= top_bits(VectorU64(load_vector(&ours[i]) == load_vector(&theirs[i]))) << i;
  return static_cast<std::uint16_t>(~equal);
}

constexpr DigestKernels vector_kernels{sum_parts_vector, compare_vector};

#endif

}  // namespace

const DigestKernels& scalar_digest_kernels() {
  return scalar_kernels;
}

const DigestKernels& fastest_digest_kernels() {
#ifdef STARLING_VECTOR
  if (cpu_has_vectors()) return vector_kernels;
#endif
  return scalar_kernels;
}

}  // namespace starling
