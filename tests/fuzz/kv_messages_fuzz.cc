// Fuzzes the KV message decoder. A decoded message must re-encode to the same bytes, except for
// reserved flags.
#include <vector>

#include "node/kv/kv_messages.h"
#include "tests/fuzz/fuzz.h"

namespace starling::kv {
namespace {

class Encoder {
 public:
  explicit Encoder(Writer& out) : out_(out) {}

  void operator()(const MapSums& sums) { put_map_sums(sums, out_); }
  void operator()(const KeyVersions& message) {
    begin_kv_message(DirectMessageKind::key_versions, message.full, out_);
    message.for_each([this](const MapRange& range) {
      std::vector<KeyVersion> all;
      for (std::size_t i = 0; i < range.size(); ++i) all.push_back(range[i]);
      put_map_range(range.keys, all, out_);
    });
  }
  void operator()(const KeyRequestMessage& request) {
    begin_kv_message(DirectMessageKind::key_request, false, out_);
    for (std::size_t i = 0; i < request.size(); ++i) put_key_request(request[i], out_);
  }
  void operator()(const MapEntries& entries) {
    begin_kv_message(DirectMessageKind::kv_entries, false, out_);
    entries.for_each([this](const MapEntry& entry) {
      CHECK(!entry.key.empty() && entry.key.size() <= map_key_bytes_max);
      CHECK(entry.value.size() <= map_value_bytes_max && entry.timestamp <= key_versions_max);
      put_map_entry(entry, out_);
    });
  }

 private:
  Writer& out_;
};

void check_kv_message(Bytes input) {
  const auto message = decode_kv_message(input);
  if (!message) return;
  std::vector<std::byte> buffer(input.size());
  Writer out(buffer);
  std::visit(Encoder(out), *message);
  CHECK(out.ok() && out.size() == input.size());
  CHECK(equal(out.written().subspan(2), input.subspan(2)));
}

}  // namespace
}  // namespace starling::kv

FUZZ_TARGET(kv_messages, starling::kv::check_kv_message)
