#include "agent/dns/message.h"

namespace starling::agent {
namespace {

constexpr std::uint32_t ttl_seconds = 120;
constexpr std::uint16_t srv_priority = 10, srv_weight = 1;

bool is_known(DnsType type) {
  return type == DnsType::a || type == DnsType::ptr || type == DnsType::txt ||
         type == DnsType::aaaa || type == DnsType::srv;
}

// Reads a record's data. Returns false if it does not match `length`.
bool read_data(DnsReader& in, std::size_t length, MdnsRecord& record) {
  const std::size_t end = in.at() + length;
  switch (record.type) {
    case DnsType::ptr:
      record.target = in.name();
      break;
    case DnsType::srv:
      in.skip(4);
      record.port = in.u16();
      record.target = in.name();
      break;
    case DnsType::a:
    case DnsType::aaaa:
      if (length != (record.type == DnsType::a ? 4 : 16)) return false;
      record.address = IpAddress(in.bytes(length));
      break;
    default:
      while (in.ok() && in.at() < end) {
        const std::string_view text = as_text(in.bytes(in.u8()));
        if (!record.text.empty()) record.text += '|';
        record.text += text;
      }
      break;
  }
  return in.ok() && in.at() == end;
}

std::string_view without_last_dot(std::string_view name) {
  return name.ends_with('.') ? name.substr(0, name.size() - 1) : name;
}

}  // namespace

std::optional<MdnsMessage> decode_mdns(Bytes packet) {
  DnsReader in(packet);
  MdnsMessage message;
  message.id = in.u16();
  message.response = (in.u16() & 0x8000) != 0;
  const std::size_t questions = in.u16();
  const std::size_t answers = in.u16();
  const std::size_t authorities = in.u16();
  const std::size_t records = answers + authorities + in.u16();
  if (!in.ok() || questions > MdnsMessage::records_max || records > MdnsMessage::records_max) {
    return std::nullopt;
  }
  for (std::size_t i = 0; i < questions; ++i) {
    MdnsQuestion question;
    question.name = in.name();
    question.type = static_cast<DnsType>(in.u16());
    in.skip(2);
    if (!in.ok()) return std::nullopt;
    message.questions.push_back(std::move(question));
  }
  for (std::size_t i = 0; i < records; ++i) {
    MdnsRecord record;
    record.name = in.name();
    record.type = static_cast<DnsType>(in.u16());
    in.skip(6);  // class and time to live
    const std::size_t length = in.u16();
    if (!in.ok()) return std::nullopt;
    if (!is_known(record.type)) {
      in.skip(length);
    } else if (read_data(in, length, record)) {
      const bool counts = i < answers || i >= answers + authorities;
      if (counts) message.records.push_back(std::move(record));
      continue;
    } else {
      return std::nullopt;
    }
    if (!in.ok()) return std::nullopt;
  }
  return message;
}

std::string mdns_service(std::string_view cluster) {
  return "_serf_" + std::string(cluster) + "._tcp.local";
}

std::vector<std::byte> encode_mdns_query(std::uint16_t id, std::string_view service) {
  DnsWriter out;
  out.header(id, 0, 1, 0);
  out.name(service);
  out.u16(static_cast<unsigned>(DnsType::ptr));
  out.u16(dns_class_in);
  return out.ok ? out.bytes : std::vector<std::byte>{};
}

std::vector<std::byte> encode_mdns_answer(const MdnsInstance& instance) {
  DnsWriter out;
  constexpr unsigned answer_and_authoritative = 0x8400;
  out.header(0, answer_and_authoritative, 0, 4);
  const std::size_t service = out.bytes.size();
  out.name(instance.service);
  out.begin_data(DnsType::ptr, ttl_seconds);
  const std::size_t name = out.bytes.size();
  out.name(without_last_dot(instance.instance), service);
  out.end_data();

  out.name({}, name);
  out.begin_data(DnsType::srv, ttl_seconds);
  out.u16(srv_priority);
  out.u16(srv_weight);
  out.u16(instance.port);
  const std::size_t host = out.bytes.size();
  out.name(without_last_dot(instance.host));
  out.end_data();

  const bool v4 = instance.address.bytes().size() == 4;
  out.name({}, host);
  out.begin_data(v4 ? DnsType::a : DnsType::aaaa, ttl_seconds);
  out.raw(instance.address.bytes());
  out.end_data();

  out.name({}, name);
  out.begin_data(DnsType::txt, ttl_seconds);
  const std::string_view text = std::string_view(instance.text).substr(0, 255);
  out.u8(static_cast<unsigned>(text.size()));
  out.text(text);
  out.end_data();
  const std::size_t whole =
      without_last_dot(instance.instance).size() + 1 + instance.service.size() + 2;
  return out.ok && whole <= dns_name_bytes_max ? out.bytes : std::vector<std::byte>{};
}

}  // namespace starling::agent
