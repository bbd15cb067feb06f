// Fuzzes the decoders of path requests and path reports. A decoded message must survive
// re-encoding, which must not make it longer.
#include "node/member/direct/path_responder.h"
#include "tests/fuzz/fuzz.h"

namespace starling::member {
namespace {

void check_path_messages(Bytes input) {
  if (const auto report = decode_path_report(input)) {
    const std::string encoded = encode_path_report(*report);
    const auto again = decode_path_report(as_bytes(encoded));
    CHECK(encoded.size() <= input.size() && again);
    CHECK(again->id == report->id && again->report == report->report);
  }
  if (const auto request = decode_path_request(input)) {
    const std::string encoded = encode_path_request(*request);
    const auto again = decode_path_request(as_bytes(encoded));
    CHECK(encoded.size() <= input.size() && again);
    CHECK(again->id == request->id && again->member == request->member);
  }
}

}  // namespace
}  // namespace starling::member

FUZZ_TARGET(path_query, starling::member::check_path_messages)
