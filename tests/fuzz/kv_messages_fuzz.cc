// Fuzzes the KV message and entry decoders. Decoded input must re-encode to the same bytes.
#include <vector>

#include "node/kv/kv_messages.h"
#include "tests/fuzz/fuzz.h"

namespace starling::kv {
namespace {

void check_kv_message(Bytes input) {
  std::vector<std::byte> buffer(input.size());
  if (const auto message = read_message<KvMessage>(input)) {
    Writer out(buffer);
    write_fields(*message, out);
    CHECK(out.ok() && equal(out.written(), input));
  }
  if (const auto entries = MapEntries::read(input)) {
    Writer out(buffer);
    entries->for_each([&](const MapEntry& entry) {
      CHECK(!entry.key.empty() && entry.key.size() <= map_key_bytes_max);
      CHECK(entry.value.size() <= map_value_bytes_max && entry.timestamp <= key_versions_max);
      put_map_entry(entry, out);
    });
    CHECK(out.ok() && equal(out.written(), input));
  }
}

}  // namespace
}  // namespace starling::kv

FUZZ_TARGET(kv_messages, starling::kv::check_kv_message)
