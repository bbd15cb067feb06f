// Fuzzes the KV file parser with files whose checksum is valid. A file must either be rejected, or
// merge completely and round-trip.
#include "order/kv_file_format.h"
#include "tests/fuzz/fuzz.h"
#include "wire/base/bytes.h"
#include "wire/crc.h"

namespace starling::order {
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
  file->merge_into(map, file->written());
  map.forget_deleted(file->written());  // the copy would drop expired tombstones
  const auto again = MapFile::read(write_map_file(map, file->written()));
  CHECK(again.has_value());
  LwwMap copy({});
  again->merge_into(copy, file->written());
  CHECK(copy.parts() == map.parts());
}

}  // namespace
}  // namespace starling::order

FUZZ_TARGET(starling::order::check_map_file)
