#include "agent/base/dns/codec.h"

#include <array>
#include <cstdlib>

#include <arpa/nameser.h>
#include <resolv.h>
#include <stdbool.h>
// Without stdbool.h, ldns defines `bool` as a macro.
#include <ldns/ldns.h>

#include "wire/base/check.h"

namespace starling::agent {
namespace {

struct LdnsFree {
  void operator()(ldns_rdf* field) const { ldns_rdf_deep_free(field); }
  void operator()(ldns_rr* record) const { ldns_rr_free(record); }
  void operator()(ldns_buffer* buffer) const { ldns_buffer_free(buffer); }
  void operator()(ldns_rbtree_t* names) const {
    const auto free_node = [](ldns_rbnode_t* node, void*) {
      ldns_rdf_deep_free(static_cast<ldns_rdf*>(const_cast<void*>(node->key)));
      std::free(node);
    };
    ldns_traverse_postorder(names, free_node, nullptr);
    ldns_rbtree_free(names);
  }
};
template <class T>
using Ldns = std::unique_ptr<T, LdnsFree>;

// Each overload returns a field that the caller owns, or null for an invalid name.
struct NewLdnsField {
  ldns_rdf* operator()(std::uint16_t n) { return ldns_native2rdf_int16(LDNS_RDF_TYPE_INT16, n); }
  ldns_rdf* operator()(std::uint32_t n) { return ldns_native2rdf_int32(LDNS_RDF_TYPE_INT32, n); }
  ldns_rdf* operator()(Bytes raw) {
    return ldns_rdf_new_frm_data(LDNS_RDF_TYPE_UNKNOWN, raw.size(), raw.data());
  }
  ldns_rdf* operator()(std::string_view name) {
    std::string text = std::string(name) + '.';
    for (std::size_t at = name.size(); at-- > 0;) {
      if (name[at] == '\\') text.replace(at, 1, "\\092");
      if (name[at] == '\0') text.replace(at, 1, "\\000");
    }
    return ldns_dname_new_frm_str(text.c_str());
  }
};

// Unlike the default comparison of ldns, this one keeps compression from changing a name's case.
int compare_dns_names(const void* a, const void* b) {
  return ldns_rdf_compare(static_cast<const ldns_rdf*>(a), static_cast<const ldns_rdf*>(b));
}

std::string unescape_dns_name(const char* escaped) {
  std::array<unsigned char, NS_MAXCDNAME> labels;
  std::string name;
  if (ns_name_pton(escaped, labels.data(), labels.size()) < 0) return name;
  for (const unsigned char* label = labels.data(); *label != 0; label += 1 + *label) {
    if (!name.empty()) name += '.';
    name.append(reinterpret_cast<const char*>(label + 1), *label);
  }
  return name;
}

// Returns false if the data does not match the record's type.
bool decode_dns_data(const ns_msg& message, const ns_rr& from, DnsRecord& record) {
  if (record.type == DnsType::a || record.type == DnsType::aaaa) {
    if (from.rdlength != (record.type == DnsType::a ? 4 : 16)) return false;
    record.address = IpAddress(std::as_bytes(std::span(from.rdata, from.rdlength)));
  } else if (record.type == DnsType::ptr || record.type == DnsType::srv) {
    const int at = record.type == DnsType::srv ? 6 : 0;  // after priority, weight and port
    std::array<char, NS_MAXDNAME> target;
    if (from.rdlength <= at || dn_expand(ns_msg_base(message), ns_msg_end(message), from.rdata + at,
                                         target.data(), NS_MAXDNAME) != from.rdlength - at)
      return false;
    record.target = unescape_dns_name(target.data());
    if (record.type == DnsType::srv) record.port = ldns_read_uint16(from.rdata + 4);
  }
  return true;
}

}  // namespace

// ldns_wire2pkt() is unsuitable here: it follows a pointer loop 65,535 times in a packet of any
// size.
std::optional<DnsMessage> decode_dns(Bytes packet, std::size_t entries_max) {
  ns_msg parsed;
  const auto* const bytes = reinterpret_cast<const unsigned char*>(packet.data());
  if (ns_initparse(bytes, static_cast<int>(packet.size()), &parsed) != 0) return std::nullopt;
  DnsMessage message;
  message.response = LDNS_QR_WIRE(bytes) != 0;
  for (const ns_sect section : {ns_s_qd, ns_s_an, ns_s_ns, ns_s_ar}) {
    for (int i = 0; i < ns_msg_count(parsed, section); ++i) {
      ns_rr from;
      if (entries_max-- == 0 || ns_parserr(&parsed, section, i, &from) != 0) return std::nullopt;
      if (section == ns_s_ns) continue;
      DnsRecord record{unescape_dns_name(from.name), DnsType{from.type}, from.rr_class, from.ttl};
      if (section != ns_s_qd && !decode_dns_data(parsed, from, record)) return std::nullopt;
      (section == ns_s_qd ? message.questions : message.records).push_back(std::move(record));
    }
  }
  return message;
}

std::string dns_wire_name(std::string_view name) {
  const Ldns<ldns_rdf> field(NewLdnsField{}(name));
  if (!field) return {};
  return {reinterpret_cast<const char*>(ldns_rdf_data(field.get())), ldns_rdf_size(field.get())};
}

struct DnsWriter::State {
  Ldns<ldns_buffer> buffer{ldns_buffer_new(LDNS_MIN_BUFLEN)};
  Ldns<ldns_rbtree_t> names{ldns_rbtree_create(compare_dns_names)};
  std::array<std::uint16_t, 4> counts{};
  // Reused, because a large answer has thousands of records with the same owner name.
  Ldns<ldns_rr> record;
  std::string owner;
};

DnsWriter::DnsWriter() : state_(std::make_unique<State>()) {
  ldns_buffer_set_position(state_->buffer.get(), LDNS_HEADER_SIZE);
}

DnsWriter::~DnsWriter() = default;

bool DnsWriter::add(DnsSection section, const Head& head, std::initializer_list<Field> data) {
  Ldns<ldns_rr>& record = state_->record;
  if (!record || head.name != state_->owner || data.size() != ldns_rr_rd_count(record.get())) {
    record.reset(ldns_rr_new());
    ldns_rr_set_owner(record.get(), NewLdnsField{}(head.name));
    for (std::size_t i = 0; i < data.size(); ++i) ldns_rr_push_rdf(record.get(), nullptr);
    state_->owner = head.name;
  }
  if (ldns_rr_owner(record.get()) == nullptr) return false;
  ldns_rr_set_type(record.get(), static_cast<ldns_rr_type>(head.type));
  ldns_rr_set_class(record.get(), static_cast<ldns_rr_class>(head.of_class));
  ldns_rr_set_ttl(record.get(), head.ttl);
  ldns_rdf* last = nullptr;
  for (std::size_t i = 0; const Field& field : data) {
    last = std::visit(NewLdnsField{}, field);
    if (last == nullptr) return false;
    ldns_rdf_deep_free(ldns_rr_set_rdf(record.get(), last, i++));
  }
  ldns_buffer* const out = state_->buffer.get();
  ldns_rr2buffer_wire_compress(out, record.get(), static_cast<int>(section), state_->names.get());
  if (head.type == DnsType::srv && last != nullptr) {
    // An SRV target is uncompressed (RFC 2782), so ldns does not index it for the address record
    // that follows. Write it once with compression to index it, then restore it.
    const std::size_t target = size() - ldns_rdf_size(last);
    ldns_buffer_set_position(out, target);
    ldns_dname2buffer_wire_compress(out, last, state_->names.get());
    ldns_buffer_set_position(out, target);
    ldns_dname2buffer_wire(out, last);
  }
  CHECK(ldns_buffer_status_ok(out));  // only allocation can fail
  ++state_->counts[static_cast<std::size_t>(section)];
  return true;
}

bool DnsWriter::add_address(DnsSection section, std::string_view name, std::uint32_t ttl,
                            const IpAddress& address) {
  const DnsType type = address.bytes().size() == 4 ? DnsType::a : DnsType::aaaa;
  return add(section, {name, type, ttl}, {address.bytes()});
}

std::size_t DnsWriter::size() const {
  return ldns_buffer_position(state_->buffer.get());
}

std::uint16_t DnsWriter::count(DnsSection section) const {
  return state_->counts[static_cast<std::size_t>(section)];
}

std::vector<std::byte> DnsWriter::finish(std::uint16_t id, unsigned flags) {
  auto* const bytes = reinterpret_cast<std::byte*>(ldns_buffer_begin(state_->buffer.get()));
  ldns_write_uint16(bytes, id);
  ldns_write_uint16(bytes + 2, static_cast<std::uint16_t>(flags));
  for (std::size_t i = 0; i < state_->counts.size(); ++i)
    ldns_write_uint16(bytes + LDNS_QDCOUNT_OFF + 2 * i, state_->counts[i]);
  return {bytes, bytes + size()};
}

}  // namespace starling::agent
