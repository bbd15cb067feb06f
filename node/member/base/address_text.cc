#include "node/member/base/address_text.h"

#include <arpa/inet.h>
#include <array>

#include "core/base/endpoint.h"
#include "node/member/base/format.h"

namespace starling::member {

std::string format_address(const IpAddress& address) {
  if (address.empty()) return "<nil>";
  const IpAddress plain = unmapped(address);
  std::array<char, INET6_ADDRSTRLEN> text{};
  inet_ntop(plain.bytes().size() == 4 ? AF_INET : AF_INET6, plain.bytes().data(), text.data(),
            INET6_ADDRSTRLEN);
  return text.data();
}

std::string format_endpoint(const Endpoint& endpoint) {
  const std::string host = endpoint.address.empty() ? "" : format_address(endpoint.address);
  return format_text(host.contains(':') ? "[{}]:{}" : "{}:{}", host, endpoint.port);
}

}  // namespace starling::member
