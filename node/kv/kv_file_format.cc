#include "node/kv/kv_file_format.h"

#include "node/kv/kv_messages.h"
#include "wire/base/check.h"
#include "wire/crc.h"

namespace starling::kv {

namespace {

constexpr std::string_view map_file_magic = "STARMAP4", old_map_file_magic = "STARMAP2";
constexpr std::size_t map_file_crc_bytes = sizeof(std::uint32_t);

std::unexpected<std::string> damaged(std::size_t at, std::string_view why) {
  return std::unexpected("damaged at byte " + std::to_string(at) + ": " + std::string(why));
}

}  // namespace

std::string write_map_file(const LwwMap& map, const MapFile::Header& header) {
  std::string content;
  const auto append = [&content](auto write) {
    std::array<std::byte, direct_message_bytes_max> buffer;  // an entry fits in a message
    Writer out(buffer);
    write(out);
    CHECK(out.ok());
    content += as_text(out.written());
  };
  append([&header](Writer& out) {
    out.put(as_bytes(map_file_magic));
    out.u64(to_number(header.written));
    out.u64(static_cast<std::uint64_t>(header.history));
    out.u64(to_number(header.confirmed));
    out.u16(static_cast<std::uint16_t>(header.equal_at.size()));
  });
  for (const auto& peer : header.equal_at) {
    append([&peer](Writer& out) {
      out.u32(peer.first);
      out.u64(to_number(peer.second));
    });
  }
  map.for_each([&](const MapEntry& entry) {
    append([&entry](Writer& out) { put_map_entry(entry, out); });
    const LwwMap::Past& past = map.past(entry.key);
    if (past.versions.front() == Timestamp{}) return;
    std::array<std::byte, sizeof past> buffer;
    Writer value(buffer);
    value.u64(to_number(past.lowered_from));
    for (const Timestamp version : past.versions) {
      if (version != Timestamp{}) value.u64(to_number(version));
    }

    append([&](Writer& out) {
      put_map_entry({entry.key, as_text(value.written()), "-", entry.timestamp}, out);
    });
  });
  append([crc = crc32_ieee(as_bytes(content))](Writer& out) { out.u32(crc); });
  return content;
}

std::expected<MapFile, std::string> MapFile::read(std::string_view content) {
  const Bytes all = as_bytes(content);
  if (!content.starts_with(map_file_magic) && !content.starts_with(old_map_file_magic))
    return damaged(0, "not a KV file");
  const std::size_t start = map_file_magic.size() + 3 * sizeof(std::uint64_t);
  if (all.size() < start + map_file_crc_bytes) return damaged(all.size(), "unexpected end of file");
  const std::size_t end = all.size() - map_file_crc_bytes;
  // Check the entries first, because they locate the damage.
  Reader in(all.first(end), "map file");
  in.skip(map_file_magic.size());
  const Header header{.written = Timestamp{in.u64()},
                      .history = HistoryId{in.u64()},
                      .confirmed = Timestamp{in.u64()}};
  MapFile file(header);
  for (int peers = content.starts_with(map_file_magic) ? in.u16() : 0; peers > 0 && in.ok();
       --peers) {
    const std::uint32_t peer = in.u32();
    file.header_.equal_at[peer] = Timestamp{in.u64()};
  }
  for (std::string_view previous; in.ok() && in.left() > 0;) {
    const std::size_t from = in.offset();
    const MapEntry entry = take_map_entry(in);
    if (std::exchange(previous, entry.key) == entry.key) {
      LwwMap::Past& past = file.pasts_[std::string(entry.key)];
      Reader value(as_bytes(entry.value));
      past.lowered_from = Timestamp{value.u64()};
      while (value.ok() && value.left() > 0) past.add(Timestamp{value.u64()});
    } else {
      file.entries_ += content.substr(from, in.offset() - from);
    }
  }
  if (!in.ok()) {
    const WireError& error = in.error();
    return damaged(error.offset,
                   std::string(error.field) + ": " + std::string(to_text(error.fault)));
  }
  if (Reader(all.subspan(end)).u32() != crc32_ieee(all.first(end))) {
    return damaged(end, "the checksum does not match");
  }
  return file;
}

}  // namespace starling::kv
