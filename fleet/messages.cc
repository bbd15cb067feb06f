#include "fleet/messages.h"

#include <algorithm>
#include <array>
#include <utility>

#include "wire/direct_message.h"
#include "wire/msgpack.h"
#include "wire/stamp.h"
#include "wire/varint.h"

namespace starling::fleet {

namespace {

constexpr std::size_t row_name_bytes_max = 1024;
// Re-encoding can lengthen the 512 bytes of a member's tags.
constexpr std::size_t row_tags_bytes_max = 1024;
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

std::string encode_endpoint(const Endpoint& endpoint) {
  return encode_short([&](Writer& out) {
    put_sized(endpoint.address.bytes(), out);
    out.u16(endpoint.port);
  });
}

Endpoint read_endpoint(Reader& in) {
  const Bytes address = read_sized(in, 16);
  return {IpAddress(address), in.u16()};
}

// The engine would send a direct message without a port to a random peer.
Endpoint read_destination(Reader& in) {
  const Endpoint endpoint = read_endpoint(in);
  const std::size_t bytes = endpoint.address.bytes().size();
  if (endpoint.port == 0 || (bytes != 4 && bytes != 16)) in.fail(WireFault::out_of_range);
  return endpoint;
}

void put_milliseconds(Duration time, Writer& out) {
  out.u32(static_cast<std::uint32_t>(
      std::clamp<std::int64_t>(time / std::chrono::milliseconds(1), 0, UINT32_MAX)));
}

}  // namespace

void append_text(std::string& out, std::string_view text) {
  out += encode_short([&](Writer& length) { put_varint(text.size(), length); });
  out += text;
}

std::optional<std::string_view> find_tag(std::string_view tags, std::string_view key) {
  Reader in(as_bytes(tags), "tags");
  for (std::uint64_t pairs = msgpack::read_map_header(in); pairs > 0 && in.ok(); --pairs) {
    const bool found = msgpack::read_text(in) == key;
    const std::string_view value = msgpack::read_text(in);
    if (found && in.ok()) return value;
  }
  return std::nullopt;
}

member::Tags contact_tags(const Endpoint& gossip, bool directory) {
  member::Tags tags{{"at", encode_endpoint(gossip)}};
  if (directory) tags["view"] = "all";
  return tags;
}

std::optional<Contact> contact_of(const member::MemberView& row) {
  Reader in(as_bytes(find_tag(row.tags, "at").value_or("")));
  const Endpoint gossip = read_destination(in);
  if (!in.ok()) return std::nullopt;
  return Contact{std::string(row.name), gossip, row.endpoint, find_tag(row.tags, "view") == "all"};
}

std::string encode_contacts(const std::vector<Contact>& contacts) {
  std::string out(1, static_cast<char>(DirectMessageKind::contacts));
  for (const Contact& contact : contacts) {
    std::string entry(1, contact.directory);
    append_text(entry, contact.name);
    entry += encode_endpoint(contact.gossip) + encode_endpoint(contact.backbone);
    if (out.size() + entry.size() <= direct_message_bytes_max) out += entry;
  }
  return out;
}

Decoded<std::vector<Contact>> decode_contacts(Bytes message) {
  Reader in(message, "contacts");
  in.skip(1);
  std::vector<Contact> contacts;
  while (in.ok() && in.left() > 0) {
    Contact& contact = contacts.emplace_back();
    contact.directory = in.u8() != 0;
    contact.name = as_text(read_sized(in, row_name_bytes_max));
    contact.gossip = read_destination(in);
    contact.backbone = read_destination(in);
  }
  if (!in.ok()) return std::unexpected(in.error());
  return contacts;
}

std::string encode_row(const member::MemberView& row) {
  std::string out(1, static_cast<char>(RowKind::row));
  append_text(out, row.name);
  out += static_cast<char>(row.status);
  if (row.status == MemberStatus::none) return out;
  out += encode_endpoint(row.endpoint);
  for (const auto field : version_fields) out += static_cast<char>(row.versions.*field);
  append_text(out, row.tags);
  return out;
}

Decoded<member::MemberView> decode_row(Bytes message) {
  Reader in(message, "row");
  if (RowKind{in.u8()} != RowKind::row) in.fail(WireFault::unsupported);
  member::MemberView row;
  row.name = as_text(read_sized(in, row_name_bytes_max));
  row.status = MemberStatus{in.u8()};
  if (row.status > MemberStatus::failed) in.fail(WireFault::out_of_range);
  if (row.status != MemberStatus::none) {
    row.endpoint = read_endpoint(in);
    for (const auto field : version_fields) row.versions.*field = in.u8();
    row.tags = as_text(read_sized(in, row_tags_bytes_max));
  }
  if (!in.ok()) return std::unexpected(in.error());
  return row;
}

std::string encode_event_stamp(const EventStamp& stamp) {
  return encode_short([&](Writer& out) {
    out.u8(std::to_underlying(StampKind::fleet));
    out.u64(stamp.sender);
    out.u64(stamp.run);
    put_varint(stamp.number, out);
    put_milliseconds(stamp.age, out);
    put_milliseconds(stamp.interval, out);
  });
}

EventStamp read_event_stamp(Reader& in) {
  if (StampKind{in.u8()} != StampKind::fleet) in.fail(WireFault::unsupported);
  EventStamp stamp;
  stamp.sender = in.u64();
  stamp.run = in.u64();
  stamp.number = read_varint(in);
  stamp.age = std::chrono::milliseconds(in.u32());
  stamp.interval = std::chrono::milliseconds(in.u32());
  return stamp;
}

}  // namespace starling::fleet
