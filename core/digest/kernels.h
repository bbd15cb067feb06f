// DigestKernels: the bulk arithmetic of digests, in a scalar and a vector implementation.
//
// Both return identical results, so peers may use different ones. The kernels have no state and run
// on any thread. They use plain loads: no other thread may write their arguments during a call.
#pragma once

#include <span>

#include "wire/sync.h"

namespace starling {

struct DigestKernels {
  // Splits `sums` into 16 equal runs, and adds each run to its element of `out`, modulo 2^64. The
  // size of `sums` is a power of 16, at least 16.
  void (*sum_parts)(std::span<const std::uint64_t> sums, RangeSums& out);
  // Returns a mask in which bit i is set if ours[i] != theirs[i].
  std::uint16_t (*compare)(const RangeSums& ours, const RangeSums& theirs);
};

const DigestKernels& scalar_digest_kernels();
// Returns the AVX2 or NEON kernels if this CPU supports them, and otherwise the scalar ones. Keep
// the result: querying the CPU takes microseconds in a virtual machine.
const DigestKernels& fastest_digest_kernels();

}  // namespace starling
