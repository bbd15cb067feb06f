// Benchmarks the digest kernels, with the sizes that a pull uses.
#include "bench/counters.h"
#include "core/base/bucket.h"
#include "core/base/rng.h"
#include "core/digest/kernels.h"

namespace starling::bench {
namespace {

const DigestKernels& kernels_of(std::int64_t vector) {
  return vector != 0 ? fastest_digest_kernels() : scalar_digest_kernels();
}

void kernel_sum_parts(benchmark::State& state) {
  const DigestKernels& kernels = kernels_of(state.range(0));
  alignas(64) std::array<std::uint64_t, bucket_count> sums;
  Rng(6).fill(std::as_writable_bytes(std::span(sums)));
  RangeSums out{};
  for (auto _ : state) kernels.sum_parts(sums, out);
}

void kernel_compare(benchmark::State& state) {
  const DigestKernels& kernels = kernels_of(state.range(0));
  const RangeSums ours{1, 2, 3}, theirs{1, 0, 3};
  for (auto _ : state) benchmark::DoNotOptimize(kernels.compare(ours, theirs));
}

BENCHMARK(kernel_sum_parts)->ArgName("vector")->Arg(0)->Arg(1);
BENCHMARK(kernel_compare)->ArgName("vector")->Arg(0)->Arg(1);

}  // namespace
}  // namespace starling::bench
