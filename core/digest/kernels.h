// DigestKernels: the bulk arithmetic of digests, in a scalar and a vector implementation.
//
// Both return identical results, so peers may use different ones. The kernels have no state and run
// on any thread. They use plain loads: no other thread may write their arguments during a call.
#pragma once

#include <cstdint>
#include <span>

#include "core/digest/rateless.h"

namespace starling {

struct DigestKernels {
  // Adds the source symbols of `terms` to `coded`, which starts at index 0 and has 1 to 65536
  // elements. Stores each word atomically with release, so other threads may read `coded`.
  void (*encode)(const DigestKey& key, std::span<const DigestTerm> terms,
                 std::span<CodedSymbol> coded);
  // Adds the i-th run of `group` elements of `sums` to out[i], modulo 2^64. `group` is a power of
  // two, and `sums` has group * out.size() elements.
  void (*sum_groups)(std::span<const std::uint64_t> sums, std::size_t group,
                     std::span<std::uint64_t> out);
  // Adds coded[i] to out[i]. The spans have equal sizes.
  void (*add_coded)(std::span<const CodedSymbol> coded, std::span<CodedSymbol> out);
  // Sets bit i of the zeroed `bitmap`, most significant bit first, if ours[i] != theirs[i]. Returns
  // the number of bits set. The inputs have equal sizes.
  std::uint32_t (*compare)(Bytes ours, Bytes theirs, MutableBytes bitmap);
};

const DigestKernels& scalar_digest_kernels();
// Returns the AVX2 or NEON kernels if this CPU supports them, and otherwise the scalar ones. Keep
// the result: querying the CPU takes microseconds in a virtual machine.
const DigestKernels& fastest_digest_kernels();

}  // namespace starling
