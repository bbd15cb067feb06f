#include "agent/discovery/dns_answer.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <set>

#include <fmt/format.h>

#include "core/base/endpoint.h"
#include "core/base/hash.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::size_t plain_bytes_max = 512;  // UDP answer limit without EDNS
constexpr std::uint16_t any_class = 255;

// Returns "web" for ("web.service", "service"), or nullopt if `name` lacks that suffix.
std::optional<std::string_view> before(std::string_view name, std::string_view end) {
  if (name.size() <= end.size() + 1 || !name.ends_with(end)) return std::nullopt;
  name.remove_suffix(end.size());
  if (!name.ends_with('.')) return std::nullopt;
  return name.substr(0, name.size() - 1);
}

void add_if_requested(const DnsQuestion& question, const IpAddress& address, DnsAnswer& answer) {
  if (address.empty()) return;
  const bool v4 = address.bytes().size() == 4;
  const bool requested = question.type == (v4 ? DnsType::a : DnsType::aaaa);
  if (requested && answer.space() >= DnsAnswer::address_bytes(v4)) answer.add_address(address);
}

// Returns the data of the instance's record of this type, or nullopt if it has no such record.
std::optional<Endpoint> record_endpoint(const ServiceIndex::Instance& instance, DnsType type) {
  const Endpoint endpoint = instance.endpoint();
  if (!instance.up || endpoint.address.empty()) return std::nullopt;
  if (type == DnsType::srv) return endpoint.port == 0 ? std::nullopt : std::optional(endpoint);
  const bool v4 = endpoint.address.bytes().size() == 4;
  if (type != (v4 ? DnsType::a : DnsType::aaaa)) return std::nullopt;
  return Endpoint{endpoint.address, 0};
}

}  // namespace

std::string service_in_question(std::string_view labels) {
  const std::size_t dot = labels.find("._");
  if (!labels.starts_with('_') || dot == std::string_view::npos || dot != labels.rfind('.'))
    return std::string(labels);
  const std::string name(labels.substr(1, dot - 1)), tag(labels.substr(dot + 2));
  return tag == "tcp" || tag == "udp" ? name : tag + "." + name;
}

std::string address_label(const IpAddress& address) {
  std::string label;
  for (const std::byte each : address.bytes()) {
    label += fmt::format("{:02x}", std::to_integer<unsigned>(each));
  }
  return label;
}

std::optional<IpAddress> address_in(std::string_view label) {
  std::array<std::byte, 16> raw{};
  if (label.size() != 8 && label.size() != 32) return std::nullopt;
  for (std::size_t i = 0; i < label.size(); i += 2) {
    std::uint8_t byte = 0;
    const char* const from = label.data() + i;
    if (std::from_chars(from, from + 2, byte, 16).ptr != from + 2) return std::nullopt;
    raw[i / 2] = std::byte{byte};
  }
  return IpAddress(Bytes(raw).first(label.size() / 2));
}

DnsAnswers::DnsAnswers(MembersMirror& members, const ServiceIndex& services, Options options)
    : members_(members),
      services_(services),
      options_(std::move(options)),
      capitals_(members),
      addresses_(members, options_.contact),
      rng_(options_.seed) {}

std::vector<std::byte> DnsAnswers::answer(Bytes packet, const Requester& requester) {
  const auto question = read_dns_question(packet);
  if (!question) return {};
  const std::size_t asked_for =
      std::max(plain_bytes_max, std::size_t{question->answer_bytes_max.value_or(0)});
  DnsAnswer answer(
      *question, requester.stream ? requester.bytes_max : std::min(requester.bytes_max, asked_for),
      options_.ttl_seconds);
  if (question->outcome != DnsOutcome::fine) return std::move(answer).finish();
  const std::string name = to_lower(question->name);
  const bool all = name == options_.domain;
  const auto inside = all ? std::optional<std::string_view>("") : before(name, options_.domain);
  const auto reversed = inside ? std::nullopt : parse_reverse_name(name);
  if ((!inside && !reversed) ||
      (question->of_class != dns_class_in && question->of_class != any_class)) {
    answer.set(DnsOutcome::refused);
  } else if (requester.refer_to_stream) {
    answer.truncate();
  } else if (all && question->type == DnsType::soa) {
    answer.add_authority(options_.domain, true);
  } else {
    const node::ViewStatus view = options_.view();
    if (view.stale) answer.set_extended_error(DnsExtendedError::stale_answer);
    // A balancer would take the first few instances for all of them.
    const bool partial = view.loading && inside && inside->ends_with(".service");
    if (reversed) answer.set(reverse(*reversed, *question, answer));
    if (inside && !partial) answer.set(fill(*inside, *question, requester, answer));
    if (!view.incomplete.empty() && (partial || answer.outcome() != DnsOutcome::fine)) {
      answer.set(DnsOutcome::server_failure);
      answer.set_extended_error(DnsExtendedError::not_ready);
      return std::move(answer).finish();
    }
    if (inside && answer.empty()) answer.add_authority(options_.domain, false);
  }
  return std::move(answer).finish();
}

