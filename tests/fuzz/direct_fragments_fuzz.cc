// Fuzzes the reassembly of direct messages. The input is a series of contents, each after its
// length.
#include "node/member/direct/reassembly.h"
#include "tests/fuzz/fuzz.h"
#include "wire/direct_message.h"

namespace starling::member {
namespace {

void check_fragments(Bytes input) {
  DirectReassembly reassembly;
  for (Reader in(input); in.ok() && in.left() > 0;) {
    const Bytes content = in.take(in.u16());
    if (!DirectReassembly::is_fragment(content)) continue;
    const auto whole = reassembly.add({.at = {}, .content = content});
    CHECK(!whole || (!whole->empty() && whole->size() <= direct_message_bytes_max));
  }
}

}  // namespace
}  // namespace starling::member

FUZZ_TARGET(direct_fragments, starling::member::check_fragments)
