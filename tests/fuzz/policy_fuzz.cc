// Fuzzes the policy parser. Each syntax error must name its line.
#include "node/member/policy/policy.h"
#include "tests/fuzz/fuzz.h"

namespace starling::member {
namespace {

void check_policy(Bytes input) {
  const auto policy = Policy::parse(as_text(input).substr(0, Policy::text_bytes_max));
  CHECK(policy || policy.error().starts_with("line "));
}

}  // namespace
}  // namespace starling::member

FUZZ_TARGET(policy, starling::member::check_policy)
