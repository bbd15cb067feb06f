#include "agent/discovery/dns_message.h"

#include <utility>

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
constexpr unsigned extended_error_option = 15, extended_error_bytes = 6;
// A pointer to a name has 14 bits.
constexpr std::size_t pointer_bytes = 2, pointed_at_max = 0x3fff;
constexpr std::size_t record_bytes = 10;  // type, class, time to live and length
constexpr std::size_t srv_bytes = 6;
constexpr std::uint16_t srv_priority = 1, srv_weight = 1;

// Reads the records after the question; only EDNS is used.
void read_records(DnsReader& in, std::size_t records, DnsQuestion& question) {
  for (std::size_t i = 0; i < records && in.ok(); ++i) {
    in.name_as_written();
    const auto type = static_cast<DnsType>(in.u16());
    const std::uint16_t of_class = in.u16();
    in.skip(1);
    const std::uint8_t version = in.u8();
    in.skip(2);
    in.skip(in.u16());
    if (type != DnsType::opt || !in.ok()) continue;
    question.answer_bytes_max = of_class;
    if (version != 0) question.outcome = DnsOutcome::unknown_edns;
  }
}

}  // namespace

std::optional<DnsQuestion> read_dns_question(Bytes packet) {
  DnsReader in(packet);
  DnsQuestion question;
  question.id = in.u16();
  question.flags = in.u16();
  const std::size_t questions = in.u16();
  const std::size_t records = std::size_t{in.u16()} + in.u16() + in.u16();
  if (!in.ok() || (question.flags & is_answer) != 0) return std::nullopt;
  if ((question.flags & operation_bits) != 0) {
    question.outcome = DnsOutcome::not_implemented;
    return question;
  }
  question.outcome = DnsOutcome::malformed;
  if (questions != 1 || records > records_max) return question;
  question.name = in.name_as_written();
  // The answer refers to this name by compression pointers, so the name itself must contain no
  // pointer and no dot within a label. Re-encoding it checks both.
  DnsWriter plain;
  plain.name(question.name);
  const bool whole = equal(plain.bytes, packet.subspan(header_bytes, in.at() - header_bytes));
  question.type = static_cast<DnsType>(in.u16());
  question.of_class = in.u16();
  if (!in.ok() || !whole) return question;
  const std::size_t end = in.at();
  question.outcome = DnsOutcome::fine;
  read_records(in, records, question);
  if (!in.ok()) question.outcome = DnsOutcome::malformed;
  question.section = packet.subspan(header_bytes, end - header_bytes);
  return question;
}

DnsAnswer::DnsAnswer(const DnsQuestion& question, std::size_t bytes_max, std::uint32_t ttl_seconds)
    : question_(question),
      bytes_max_(bytes_max),
      ttl_seconds_(ttl_seconds),
      outcome_(question.outcome) {
  out_.header(question.id, 0, question.section.empty() ? 0 : 1, 0);
  out_.raw(question.section);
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

void DnsAnswer::write_address(const IpAddress& address) {
  out_.begin_data(address.bytes().size() == 4 ? DnsType::a : DnsType::aaaa, ttl_seconds_);
  out_.raw(address.bytes());
  out_.end_data();
}

void DnsAnswer::add_address(const IpAddress& address) {
  out_.name({}, header_bytes);
  write_address(address);
  ++answers_;
}

void DnsAnswer::add_srv(std::uint16_t port, const std::string& host, const IpAddress& address) {
  const std::size_t before = out_.bytes.size();
  out_.name({}, header_bytes);
  out_.begin_data(DnsType::srv, ttl_seconds_);
  out_.u16(srv_priority);
  out_.u16(srv_weight);
  out_.u16(port);
  hosts_.push_back({.at = out_.bytes.size(), .name = host, .address = address});
  out_.name(host);
  out_.end_data();
  ++answers_;
  reserved_ +=
      srv_record_bytes(address.bytes().size() == 4, host.size()) - (out_.bytes.size() - before);
}

void DnsAnswer::add_pointer(const std::string& host) {
  DnsWriter record;
  record.name({}, header_bytes);
  record.begin_data(DnsType::ptr, ttl_seconds_);
  record.name(host);
  record.end_data();
  if (!record.ok) return;
  if (record.bytes.size() > space()) return truncate();
  out_.raw(record.bytes);
  ++answers_;
}

void DnsAnswer::add_authority(std::string_view domain, bool as_answer) {
  constexpr std::string_view server = "ns", owner = "hostmaster";
  constexpr std::size_t bytes =
      pointer_bytes + record_bytes + server.size() + owner.size() + 2 * (1 + pointer_bytes) + 20;
  if (space() < bytes || question_.name.size() < domain.size()) return;
  const std::size_t at = header_bytes + question_.name.size() - domain.size();
  out_.name({}, at);
  out_.begin_data(DnsType::soa, ttl_seconds_);
  out_.name(server, at);
  out_.name(owner, at);
  out_.u32(1);  // the serial; it and the next three timers are unused without zone transfers
  for (const std::uint32_t seconds : {3600U, 600U, 86400U, ttl_seconds_}) out_.u32(seconds);
  out_.end_data();
  ++(as_answer ? answers_ : authorities_);
}

std::vector<std::byte> DnsAnswer::finish() && {
  for (const Host& host : hosts_) {
    if (host.at <= pointed_at_max) {
      out_.name({}, host.at);
    } else {
      out_.name(host.name);
    }
    write_address(host.address);
  }
  const auto outcome = static_cast<unsigned>(outcome_);
  if (question_.answer_bytes_max) {
    out_.name({});
    out_.u16(static_cast<unsigned>(DnsType::opt));
    out_.u16(own_bytes_max);
    out_.u32(outcome >> 4 << 24);
    out_.u16(extended_error_ ? extended_error_bytes : 0);
    if (extended_error_) {
      out_.u16(extended_error_option);
      out_.u16(sizeof(DnsExtendedError));
      out_.u16(static_cast<unsigned>(*extended_error_));
    }
  }
  const bool ours = outcome_ == DnsOutcome::fine || outcome_ == DnsOutcome::no_such_name;
  out_.set_u16(2, is_answer | (question_.flags & (operation_bits | recursion_desired)) |
                      (ours ? authoritative : 0U) | (truncated_ ? truncated : 0U) | (outcome & 15));
  out_.set_u16(6, answers_);
  out_.set_u16(8, authorities_);
  out_.set_u16(10, static_cast<unsigned>(hosts_.size()) + (question_.answer_bytes_max ? 1U : 0U));
  return std::move(out_.bytes);
}

}  // namespace starling::agent
