#include "node/fleet/messages.h"

#include <algorithm>
#include <array>
#include <utility>

#include "wire/direct_message.h"
#include "wire/msgpack.h"

namespace starling::fleet {

namespace {

constexpr std::size_t row_name_bytes_max = 1024;
constexpr std::array version_fields = {&Versions::protocol_min,     &Versions::protocol_max,
                                       &Versions::protocol_current, &Versions::delegate_min,
                                       &Versions::delegate_max,     &Versions::delegate_current,
                                       &Versions::abilities};

// Returns the output of write(Writer&), which has at most 64 bytes.
std::string encode_short(const auto& write) {
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  write(out);
  return std::string(as_text(out.written()));
}

Endpoint read_endpoint(Reader& in) {
  const Bytes address = read_sized(in, 16);
  return {IpAddress(address), in.u16()};
}

bool is_tag_map(std::string_view tags) {
  Reader in(as_bytes(tags));
  for (std::uint64_t texts = 2 * msgpack::read_map_header(in); texts > 0 && in.ok(); --texts)
    msgpack::read_text(in);
  return in.ok();
}

void put_milliseconds(Duration time, Writer& out) {
  out.u32(static_cast<std::uint32_t>(
      std::clamp<std::int64_t>(time / std::chrono::milliseconds(1), 0, UINT32_MAX)));
}

}  // namespace

std::optional<std::string_view> find_tag(std::string_view tags, std::string_view key) {
  Reader in(as_bytes(tags), "tags");
  for (std::uint64_t pairs = msgpack::read_map_header(in); pairs > 0 && in.ok(); --pairs) {
    const bool found = msgpack::read_text(in) == key;
    const std::string_view value = msgpack::read_text(in);
    if (found && in.ok()) return value;
  }
  return std::nullopt;
}

std::optional<Contact> contact_of(const member::MemberView& row) {
  const auto gossip =
      decode_fields<Endpoint>(as_bytes(find_tag(row.tags, gossip_tag).value_or("")));
  if (!gossip) return std::nullopt;
  return Contact{std::string(row.name), std::string(find_tag(row.tags, cell_tag).value_or("")),
                 *gossip, row.endpoint};
}

std::string encode_contacts(const std::vector<Contact>& contacts) {
  std::string out(1, static_cast<char>(DirectMessageKind::contacts));
  for (const Contact& contact : contacts) {
    const std::string entry = encode_fields(contact);
    if (out.size() + entry.size() <= direct_message_bytes_max) out += entry;
  }
  return out;
}

Decoded<std::vector<Contact>> decode_contacts(Bytes message) {
  Reader in(message, "contacts");
  in.skip(1);
  std::vector<Contact> contacts;
  while (in.ok() && in.left() > 0) read_field(in, contacts.emplace_back());
  if (!in.ok()) return std::unexpected(in.error());
  return contacts;
}

std::string encode_row(const member::MemberView& row) {
  std::string out(1, static_cast<char>(RowKind::row));
  append_field(out, row.name);
  out += static_cast<char>(row.status);
  if (row.status == MemberStatus::none) return out;
  append_field(out, row.endpoint);
  for (const auto field : version_fields) out += static_cast<char>(row.versions.*field);
  append_field(out, row.tags);
  return out;
}

Decoded<member::MemberView> decode_row(Bytes message) {
  Reader in(message, "row");
  if (RowKind{in.u8()} != RowKind::row) in.fail(WireFault::unsupported);
  member::MemberView row;
  row.name = as_text(read_sized(in, row_name_bytes_max));
  row.status = MemberStatus{in.u8()};
  if (row.status > MemberStatus::failed && row.status != MemberStatus::unreachable)
    in.fail(WireFault::out_of_range);
  if (row.status != MemberStatus::none) {
    row.endpoint = read_endpoint(in);
    for (const auto field : version_fields) row.versions.*field = in.u8();
    row.tags = as_text(read_sized(in, row_tags_bytes_max));
    if (!is_tag_map(row.tags)) in.fail(WireFault::malformed);
  }
  if (!in.ok()) return std::unexpected(in.error());
  return row;
}

events::Member event_of(const member::MemberView& row, std::optional<MemberEventKind> change,
                        std::string& meta) {
  meta.assign("\xff").append(row.tags);  // Serf's marker of tags
  return {.change = change,
          .status = row.status,
          .endpoint = row.endpoint,
          .versions = row.versions,
          .name = row.name,
          .meta = as_bytes(meta)};
}

std::string encode_event_stamp(const EventStamp& stamp) {
  return encode_short([&](Writer& out) {
    out.u8(std::to_underlying(StampKind::fleet));
    out.u8(stamp.flags);
    out.u64(stamp.sender);
    out.u64(stamp.run);
    out.u64(stamp.number);
    put_milliseconds(stamp.age, out);
    put_milliseconds(stamp.interval, out);
  });
}

EventStamp read_event_stamp(Reader& in) {
  if (StampKind{in.u8()} != StampKind::fleet) in.fail(WireFault::unsupported);
  EventStamp stamp;
  stamp.flags = in.u8();
  stamp.sender = in.u64();
  stamp.run = in.u64();
  stamp.number = in.u64();
  stamp.age = std::chrono::milliseconds(in.u32());
  stamp.interval = std::chrono::milliseconds(in.u32());
  return stamp;
}

}  // namespace starling::fleet
