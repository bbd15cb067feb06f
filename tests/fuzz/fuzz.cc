#include "tests/fuzz/fuzz.h"

#include <cstdlib>
#include <iostream>
#include <map>

namespace {

std::map<std::string_view, void (*)(starling::Bytes)>& fuzz_targets() {
  static std::map<std::string_view, void (*)(starling::Bytes)> targets;
  return targets;
}

void (*selected_target)(starling::Bytes) = nullptr;

}  // namespace

bool starling::fuzz::register_target(std::string_view name, void (*function)(Bytes)) {
  CHECK(!fuzz_targets().contains(name));
  fuzz_targets()[name] = function;
  return true;
}

// libFuzzer ignores an argument that begins with two dashes, and passes it to its subprocesses.
int LLVMFuzzerInitialize(int* argc, char*** argv) {
  for (const auto& [name, function] : fuzz_targets()) {
    if (*argc > 1 && (*argv)[1] == "--target=" + std::string(name)) selected_target = function;
  }
  if (selected_target != nullptr) return 0;
  std::cerr << "fuzz: the first argument must be --target=NAME, with one of these names:\n";
  for (const auto& target : fuzz_targets()) std::cerr << "  " << target.first << "\n";
  std::exit(2);
}

int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  selected_target(starling::Bytes(reinterpret_cast<const std::byte*>(data), size));
  return 0;
}
