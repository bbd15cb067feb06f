// Fuzzes the extension message decoder. A decoded message must re-encode to the same bytes, and
// find_event_part() must return a view inside its input.
#include "tests/fuzz/round_trip.h"
#include "wire/extension.h"

namespace starling {
namespace {

void check_extension(Bytes input) {
  const Bytes part = find_event_part(input, EventPart::gossip);
  CHECK(part.empty() ||
        (part.data() >= input.data() && part.data() + part.size() <= input.data() + input.size()));
  check_round_trips<ExtensionMessage, DigestSummary>(input);
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(extension, starling::check_extension)
