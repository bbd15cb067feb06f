// Fuzzes `starling inspect` from a peer's response to the JSON output, which must be valid.
#include "agent/api/http/member_json.h"
#include "agent/inspect/output.h"
#include "agent/inspect/response.h"
#include "tests/fuzz/fuzz.h"

namespace starling::agent::inspect {
namespace {

void check_response(Bytes input) {
  const EnvelopePolicy policy;
  static Cipher cipher{Keyring()};
  ResponseReader reader(policy, cipher, std::nullopt);
  if (!reader.feed(input.first(input.size() / 2))) reader.feed(input.subspan(input.size() / 2));
  if (!reader.error().empty()) return;
  Report report;
  report.set_views({reader.take_view()});
  CHECK(Json::accept(report_json(report)));
  CHECK(ChangeTracker().update(report).size() >= report.members.size());
}

}  // namespace
}  // namespace starling::agent::inspect

FUZZ_TARGET(inspect_response, starling::agent::inspect::check_response)
