// Fuzzes the verifier. It must admit only the signed command of the corpus, and only once.
#include "member/policy/verifier.h"
#include "tests/fuzz/fuzz.h"

namespace starling::member {
namespace {

void check_signed_command(Bytes input) {
  Verifier verifier(
      *Policy::parse(
          "domain prod\nkey ci rwaj4ykXFOTzVsGcmxXNGVHsbmZiqne+B1R/KJODNB0=\nallow ci event *"),
      {});
  const CommandParts command{CommandKind::event, "deploy", "", as_text(input)};
  const Verifier::Result result = verifier.admit(1500, command);
  if (!result) return;
  CHECK(result->payload == "v2" && result->validity.id == 7);
  CHECK(!verifier.admit(1500, command));
}

}  // namespace
}  // namespace starling::member

FUZZ_TARGET(starling::member::check_signed_command)
