#include "agent/base/dns/message.h"

#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::uint32_t ttl_seconds = 120;
constexpr std::uint16_t mdns_srv_priority = 10, mdns_srv_weight = 1;

std::string_view without_last_dot(std::string_view name) {
  return name.ends_with('.') ? name.substr(0, name.size() - 1) : name;
}

}  // namespace

std::optional<DnsMessage> decode_mdns(Bytes packet) {
  auto message = decode_dns(packet, mdns_entries_max);
  if (!message) return std::nullopt;
  for (DnsRecord& question : message->questions) question.name = member::to_lower(question.name);
  for (DnsRecord& record : message->records) {
    record.name = member::to_lower(record.name);
    record.target = member::to_lower(record.target);
  }
  return message;
}

std::string mdns_service(std::string_view cluster) {
  return "_serf_" + std::string(cluster) + "._tcp.local";
}

std::vector<std::byte> encode_mdns_query(std::uint16_t id, std::string_view service) {
  DnsWriter out;
  if (!out.add(DnsSection::question, {service, DnsType::ptr})) return {};
  return out.finish(id, 0);
}

std::vector<std::byte> encode_mdns_answer(const MdnsInstance& instance) {
  constexpr unsigned answer_and_authoritative = 0x8400;
  constexpr DnsSection section = DnsSection::answer;
  const std::string name =
      std::string(without_last_dot(instance.instance)) + '.' + instance.service;
  const std::string_view host = without_last_dot(instance.host);
  std::string text = instance.text.substr(0, 255);
  text.insert(text.begin(), static_cast<char>(text.size()));
  DnsWriter out;
  const bool valid = out.add(section, {instance.service, DnsType::ptr, ttl_seconds}, {name}) &&
                     out.add(section, {name, DnsType::srv, ttl_seconds},
                             {mdns_srv_priority, mdns_srv_weight, instance.port, host}) &&
                     out.add_address(section, host, ttl_seconds, instance.address) &&
                     out.add(section, {name, DnsType::txt, ttl_seconds}, {as_bytes(text)});
  return valid ? out.finish(0, answer_and_authoritative) : std::vector<std::byte>{};
}

}  // namespace starling::agent
