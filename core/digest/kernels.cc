#include "core/digest/kernels.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstring>
#include <utility>

#if defined(__x86_64__)
#include <cpuid.h>
#define STARLING_VECTOR gnu::target("avx2,popcnt")
#elif defined(__AARCH64EL__)
#include <arm_neon.h>
#define STARLING_VECTOR
#endif

namespace starling {
namespace {

[[gnu::always_inline]] inline void add_source(CodedSymbol& coded, Symbol symbol,
                                              std::uint32_t check) {
  const CodedSymbol before = coded;
  // Each pairs with an acquire load in DigestTable::sum_coded_symbols_into().
  std::atomic_ref(coded.sum).store(before.sum ^ to_number(symbol), std::memory_order_release);
  std::atomic_ref(coded.check).store(before.check ^ check, std::memory_order_release);
  std::atomic_ref(coded.count).store(before.count + 1, std::memory_order_release);
}

void encode_scalar(const DigestKey& key, std::span<const DigestTerm> terms,
                   std::span<CodedSymbol> coded) {
  struct Walker {
    CodedSymbolWalk walk{0};
    Symbol symbol{};
    std::uint32_t check = 0;
  };
  // Each walk is a chain of divisions and square roots, and interleaving hides that latency.
  std::array<Walker, 4> buffer;
  while (!terms.empty()) {
    const auto walkers = std::span(buffer).first(std::min(buffer.size(), terms.size()));
    for (Walker& one : walkers) {
      const std::uint64_t hash = key.hash(terms[0].symbol);
      one = {CodedSymbolWalk(hash), terms[0].symbol, check_of(hash)};
      terms = terms.subspan(1);
    }
    for (bool any = true; std::exchange(any, false);) {
      for (Walker& one : walkers) {
        if (one.walk.index() >= coded.size()) continue;
        add_source(coded[static_cast<std::size_t>(one.walk.index())], one.symbol, one.check);
        one.walk.next();
        any = true;
      }
    }
  }
}

void sum_groups_scalar(std::span<const std::uint64_t> sums, std::size_t group,
                       std::span<std::uint64_t> out) {
  for (std::size_t i = 0; i < out.size(); ++i) {
    std::uint64_t total = 0;
    for (const std::uint64_t sum : sums.subspan(i * group, group)) total += sum;
    out[i] += total;
  }
}

void add_coded_scalar(std::span<const CodedSymbol> coded, std::span<CodedSymbol> out) {
  for (std::size_t i = 0; i < out.size(); ++i) {
    out[i].sum ^= coded[i].sum;
    out[i].check ^= coded[i].check;
    out[i].count += coded[i].count;
  }
}

std::uint32_t compare_scalar(Bytes ours, Bytes theirs, MutableBytes bitmap) {
  std::uint32_t differing = 0;
  for (std::size_t i = 0; i < ours.size(); ++i) {
    if (ours[i] == theirs[i]) continue;
    bitmap[i / 8] |= std::byte{0x80} >> (i % 8);
    ++differing;
  }
  return differing;
}

constexpr DigestKernels scalar_kernels{encode_scalar, sum_groups_scalar, add_coded_scalar,
                                       compare_scalar};

#ifdef STARLING_VECTOR

#ifdef __x86_64__
constexpr std::size_t vector_words = 4;
#else
constexpr std::size_t vector_words = 2;
#endif
using VectorU8 [[gnu::vector_size(8 * vector_words)]] = std::uint8_t;
using VectorU32 [[gnu::vector_size(8 * vector_words)]] = std::uint32_t;
using VectorU64 [[gnu::vector_size(8 * vector_words)]] = std::uint64_t;
using VectorF64 [[gnu::vector_size(8 * vector_words)]] = double;

template <class Vector>
[[STARLING_VECTOR, gnu::always_inline]] inline Vector load_vector(const void* from) {
  Vector vector;
  std::memcpy(&vector, from, sizeof vector);
  return vector;
}
template <class Vector>
[[STARLING_VECTOR, gnu::always_inline]] inline void store_vector(void* to, Vector vector) {
  std::memcpy(to, &vector, sizeof vector);
}

#ifdef __x86_64__

bool cpu_has_vectors() {
  unsigned a = 0, b = 0, c = 0, d = 0;
  constexpr unsigned required = bit_OSXSAVE | bit_AVX | bit_POPCNT;
  if (__get_cpuid(1, &a, &b, &c, &d) == 0 || (c & required) != required) return false;
  // The operating system must save the XMM and YMM registers.
  asm volatile("xgetbv" : "=a"(a), "=d"(d) : "c"(0));
  return (a & 6) == 6 && __get_cpuid_count(7, 0, &a, &b, &c, &d) != 0 && (b & bit_AVX2) != 0;
}

[[STARLING_VECTOR, gnu::always_inline]] inline VectorF64 square_roots(VectorF64 values) {
  return __builtin_ia32_sqrtpd256(values);
}
[[STARLING_VECTOR, gnu::always_inline]] inline VectorF64 whole_parts(VectorF64 values) {
  constexpr int toward_zero = 0xb;
  return __builtin_ia32_roundpd256(values, toward_zero);
}
// Exact up to 2^53. AVX2 lacks this conversion, so each half becomes the mantissa of a power of
// two.
[[STARLING_VECTOR, gnu::always_inline]] inline VectorF64 to_doubles(VectorU64 values) {
  const auto high = VectorF64(values >> 32 | 0x4530'0000'0000'0000);
  const auto low = VectorF64((values & 0xffff'ffff) | 0x4330'0000'0000'0000);
  return (high - (0x1p84 + 0x1p52)) + low;
}
// Returns the sum of the words of rows[i] in word i.
[[STARLING_VECTOR, gnu::always_inline]] inline VectorU64 word_sums(const VectorU64* rows) {
  const VectorU64 a = __builtin_shufflevector(rows[0], rows[1], 0, 4, 2, 6) +
                      __builtin_shufflevector(rows[0], rows[1], 1, 5, 3, 7);
  const VectorU64 b = __builtin_shufflevector(rows[2], rows[3], 0, 4, 2, 6) +
                      __builtin_shufflevector(rows[2], rows[3], 1, 5, 3, 7);
  return __builtin_shufflevector(a, b, 0, 1, 6, 7) + __builtin_shufflevector(a, b, 2, 3, 4, 5);
}
[[STARLING_VECTOR, gnu::always_inline]] inline VectorU32 with_counts(VectorU32 coded,
                                                                     VectorU32 counts) {
  return __builtin_shufflevector(coded, counts, 0, 1, 2, 11, 4, 5, 6, 15);
}

#else

// NEON is a mandatory part of AArch64.
bool cpu_has_vectors() {
  return true;
}
VectorF64 square_roots(VectorF64 values) {
  return vsqrtq_f64(values);
}
VectorF64 whole_parts(VectorF64 values) {
  return vrndq_f64(values);
}
VectorF64 to_doubles(VectorU64 values) {
  return vcvtq_f64_u64(values);
}
VectorU64 word_sums(const VectorU64* rows) {
  return vpaddq_u64(rows[0], rows[1]);
}
VectorU32 with_counts(VectorU32 coded, VectorU32 counts) {
  return __builtin_shufflevector(coded, counts, 0, 1, 2, 7);
}

#endif

constexpr std::size_t walks_max = 64;

// CodedSymbolWalks by column. An index is below 2^53, so a double holds it exactly.
struct WalkColumns {
  alignas(cache_line_bytes) std::array<std::uint64_t, walks_max> state;
  std::array<double, walks_max> index;
  std::array<Symbol, walks_max> symbol;
  std::array<std::uint32_t, walks_max> check;
};

// Performs the floating-point operations of CodedSymbolWalk::next() in the same order.
[[STARLING_VECTOR, gnu::always_inline]] inline void advance_walks(WalkColumns& walks,
                                                                  std::size_t first) {
  const auto state = load_vector<VectorU64>(&walks.state[first]) * CodedSymbolWalk::multiplier;
  const auto index = load_vector<VectorF64>(&walks.index[first]);
  const VectorF64 uniform = to_doubles((state >> 11) + 1) * 0x1.0p-53;
  const VectorF64 gap = (index + 1.5) * (1 / square_roots(uniform) - 1);
  store_vector(&walks.state[first], state);
  store_vector(&walks.index[first], index + 1 + whole_parts(gap));
}

[[gnu::always_inline]] inline void add_walk(const WalkColumns& walks, std::size_t i,
                                            std::span<CodedSymbol> coded) {
  add_source(coded[static_cast<std::uint32_t>(walks.index[i])], walks.symbol[i], walks.check[i]);
}

// Removes the walks that have reached `end`, and returns the number that remain.
[[gnu::always_inline]] inline std::size_t keep_walks(WalkColumns& walks, std::size_t active,
                                                     double end) {
  std::size_t kept = 0;
  while (kept < active && walks.index[kept] < end) ++kept;
  // Copies unconditionally, because the end of a walk is unpredictable.
  for (std::size_t i = kept + 1; i < active; ++i) {
    const double index = walks.index[i];
    walks.state[kept] = walks.state[i];
    walks.index[kept] = index;
    walks.symbol[kept] = walks.symbol[i];
    walks.check[kept] = walks.check[i];
    kept += index < end ? 1U : 0U;
  }
  return kept;
}

[[STARLING_VECTOR]] void encode_vector(const DigestKey& key, std::span<const DigestTerm> terms,
                                       std::span<CodedSymbol> coded) {
  WalkColumns walks{};
  while (!terms.empty()) {
    std::size_t active = std::min(terms.size(), walks_max);
    for (std::size_t i = 0; i < active; ++i) {
      const std::uint64_t hash = key.hash(terms[i].symbol);
      walks.state[i] = hash | 1;
      walks.index[i] = 0;
      walks.symbol[i] = terms[i].symbol;
      walks.check[i] = check_of(hash);
    }
    terms = terms.subspan(active);
    for (; active > 0; active = keep_walks(walks, active, static_cast<double>(coded.size()))) {
      // Alternates stores and arithmetic, which use different execution units.
      std::size_t i = 0;
      for (; i + vector_words <= active; i += vector_words) {
#pragma GCC unroll 4
        for (std::size_t word = 0; word < vector_words; ++word) add_walk(walks, i + word, coded);
        advance_walks(walks, i);
      }
      if (i == active) continue;
      for (std::size_t rest = i; rest < active; ++rest) add_walk(walks, rest, coded);
      advance_walks(walks, i);  // the results in unused words are ignored
    }
  }
}

// Returns the sums of vector_words consecutive groups. `group` is a multiple of vector_words.
[[STARLING_VECTOR, gnu::always_inline]] inline VectorU64 group_sums(const std::uint64_t* sums,
                                                                    std::size_t group) {
  VectorU64 rows[vector_words] = {};
  for (std::size_t at = 0; at < group; at += vector_words) {
#pragma GCC unroll 4
    for (std::size_t row = 0; row < vector_words; ++row)
      rows[row] += load_vector<VectorU64>(sums + row * group + at);
  }
  return word_sums(rows);
}

[[STARLING_VECTOR]] void sum_groups_vector(std::span<const std::uint64_t> sums, std::size_t group,
                                           std::span<std::uint64_t> out) {
  if (group > 1 && group < vector_words) return sum_groups_scalar(sums, group, out);
  std::size_t i = 0;
  for (; i + vector_words <= out.size(); i += vector_words) {
    const VectorU64 totals =
        group == 1 ? load_vector<VectorU64>(&sums[i]) : group_sums(&sums[i * group], group);
    store_vector(&out[i], load_vector<VectorU64>(&out[i]) + totals);
  }
  sum_groups_scalar(sums.subspan(i * group), group, out.subspan(i));
}

[[STARLING_VECTOR]] void add_coded_vector(std::span<const CodedSymbol> coded,
                                          std::span<CodedSymbol> out) {
  static_assert(sizeof(CodedSymbol) == 16 && offsetof(CodedSymbol, count) == 12);
  constexpr std::size_t step = vector_words / 2;
  const std::size_t whole = out.size() / step * step;
#pragma GCC unroll 2
  for (std::size_t i = 0; i < whole; i += step) {
    const auto a = load_vector<VectorU32>(&coded[i]), b = load_vector<VectorU32>(&out[i]);
    store_vector(&out[i], with_counts(a ^ b, a + b));
  }
  add_coded_scalar(coded.subspan(whole), out.subspan(whole));
}

[[STARLING_VECTOR]] std::uint32_t compare_vector(Bytes ours, Bytes theirs, MutableBytes bitmap) {
  std::uint32_t differing = 0;
  std::size_t i = 0;
  for (; i + sizeof(VectorU8) <= ours.size(); i += sizeof(VectorU8)) {
    // Each byte keeps its own bit of the bitmap, and the low byte of each word collects eight.
    auto bits = VectorU64(load_vector<VectorU8>(&ours[i]) != load_vector<VectorU8>(&theirs[i]));
    bits &= 0x0102'0408'1020'4080;
    bits |= bits >> 32;
    bits |= bits >> 16;
    bits |= bits >> 8;
    std::uint32_t packed = 0;
#pragma GCC unroll 4
    for (std::size_t word = 0; word < vector_words; ++word)
      packed |= static_cast<std::uint32_t>(bits[word] & 0xff) << 8 * word;
    std::memcpy(&bitmap[i / 8], &packed, vector_words);
    differing += static_cast<std::uint32_t>(std::popcount(packed));
  }
  return differing + compare_scalar(ours.subspan(i), theirs.subspan(i), bitmap.subspan(i / 8));
}

constexpr DigestKernels vector_kernels{encode_vector, sum_groups_vector, add_coded_vector,
                                       compare_vector};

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
