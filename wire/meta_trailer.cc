#include "wire/meta_trailer.h"

namespace starling {
namespace {

constexpr std::size_t trailer_bytes = 4;
// Neither msgpack nor UTF-8 uses the byte c1. The second byte states the form of the metadata.
constexpr std::uint16_t trailer_after_tags = 0xc154, trailer_after_role = 0xc152;
// Serf presents metadata that is no tag map as this one tag.
constexpr std::string_view role_map_head = "\xff\x81\xa4role";

}  // namespace

Bytes add_trailer(Bytes meta, std::uint8_t abilities, WireMetaBuffer& buffer) {
  if (abilities == 0 || meta.size() > meta_bytes_max) return meta;
  Writer out(buffer);
  const bool is_map = as_text(meta).starts_with('\xff');
  out.put(is_map ? meta : as_bytes(role_map_head));
  if (!is_map) msgpack::write_text(out, as_text(meta));
  out.u16(is_map ? trailer_after_tags : trailer_after_role);
  out.u8(extension_version);
  out.u8(abilities);
  return out.written();
}

std::uint8_t remove_trailer(Bytes& meta) {
  if (meta.size() <= trailer_bytes || meta.front() != std::byte{0xff}) return 0;
  Reader trailer(meta.last(trailer_bytes));
  const std::uint16_t form = trailer.u16();
  if (form != trailer_after_tags && form != trailer_after_role) return 0;
  const bool supported = trailer.u8() == extension_version;
  const std::uint8_t abilities = trailer.u8();
  Bytes own = meta.first(meta.size() - trailer_bytes);
  if (form == trailer_after_role) {
    if (!as_text(own).starts_with(role_map_head)) return 0;
    Reader role(own.subspan(role_map_head.size()));
    own = as_bytes(msgpack::read_text(role));
    if (!role.ok() || role.left() > 0) return 0;
  }
  if (abilities == 0 || own.size() > meta_bytes_max) return 0;
  if (supported || meta.size() > meta_bytes_max) meta = own;
  return supported ? abilities : 0;
}

}  // namespace starling