DnsOutcome DnsAnswers::fill(std::string_view name, const DnsQuestion& question,
                            const Requester& requester, DnsAnswer& answer) {
  // Resolvers with QNAME minimization ask for these parent names first, so they must exist.
  for (const std::string_view part :
       {"", "service", "node", "addr", "_tcp.service", "_udp.service"}) {
    if (name == part) return DnsOutcome::fine;
  }
  if (const auto word = before(name, "service"))
    return service(service_in_question(*word), question, requester, answer);
  if (const auto word = before(name, "node")) return node(*word, question, answer);
  const auto word = before(name, "addr");
  const auto address = word ? address_in(*word) : std::nullopt;
  if (!address) return DnsOutcome::no_such_name;
  add_if_requested(question, *address, answer);
  return DnsOutcome::fine;
}

DnsOutcome DnsAnswers::reverse(const IpAddress& address, const DnsQuestion& question,
                               DnsAnswer& answer) const {
  // Resolvers with QNAME minimization ask for the name of a network first.
  if (address.empty()) return DnsOutcome::fine;
  const std::set<std::string> names = addresses_.names_at(address);
  if (question.type == DnsType::ptr) {
    for (const std::string& name : names) answer.add_pointer(name + "." + options_.domain);
  }
  return names.empty() ? DnsOutcome::no_such_name : DnsOutcome::fine;
}

// Member names may contain upper-case letters, and a resolver may change the case of a question.
// Look up the exact name first, then ignore case.
DnsOutcome DnsAnswers::node(std::string_view name, const DnsQuestion& question,
                            DnsAnswer& answer) const {
  auto member = members_.find(std::string_view(question.name).substr(0, name.size()));
  if (!member) member = members_.find(name);
  if (!member) member = capitals_.find(name);
  // NXDOMAIN would deny all names below this one too (RFC 8020).
  if (!member) return capitals_.has_names_below(name) ? DnsOutcome::fine : DnsOutcome::no_such_name;
  if (is_live_status(member->status) ||
      (options_.contact && options_.contact->retains(*members_.row_of(member->name))))
    add_if_requested(question, unmapped(member->endpoint.address), answer);
  return DnsOutcome::fine;
}

DnsOutcome DnsAnswers::service(std::string_view name, const DnsQuestion& question,
                               const Requester& requester, DnsAnswer& answer) {
  const ServiceIndex::Service* const service = services_.find(name);
  if (service == nullptr) return DnsOutcome::no_such_name;
  if (service->up.empty() && !options_.view().incomplete.empty()) return DnsOutcome::server_failure;
  const bool is_srv = question.type == DnsType::srv;
  if (!is_srv && question.type != DnsType::a && question.type != DnsType::aaaa) {
    return DnsOutcome::fine;
  }
  const std::string target_suffix = ".addr." + options_.domain;
  const auto bytes_of = [&](const IpAddress& address) {
    const bool v4 = address.bytes().size() == 4;
    return is_srv ? answer.srv_record_bytes(v4, 2 * address.bytes().size() + target_suffix.size())
                  : DnsAnswer::address_bytes(v4);
  };
  std::size_t space = answer.space();
  // Pick twice as many as fit, because some may be of the other address family.
  const std::size_t candidates_max = 2 * (space / bytes_of(IpAddress::v4(0, 0, 0, 0)) + 1);
  const std::string asked =
      fmt::format("{} {} {}", requester.agent.empty() ? options_.own_name : requester.agent,
                  address_label(requester.address), service->name);
  const std::vector<RowSet::Row> rows =
      service->up.choose(candidates_max, hash_bytes(as_bytes(asked), 0));
  std::set<Endpoint> distinct;  // instances may share an address
  const auto add_row = [&](RowSet::Row row) {
    for (const ServiceIndex::Instance& instance : services_.instances(*service, row)) {
      const auto endpoint = record_endpoint(instance, question.type);
      if (!endpoint || distinct.contains(*endpoint)) continue;
      if (bytes_of(endpoint->address) > space) return false;
      space -= bytes_of(endpoint->address);
      distinct.insert(*endpoint);
      if (requester.listed != nullptr) requester.listed->push_back(row);
    }
    return true;
  };
  const bool all = std::ranges::all_of(rows, add_row) && rows.size() == service->up.size();
  // Truncation tells a UDP client to retry over TCP, so it is pointless for a TCP client.
  if (!all && !requester.stream) answer.truncate();
  std::vector<Endpoint> chosen(distinct.begin(), distinct.end());
  rng_.shuffle(std::span(chosen));
  for (const Endpoint& endpoint : chosen) {
    if (is_srv) {
      answer.add_srv(endpoint.port, address_label(endpoint.address) + target_suffix,
                     endpoint.address);
    } else {
      answer.add_address(endpoint.address);
    }
  }
  return DnsOutcome::fine;
}

}  // namespace starling::agent
