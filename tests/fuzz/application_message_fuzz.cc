// Fuzzes the ApplicationMessage decoder. A decoded message must re-encode to the same bytes.
#include <vector>

#include "tests/fuzz/fuzz.h"
#include "wire/application_message.h"

namespace starling {
namespace {

void check_application_message(Bytes input) {
  const auto message = decode_application_message(input);
  if (!message) return;
  std::vector<std::byte> buffer(1 + input.size());
  Writer out(buffer);
  encode(*message, out);
  CHECK(out.ok() && equal(out.written().subspan(1), input));
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(application_message, starling::check_application_message)
