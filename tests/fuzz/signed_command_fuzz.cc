// Fuzzes the verifier. It must admit only the signed command of the corpus, and only once.
#include "node/member/policy/signed_entry.h"
#include "tests/fuzz/fuzz.h"

namespace starling::member {
namespace {

void check_signed_command(Bytes input) {
  Verifier verifier(
      *Policy::parse(
          "domain prod\nkey ci rwaj4ykXFOTzVsGcmxXNGVHsbmZiqne+B1R/KJODNB0=\nallow ci event *"),
      {});
  // The policy grants no KV key, whether the input is a request or a writer.
  std::string writer;
  kv::MapEntry entry =
      signed_entry({.key = "k", .value = as_text(input), .writer = {}}, 1500, writer)
          .value_or(kv::MapEntry{.key = "k", .value = {}, .writer = as_text(input)});
  CHECK(verify_entry(verifier, 1500, entry).has_value());
  CHECK(writer_text(entry.writer).size() <= entry.writer.size());
  const CommandParts command{CommandKind::event, "deploy", "", as_text(input)};
  const Verifier::Result result = verifier.admit(1500, command);
  if (!result) return;
  CHECK(result->payload == "v2" && result->validity.id == 7);
  CHECK(!verifier.admit(1500, command));
}

}  // namespace
}  // namespace starling::member

FUZZ_TARGET(signed_command, starling::member::check_signed_command)
