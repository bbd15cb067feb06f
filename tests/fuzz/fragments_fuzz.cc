// Fuzzes the reassembly of messages. The input is a list of sized fragments.
#include "core/transport/reassembly.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/arena_block.h"

namespace starling {
namespace {

void check_fragments(Bytes input) {
  constexpr std::size_t bytes_max = 256;
  test::ArenaBlock block(Reassembly::footprint(bytes_max));
  Reassembly reassembly(block.arena(), bytes_max);
  for (Reader in(input); in.ok() && in.left() > 0;) {
    if (const auto fragment = read_message<Fragment>(read_sized(in, input.size())))
      CHECK(reassembly.add({}, *fragment).size() <= bytes_max);
  }
  const Bytes message = input.first(std::min(input.size(), bytes_max));
  if (message.size() < 16) return;
  reassembly.add({{}, 1}, fragment_of(message, 1, 2));
  CHECK(equal(reassembly.add({{}, 1}, fragment_of(message, 0, 2)), message));
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(fragments, starling::check_fragments)
