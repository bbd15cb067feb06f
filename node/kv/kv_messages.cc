#include "node/kv/kv_messages.h"

#include "wire/base/check.h"

namespace starling::kv {

namespace {

constexpr std::uint8_t map_flag = 1;
constexpr std::uint8_t ready_flag = 2, departs_flag = 4;
constexpr std::size_t map_head_bytes = 2;
constexpr std::size_t key_version_bytes = 20;
constexpr std::size_t map_range_bytes = 17;  // without its key versions
constexpr std::size_t map_number_bytes = 8;
constexpr std::uint16_t deleted_length = UINT16_MAX;
constexpr std::uint16_t lifetime_bit = 1U << 14;
static_assert(map_head_bytes + 1 + 1 + 8 + 2 + map_entry_bytes_max <= direct_message_bytes_max);

std::string_view take_short_text(Reader& in, const char* field) {
  in.set_field(field);
  return as_text(in.take(in.u8()));
}
void put_short_text(std::string_view text, Writer& out) {
  CHECK(text.size() <= UINT8_MAX);
  out.u8(static_cast<std::uint8_t>(text.size()));
  out.put(as_bytes(text));
}

KeyVersion take_key_version(Reader& in) {
  const KeyNumber number{in.u64()};
  const Timestamp timestamp{in.u64()};
  return {number, timestamp, in.u32()};
}

MapSums take_map_sums(std::uint8_t flags, Reader& in) {
  MapSums sums{.is_request = (flags & map_flag) != 0,
               .is_ready = (flags & ready_flag) != 0,
               .departs = (flags & departs_flag) != 0,
               .total = in.u64(),
               .history = HistoryId{in.u64()},
               .parts = {}};
  if (in.left() > 0) {
    in.set_field("parts");
    for (std::uint64_t& part : sums.parts.emplace()) part = in.u64();
    if (in.ok() && in.left() > 0) in.fail(WireFault::malformed);
  }
  return sums;
}

void check_ranges(Reader& in) {
  std::optional<KeyNumber> last;
  while (in.ok() && in.left() > 0) {
    const std::size_t start = in.offset();
    const KeyRange keys = take_map_range(in).keys;
    if (in.ok() && last && keys.from <= *last) in.fail_at(WireFault::malformed, start);
    last = keys.to;
  }
}

}  // namespace

std::size_t MapRange::size() const {
  return versions.size() / key_version_bytes;
}
KeyVersion MapRange::operator[](std::size_t index) const {
  Reader in(versions.subspan(index * key_version_bytes));
  return take_key_version(in);
}
std::size_t KeyRequestMessage::size() const {
  return numbers.size() / map_number_bytes;
}
KeyNumber KeyRequestMessage::operator[](std::size_t index) const {
  return KeyNumber{Reader(numbers.subspan(index * map_number_bytes)).u64()};
}

MapRange take_map_range(Reader& in) {
  in.set_field("range");
  const std::size_t start = in.offset();
  const KeyNumber from{in.u64()};
  const KeyNumber to{in.u64()};
  const std::size_t count = in.u8();
  const MapRange range{.keys = {from, to}, .versions = in.take(count * key_version_bytes)};
  if (!in.ok()) return {};
  KeyNumber last = from;
  bool in_order = from <= to;
  for (std::size_t i = 0; i < range.size(); ++i) {
    const KeyNumber number = range[i].number;
    in_order = in_order && last <= number && number <= to;
    last = number;
  }
  if (!in_order) in.fail_at(WireFault::malformed, start);
  return range;
}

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

Decoded<KvMessage> decode_kv_message(Bytes message) {
  Reader in(message, "kv message");
  in.set_field("kind");
  const DirectMessageKind kind{in.u8()};
  const std::uint8_t flags = in.u8();
  const Bytes rest = in.rest();
  KvMessage decoded;
  switch (kind) {
    case DirectMessageKind::kv_checksums:
      decoded = take_map_sums(flags, in);
      break;
    case DirectMessageKind::key_versions:
      check_ranges(in);
      decoded = KeyVersions{.full = (flags & map_flag) != 0, .ranges = rest};
      break;
    case DirectMessageKind::key_request:
      in.set_field("numbers");
      if (in.left() % map_number_bytes != 0) in.fail(WireFault::truncated);
      decoded = KeyRequestMessage{.numbers = rest};
      break;
    case DirectMessageKind::kv_entries:
      while (in.ok() && in.left() > 0) take_map_entry(in);
      decoded = MapEntries{.entries = rest};
      break;
    default:
      in.fail_at(WireFault::unsupported, 0);
  }
  if (!in.ok()) return std::unexpected(in.error());
  return decoded;
}

void put_map_sums(const MapSums& sums, Writer& out) {
  out.u8(static_cast<std::uint8_t>(DirectMessageKind::kv_checksums));
  out.u8((sums.is_request ? map_flag : 0) | (sums.is_ready ? ready_flag : 0) |
         (sums.departs ? departs_flag : 0));
  out.u64(sums.total);
  out.u64(static_cast<std::uint64_t>(sums.history));
  if (!sums.parts) return;
  for (const std::uint64_t part : *sums.parts) out.u64(part);
}

void begin_kv_message(DirectMessageKind kind, bool flag, Writer& out) {
  out.u8(static_cast<std::uint8_t>(kind));
  out.u8(flag ? map_flag : 0);
}

void put_map_range(KeyRange keys, std::span<const KeyVersion> versions, Writer& out) {
  CHECK(versions.size() <= UINT8_MAX);
  out.u64(to_number(keys.from));
  out.u64(to_number(keys.to));
  out.u8(static_cast<std::uint8_t>(versions.size()));
  for (const KeyVersion& version : versions) {
    out.u64(to_number(version.number));
    out.u64(to_number(version.timestamp));
    out.u32(version.print);
  }
}

void put_key_request(KeyNumber number, Writer& out) {
  out.u64(to_number(number));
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

std::optional<std::size_t> key_versions_in(std::size_t space) {
  if (space < map_range_bytes) return std::nullopt;
  return std::min((space - map_range_bytes) / key_version_bytes, std::size_t{UINT8_MAX});
}

}  // namespace starling::kv
