// Fuzzes the stamp decoder. A decoded stamp must re-encode to the same bytes.
#include <vector>

#include "tests/fuzz/fuzz.h"
#include "wire/stamp.h"

namespace starling {
namespace {

void check_stamp(Bytes input) {
  const auto stamp = decode_stamp(input);
  if (!stamp) return;
  CHECK(stamp->topic.size() <= topic_bytes_max && stamp->token.size() <= token_bytes_max);
  CHECK(stamp->before < stamp->hlc || stamp->before == Hlc{});
  for (const Dependency& dependency : stamp->dependencies()) CHECK(dependency.hlc <= stamp->hlc);
  std::vector<std::byte> buffer(input.size() + 1);
  Writer out(buffer);
  encode_stamp(*stamp, out);
  CHECK(out.ok() && equal(out.written(), input));
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(starling::check_stamp)
