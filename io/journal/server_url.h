// The address of a gRPC server.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling::order {

struct ServerUrl {
  bool tls = false;
  std::string host;  // a name or an IP address, without brackets
  std::uint16_t port = 0;

  // "HOST:PORT"
  std::string authority() const {
    return (host.contains(':') ? "[" + host + "]" : host) + ":" + std::to_string(port);
  }
};

// Parses "http://HOST:PORT" or "https://HOST:PORT". An IPv6 address is in brackets.
inline std::optional<ServerUrl> parse_server_url(std::string_view text) {
  ServerUrl url{.tls = text.starts_with("https://")};
  if (!url.tls && !text.starts_with("http://")) return std::nullopt;
  text.remove_prefix(text.find('/') + 2);
  if (text.ends_with('/')) text.remove_suffix(1);
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const auto [end, error] = std::from_chars(text.begin() + colon + 1, text.end(), url.port);
  const bool brackets = text.starts_with('[') && text[colon - 1] == ']';
  url.host = brackets ? text.substr(1, colon - 2) : text.substr(0, colon);
  if (error != std::errc() || end != text.end() || url.port == 0 || url.host.empty() ||
      url.host.find_first_of(brackets ? "/@[]?# " : "/@[]?# :") != std::string::npos) {
    return std::nullopt;
  }
  return url;
}

}  // namespace starling::order
