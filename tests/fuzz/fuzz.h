// Helpers for fuzz targets. A target is one function plus FUZZ_TARGET:
//
//   void check_thing(Bytes input) { ... CHECK(property); }
//   FUZZ_TARGET(thing, starling::check_thing)
//
// A violated property fails a CHECK, which aborts the program. A target takes its control bytes
// (chunk sizes, options) from the front of the input, so one file fully determines a run.
#pragma once

#include "wire/base/check.h"
#include "wire/base/types.h"

namespace starling::fuzz {

// Removes and returns the first byte of `input`. Returns 0 if `input` is empty.
inline std::uint8_t take_byte(Bytes& input) {
  if (input.empty()) return 0;
  const std::uint8_t byte = std::to_integer<std::uint8_t>(input[0]);
  input = input.subspan(1);
  return byte;
}

// Generates chunk sizes from a seed byte. Most are small, to exercise chunk boundaries.
class ChunkSizes {
 public:
  explicit ChunkSizes(std::uint8_t seed) : state_(seed * 2654435761U + 1) {}
  std::size_t next() {
    state_ = state_ * 1664525U + 1013904223U;
    const std::uint32_t sample = state_ >> 16;
    return sample % 4 == 0 ? sample / 4 % 300 + 1 : sample / 4 % 8 + 1;
  }

 private:
  std::uint32_t state_;
};

// Makes `function` selectable as `fuzz --target=NAME`. Returns true.
bool register_target(std::string_view name, void (*function)(Bytes));

}  // namespace starling::fuzz

// libFuzzer's entry points. The first selects the target that argv[1] names, or exits with
// status 2.
extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv);
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

#define FUZZ_TARGET(name, function) \
  static const bool name##_registered = starling::fuzz::register_target(#name, function);
