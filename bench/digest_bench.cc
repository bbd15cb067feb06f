// Benchmarks the digest of a million members: full rebuilds and incremental updates.
#include "bench/counters.h"
#include "core/base/rng.h"
#include "core/digest/digest_sum.h"
#include "tests/support/arena_block.h"

namespace starling::bench {
namespace {

constexpr std::uint32_t members = 1'000'000;

const DigestKernels& kernels_of(std::int64_t vector) {
  return vector != 0 ? fastest_digest_kernels() : scalar_digest_kernels();
}

struct Table {
  test::ArenaBlock block;
  DigestTable digest;
  explicit Table(std::uint32_t coded_symbols,
                 const DigestKernels& kernels = fastest_digest_kernels())
      : block(DigestTable::footprint(coded_symbols) + cache_line_bytes),
        digest(block.arena(), DigestKey(), coded_symbols, kernels) {}
};

std::vector<DigestTerm> sample_terms(std::uint32_t count) {
  Rng rng(3);
  std::vector<DigestTerm> terms(count);
  for (DigestTerm& term : terms) term = {Symbol{rng.next()}, rng.next()};
  return terms;
}

// Few enough rows to stay in the CPU cache. The cost of fetching rows belongs to the member table.
constexpr std::uint32_t rows_max = 1024;

struct Rows {
  std::vector<std::array<char, 16>> names;
  std::vector<MemberRecord> records;
  Rows(std::size_t name_bytes, Bytes meta) : names(rows_max), records(rows_max) {
    Rng rng(4);
    for (std::uint32_t i = 0; i < rows_max; ++i) {
      rng.fill(std::as_writable_bytes(std::span(names[i])));
      const std::string_view name(names[i].data(), name_bytes);
      records[i] = {.name = name,
                    .hash = hash_name(name),
                    .incarnation = Incarnation{i},
                    .endpoint = {IpAddress::v4(10, 0, 0, 1), 7946},
                    .meta = meta};
    }
  }
};

void digest_rebuild(benchmark::State& state) {
  const std::array<std::byte, 64> meta{};
  const Rows rows(static_cast<std::size_t>(state.range(0)),
                  Bytes(meta).first(static_cast<std::size_t>(state.range(1))));
  Table table(static_cast<std::uint32_t>(state.range(2)), kernels_of(state.range(3)));
  const Meter meter(state, members);
  for (auto _ : state) {
    table.digest.clear();
    std::array<DigestTerm, 64> terms;
    for (std::size_t i = 0; i < members; i += terms.size()) {
      for (std::size_t j = 0; j < terms.size(); ++j) {
        terms[j] = digest_term_of(table.digest.key(), rows.records[(i + j) % rows_max]);
      }
      table.digest.add_all(terms);
    }
    benchmark::DoNotOptimize(table.digest.root());
  }
}

// Measures only hashing 32 bytes per row and updating the sums.
void digest_hash_32_bytes(benchmark::State& state) {
  const DigestKey key;
  Table table(0);
  std::vector<std::array<std::byte, 32>> rows(rows_max);
  Rng(5).fill(std::as_writable_bytes(std::span(rows)));
  const Meter meter(state, members);
  for (auto _ : state) {
    table.digest.clear();
    std::array<DigestTerm, 64> terms;
    for (std::size_t i = 0; i < members; i += terms.size()) {
      for (std::size_t j = 0; j < terms.size(); ++j) {
        const XXH128_hash_t hash = XXH3_128bits_withSecret(
            rows[(i + j) % rows_max].data(), 32, key.secret().data(), key.secret().size());
        terms[j] = {Symbol{hash.high64}, hash.low64};
      }
      table.digest.add_all(terms);
    }
    benchmark::DoNotOptimize(table.digest.root());
  }
}

void digest_replace(benchmark::State& state) {
  Table table(static_cast<std::uint32_t>(state.range(0)));
  const std::vector<DigestTerm> terms = sample_terms(members);
  table.digest.add_all(terms);
  const std::vector<DigestTerm> updates = sample_terms(members);
  std::size_t at = 0;
  DigestTerm before = terms[0];
  const Meter meter(state, 1);
  for (auto _ : state) {
    at = at + 1 < members ? at + 1 : 0;
    table.digest.replace(before, updates[at]);
    before = updates[at];
  }
}

void digest_term(benchmark::State& state) {
  const Rows rows(16, {});
  const DigestKey key;
  std::size_t at = 0;
  const Meter meter(state, 1);
  for (auto _ : state) {
    at = (at + 1) % rows_max;
    benchmark::DoNotOptimize(digest_term_of(key, rows.records[at]));
  }
}

void digest_fold_512(benchmark::State& state) {
  Table table(0);
  const std::array<const DigestTable*, 1> tables{&table.digest};
  const DigestSum sum(tables, &table.digest);
  std::array<std::uint8_t, 512> sums;
  const Meter meter(state, 1);
  for (auto _ : state) {
    sum.fold(9, 0, 0, sums);
    benchmark::DoNotOptimize(sums);
  }
}

void kernel_encode(benchmark::State& state) {
  Table table(32'768, kernels_of(state.range(0)));
  const std::vector<DigestTerm> terms = sample_terms(65'536);
  for (auto _ : state) {
    table.digest.clear();
    for (std::size_t i = 0; i < terms.size(); i += 64)
      table.digest.add_to_coded_symbols(std::span(terms).subspan(i, 64));
  }
}

void kernel_sum_groups(benchmark::State& state) {
  const DigestKernels& kernels = kernels_of(state.range(0));
  const auto group = static_cast<std::size_t>(state.range(1));
  const Table table(0);
  std::array<std::uint64_t, 256> out{};
  for (auto _ : state)
    kernels.sum_groups(table.digest.sums().first(out.size() * group), group, out);
}

void kernel_add_coded(benchmark::State& state) {
  const DigestKernels& kernels = kernels_of(state.range(0));
  alignas(cache_line_bytes) std::array<CodedSymbol, 1024> coded{}, out{};
  for (auto _ : state) kernels.add_coded(coded, out);
}

void kernel_compare(benchmark::State& state) {
  const DigestKernels& kernels = kernels_of(state.range(0));
  std::array<std::byte, 1024> ours{}, theirs{};
  Rng(6).fill(theirs);
  for (std::byte& sum : theirs) sum &= std::byte{1};
  for (auto _ : state) {
    std::array<std::byte, 1024 / 8> bitmap{};
    benchmark::DoNotOptimize(kernels.compare(ours, theirs, bitmap));
  }
}

BENCHMARK(kernel_encode)->ArgName("vector")->Arg(0)->Arg(1);
BENCHMARK(kernel_sum_groups)->ArgNames({"vector", "group"})->ArgsProduct({{0, 1}, {1, 8}});
BENCHMARK(kernel_add_coded)->ArgName("vector")->Arg(0)->Arg(1);
BENCHMARK(kernel_compare)->ArgName("vector")->Arg(0)->Arg(1);
BENCHMARK(digest_rebuild)
    ->ArgNames({"name", "meta", "symbols", "vector"})
    ->Args({4, 0, 0, 1})
    ->Args({16, 0, 0, 1})
    ->Args({16, 32, 0, 1})
    ->ArgsProduct({{16}, {0}, {4096, 65'536}, {0, 1}})
    ->Unit(benchmark::kMillisecond);
BENCHMARK(digest_hash_32_bytes)->Unit(benchmark::kMillisecond);
BENCHMARK(digest_term);
BENCHMARK(digest_replace)->ArgName("symbols")->Arg(0)->Arg(4096)->Arg(65'536);
BENCHMARK(digest_fold_512);

}  // namespace
}  // namespace starling::bench
