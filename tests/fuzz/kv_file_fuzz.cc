// Fuzzes the KV file parser with files whose checksum is valid. A file must either be rejected, or
// merge completely and round-trip.
#include "node/kv/kv_file_format.h"
#include "tests/fuzz/fuzz.h"
#include "wire/base/bytes.h"
#include "wire/crc.h"

namespace starling::kv {
namespace {

void check_map_file(Bytes input) {
  std::array<std::byte, 4> crc;
  Writer(crc).u32(crc32_ieee(input));
  const auto file = MapFile::read(std::string(as_text(input)) + std::string(as_text(crc)));
  if (!file) {
    CHECK(!file.error().empty());
    return;
  }
  LwwMap map({});
  file->entries().for_each([&map](const MapEntry& entry) { map.merge(entry); });
  const auto again = MapFile::read(write_map_file(map, file->header()));
  CHECK(again.has_value());
  LwwMap copy({});
  again->entries().for_each([&copy](const MapEntry& entry) { copy.merge(entry); });
  CHECK(copy.parts() == map.parts());
}

}  // namespace
}  // namespace starling::kv

FUZZ_TARGET(kv_file, starling::kv::check_map_file)
