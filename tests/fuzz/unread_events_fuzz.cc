// Fuzzes a managed node's file of unread events. The input gets a valid hash, so that mutations can
// pass.
#include "core/base/hash.h"
#include "lib/c/unread_events.h"
#include "tests/fuzz/fuzz.h"
#include "wire/fields.h"

namespace starling {
namespace {

void check_unread_events(Bytes input) {
  std::string content(as_text(input));
  append_fields(hash_bytes(input, 0), content);
  capi::PendingEvents pending(0);
  if (!capi::restore_unread(content, pending)) {
    CHECK(pending.empty());
    return;
  }
  const std::uint64_t events = pending.progress().accepted;
  const std::string saved = capi::save_unread(pending);
  CHECK(capi::restore_unread(saved, pending));
  CHECK(capi::save_unread(pending).size() <= saved.size());
  CHECK(pending.progress().passed == 2 * events && pending.bytes() == 0);
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(unread_events, starling::check_unread_events)
