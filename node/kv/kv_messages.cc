#include "node/kv/kv_messages.h"

#include "wire/base/check.h"

namespace starling::kv {

namespace {

constexpr std::uint16_t deleted_length = UINT16_MAX;
constexpr std::uint16_t lifetime_bit = 1U << 14;
static_assert(KvMessage::page_header_bytes + 1 + 1 + 8 + 2 + map_entry_bytes_max <=
              direct_message_bytes_max);

std::string_view take_short_text(Reader& in, const char* field) {
  in.set_field(field);
  return as_text(in.take(in.u8()));
}
void put_short_text(std::string_view text, Writer& out) {
  CHECK(text.size() <= UINT8_MAX);
  out.u8(static_cast<std::uint8_t>(text.size()));
  out.put(as_bytes(text));
}

}  // namespace

MapEntry take_map_entry(Reader& in) {
  const std::size_t start = in.offset();
  MapEntry entry;
  entry.key = take_short_text(in, "key");
  entry.writer = take_short_text(in, "writer");
  in.set_field("mark");
  entry.timestamp = Timestamp{in.u64()};
  in.set_field("value");
  std::uint16_t length = in.u16();
  const bool has_lifetime = length != deleted_length && length >= lifetime_bit;
  if (has_lifetime) length ^= lifetime_bit;
  entry.deleted = length == deleted_length;
  if (!entry.deleted) entry.value = as_text(in.take(length));
  if (has_lifetime) {
    in.set_field("lifetime");
    using Microseconds = std::chrono::duration<std::uint64_t, std::micro>;
    const Microseconds lifetime(in.u64());
    if (lifetime.count() == 0 ||
        lifetime > std::chrono::duration_cast<Microseconds>(lifetime_max)) {
      in.fail_at(WireFault::out_of_range, start);
    }
    entry.lifetime = lifetime;
  }
  if (!in.ok()) return {};
  in.set_field("entry");
  const std::size_t bytes = entry.key.size() + entry.value.size() + entry.writer.size() +
                            (has_lifetime ? sizeof(std::uint64_t) : 0);
  if (entry.key.size() > map_key_bytes_max || entry.value.size() > map_value_bytes_max ||
      bytes > map_entry_bytes_max) {
    in.fail_at(WireFault::too_large, start);
  }
  if (entry.key.empty() || entry.timestamp > key_versions_max)
    in.fail_at(WireFault::out_of_range, start);
  return entry;
}

Decoded<MapEntries> MapEntries::read(Bytes entries) {
  Reader in(entries, "kv entries");
  while (in.ok() && in.left() > 0) take_map_entry(in);
  if (!in.ok()) return std::unexpected(in.error());
  return MapEntries{entries};
}

void put_map_entry(const MapEntry& entry, Writer& out) {
  put_short_text(entry.key, out);
  put_short_text(entry.writer, out);
  out.u64(to_number(entry.timestamp));
  const auto lifetime = std::chrono::ceil<std::chrono::microseconds>(entry.lifetime).count();
  const std::size_t length = entry.deleted ? deleted_length : entry.value.size();
  out.u16(static_cast<std::uint16_t>(lifetime > 0 ? length ^ lifetime_bit : length));
  out.put(as_bytes(entry.value));
  if (lifetime > 0) out.u64(static_cast<std::uint64_t>(lifetime));
}

}  // namespace starling::kv
