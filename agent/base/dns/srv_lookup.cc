#include "agent/base/dns/srv_lookup.h"

#include <algorithm>
#include <array>
#include <tuple>

#include <arpa/nameser.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>

namespace starling::agent {
namespace {

// RAII wrapper for a resolver state.
class Query {
 public:
  Query() : ready_(res_ninit(&state_) == 0) {}
  ~Query() {
    if (ready_) res_nclose(&state_);
  }
  Query(const Query&) = delete;
  Query& operator=(const Query&) = delete;

  bool ready() const { return ready_; }
  void ask_only(const Endpoint& server) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(server.port);
    std::ranges::copy(server.address.bytes().first(4),
                      reinterpret_cast<std::byte*>(&address.sin_addr));
    state_.nscount = 1;
    state_.nsaddr_list[0] = address;
    state_.retrans = 1;
    state_.retry = 2;
  }
  int run(const char* name, std::span<unsigned char> buffer) {
    return res_nsearch(&state_, name, ns_c_in, ns_t_srv, buffer.data(),
                       static_cast<int>(buffer.size()));
  }
  int error_code() const { return state_.res_h_errno; }

 private:
  struct __res_state state_ {};
  bool ready_;
};

}  // namespace

bool is_service_name(std::string_view host) {
  return host.starts_with('_') && host.contains("._");
}

std::optional<std::vector<ServiceEndpoint>> read_service_answer(Bytes answer) {
  ns_msg message;
  const auto* const bytes = reinterpret_cast<const unsigned char*>(answer.data());
  if (ns_initparse(bytes, static_cast<int>(answer.size()), &message) != 0) return std::nullopt;
  std::vector<ServiceEndpoint> endpoints;
  const int count = ns_msg_count(message, ns_s_an);
  for (int i = 0; i < count && endpoints.size() < srv_endpoints_max; ++i) {
    ns_rr record;
    if (ns_parserr(&message, ns_s_an, i, &record) != 0) return std::nullopt;
    if (ns_rr_type(record) != ns_t_srv || ns_rr_rdlen(record) < 7) continue;
    const unsigned char* const data = ns_rr_rdata(record);
    std::array<char, NS_MAXDNAME> host;
    if (dn_expand(ns_msg_base(message), ns_msg_end(message), data + 6, host.data(),
                  static_cast<int>(host.size())) < 0) {
      return std::nullopt;
    }
    endpoints.push_back({.host = host.data(),
                         .port = static_cast<std::uint16_t>(ns_get16(data + 4)),
                         .priority = static_cast<std::uint16_t>(ns_get16(data)),
                         .weight = static_cast<std::uint16_t>(ns_get16(data + 2))});
  }
  // Break ties by host and port, so that the order is deterministic.
  std::ranges::sort(endpoints, {}, [](const ServiceEndpoint& endpoint) {
    return std::tuple(endpoint.priority, -static_cast<int>(endpoint.weight),
                      std::string_view(endpoint.host), endpoint.port);
  });
  return endpoints;
}

std::expected<std::vector<ServiceEndpoint>, std::string> look_up_service(
    const std::string& name, std::optional<Endpoint> server) {
  const auto failed = [&](std::string_view why) {
    return std::unexpected("lookup " + name + ": " + std::string(why));
  };
  Query query;
  if (!query.ready()) return failed("no resolver");
  if (server) query.ask_only(*server);
  std::vector<unsigned char> buffer(NS_MAXMSG);
  const int size = query.run(name.c_str(), buffer);
  if (size < 0) {
    const int error_code = query.error_code();
    return failed(error_code == HOST_NOT_FOUND || error_code == NO_DATA ? "no such host"
                                                                        : hstrerror(error_code));
  }
  const auto length = std::min(buffer.size(), static_cast<std::size_t>(size));
  auto endpoints = read_service_answer(std::as_bytes(std::span(buffer).first(length)));
  if (!endpoints) return failed("cannot unmarshal DNS message");
  // A target of "." means that the service is unavailable.
  std::erase_if(*endpoints, [](const ServiceEndpoint& endpoint) { return endpoint.host.empty(); });
  if (endpoints->empty()) return failed("no such host");
  return std::move(*endpoints);
}

}  // namespace starling::agent
