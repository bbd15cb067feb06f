#include "node/member/base/address_text.h"

#include <arpa/inet.h>
#include <array>

#include "core/base/endpoint.h"
#include "node/member/base/format.h"
#include "wire/base/number.h"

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

std::optional<Endpoint> numeric_endpoint(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const std::uint16_t port = number_from<std::uint16_t>(text.substr(colon + 1)).value_or(0);
  const bool ipv6 = text.starts_with('[') && text[colon - 1] == ']';
  const std::string host(ipv6 ? text.substr(1, colon - 2) : text.substr(0, colon));
  std::array<std::byte, 16> bytes;
  if (port == 0 || inet_pton(ipv6 ? AF_INET6 : AF_INET, host.c_str(), bytes.data()) != 1)
    return std::nullopt;
  return Endpoint{IpAddress(Bytes(bytes).first(ipv6 ? 16 : 4)), port};
}

}  // namespace starling::member
