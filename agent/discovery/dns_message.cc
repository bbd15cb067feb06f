#include "agent/discovery/dns_message.h"

#include <utility>

#include "wire/base/bytes.h"

namespace starling::agent {
namespace {

constexpr std::size_t header_bytes = 12;
constexpr std::uint16_t is_answer = 0x8000, operation_bits = 0x7800, authoritative = 0x0400,
                        truncated = 0x0200, recursion_desired = 0x0100;
// Limit on the records after the question section. A normal query has one (EDNS), or two with a
// signature.
constexpr std::size_t records_max = 16;
// The UDP payload size that this server advertises in EDNS.
constexpr std::uint16_t own_bytes_max = 1232;
constexpr std::size_t edns_bytes = 11;
constexpr std::uint16_t extended_error_option = 15, extended_error_bytes = 6;
// A pointer to a name has 14 bits.
constexpr std::size_t pointer_bytes = 2, pointed_at_max = 0x3fff;
constexpr std::size_t record_bytes = 10;  // type, class, time to live and length
constexpr std::size_t srv_bytes = 6;
constexpr std::uint16_t srv_priority = 1, srv_weight = 1;

}  // namespace

std::optional<DnsQuestion> read_dns_question(Bytes packet) {
  Reader in(packet);
  DnsQuestion question;
  question.id = in.u16();
  question.flags = in.u16();
  if (packet.size() < header_bytes || (question.flags & is_answer) != 0) return std::nullopt;
  if ((question.flags & operation_bits) != 0) {
    question.outcome = DnsOutcome::not_implemented;
    return question;
  }
  question.outcome = DnsOutcome::malformed;
  const auto message = decode_dns(packet, 1 + records_max);
  if (!message || message->questions.size() != 1) return question;
  const DnsRecord& asked = message->questions.front();
  // The answer must repeat the name exactly, so it may contain no pointer and no dot within a
  // label. Re-encoding it checks both.
  const std::string plain = dns_wire_name(asked.name);
  if (plain.empty() || !as_text(packet.subspan(header_bytes)).starts_with(plain)) return question;
  question.outcome = DnsOutcome::fine;
  question.name = asked.name;
  question.type = asked.type;
  question.of_class = asked.of_class;
  question.section = packet.subspan(header_bytes, plain.size() + 4);  // with type and class
  for (const DnsRecord& record : message->records) {
    if (record.type != DnsType::opt) continue;
    question.answer_bytes_max = record.of_class;
    const std::uint32_t version = record.ttl >> 16 & 0xff;
    if (version != 0) question.outcome = DnsOutcome::unknown_edns;
  }
  return question;
}

DnsAnswer::DnsAnswer(const DnsQuestion& question, std::size_t bytes_max, std::uint32_t ttl_seconds)
    : question_(question),
      bytes_max_(bytes_max),
      ttl_seconds_(ttl_seconds),
      outcome_(question.outcome) {
  if (!question.section.empty())
    out_.add(DnsSection::question, {question.name, question.type, 0, question.of_class});
  if (question.answer_bytes_max) reserved_ = edns_bytes;
}

void DnsAnswer::set_extended_error(DnsExtendedError error) {
  if (!question_.answer_bytes_max || space() < extended_error_bytes) return;
  if (!std::exchange(extended_error_, error)) reserved_ += extended_error_bytes;
}

std::size_t DnsAnswer::address_bytes(bool v4) {
  return pointer_bytes + record_bytes + (v4 ? 4 : 16);
}

// Clients need not support compression in SRV data, so the target name is written in full.
std::size_t DnsAnswer::srv_record_bytes(bool v4, std::size_t host_bytes) const {
  const std::size_t host_again = bytes_max_ > pointed_at_max ? host_bytes : 0;
  return pointer_bytes + record_bytes + srv_bytes + host_bytes + 2 + host_again + address_bytes(v4);
}

void DnsAnswer::add_address(const IpAddress& address) {
  out_.add_address(DnsSection::answer, question_.name, ttl_seconds_, address);
}

void DnsAnswer::add_srv(std::uint16_t port, const std::string& host, const IpAddress& address) {
  const std::size_t before = out_.size();
  out_.add(DnsSection::answer, {question_.name, DnsType::srv, ttl_seconds_},
           {srv_priority, srv_weight, port, host});
  hosts_.push_back({.name = host, .address = address});
  reserved_ += srv_record_bytes(address.bytes().size() == 4, host.size()) - (out_.size() - before);
}

void DnsAnswer::add_pointer(const std::string& host) {
  const std::size_t host_bytes = dns_wire_name(host).size();
  if (host_bytes == 0) return;
  if (pointer_bytes + record_bytes + host_bytes > space()) return truncate();
  out_.add(DnsSection::answer, {question_.name, DnsType::ptr, ttl_seconds_}, {host});
}

void DnsAnswer::add_authority(std::string_view domain, bool as_answer) {
  constexpr std::string_view server = "ns", owner = "hostmaster";
  constexpr std::size_t bytes =
      pointer_bytes + record_bytes + server.size() + owner.size() + 2 * (1 + pointer_bytes) + 20;
  if (space() < bytes || question_.name.size() < domain.size()) return;
  const std::string zone = question_.name.substr(question_.name.size() - domain.size());
  // The serial and the next three timers are unused without zone transfers.
  out_.add(as_answer ? DnsSection::answer : DnsSection::authority,
           {zone, DnsType::soa, ttl_seconds_},
           {std::string(server) + '.' + zone, std::string(owner) + '.' + zone, 1U, 3600U, 600U,
            86400U, ttl_seconds_});
}

void mark_stale(std::vector<std::byte>& answer, std::size_t bytes_max) {
  constexpr std::size_t empty_edns_bytes = 11;  // the last record
  if (answer.size() < header_bytes + empty_edns_bytes ||
      answer.size() + extended_error_bytes > bytes_max)
    return;
  Reader record(Bytes(answer).last(empty_edns_bytes));
  if (record.u8() != 0 || record.u16() != std::to_underlying(DnsType::opt) ||
      Reader(Bytes(answer).last(2)).u16() != 0)
    return;
  answer.resize(answer.size() + extended_error_bytes);
  Writer out(MutableBytes(answer).last(extended_error_bytes + 2));
  for (const std::uint16_t word :
       {extended_error_bytes, extended_error_option, std::uint16_t{sizeof(DnsExtendedError)},
        std::to_underlying(DnsExtendedError::stale_answer)})
    out.u16(word);
}

void DnsAnswer::add_edns() {
  const DnsWriter::Head head{"", DnsType::opt, static_cast<unsigned>(outcome_) >> 4 << 24,
                             own_bytes_max};
  if (extended_error_) {
    out_.add(DnsSection::additional, head,
             {extended_error_option, std::uint16_t{sizeof(DnsExtendedError)},
              std::to_underlying(*extended_error_)});
  } else {
    out_.add(DnsSection::additional, head);
  }
}

std::vector<std::byte> DnsAnswer::finish() && {
  for (const Host& host : hosts_)
    out_.add_address(DnsSection::additional, host.name, ttl_seconds_, host.address);
  if (question_.answer_bytes_max) add_edns();
  const bool ours = outcome_ == DnsOutcome::fine || outcome_ == DnsOutcome::no_such_name;
  const unsigned flags = is_answer | (question_.flags & (operation_bits | recursion_desired)) |
                         (ours ? authoritative : 0U) | (truncated_ ? truncated : 0U);
  return out_.finish(question_.id, flags | (static_cast<unsigned>(outcome_) & 15));
}

}  // namespace starling::agent
