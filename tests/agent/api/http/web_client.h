// A minimal HTTP client for tests, on a plain socket.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include <netinet/in.h>
#include <sys/socket.h>

#include <gtest/gtest.h>

#include "io/address.h"
#include "io/file.h"

namespace starling::agent {

inline io::File web_dial(const Endpoint& endpoint) {
  io::File socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  io::SocketAddress address;
  io::to_socket_address(endpoint, AF_INET, io::Zone::none, address);
  EXPECT_EQ(connect(socket.descriptor(), address.get(), address.bytes), 0);
  return socket;
}

inline void web_send(const io::File& socket, std::string_view text) {
  EXPECT_EQ(send(socket.descriptor(), text.data(), text.size(), MSG_NOSIGNAL),
            static_cast<ssize_t>(text.size()));
}

// Reads until the peer closes the connection or the received text contains `enough`.
inline std::string web_read(const io::File& socket, std::string_view enough = {}) {
  std::string all;
  std::array<char, 4096> buffer;
  while (enough.empty() || all.find(enough) == std::string::npos) {
    const ssize_t count = recv(socket.descriptor(), buffer.data(), buffer.size(), 0);
    if (count <= 0) break;
    all.append(buffer.data(), static_cast<std::size_t>(count));
  }
  return all;
}

struct WebRequest {
  std::string_view method = "GET";
  std::string_view headers = "";  // each with its "\r\n"
  std::string_view body = "";
};
// Sends one request and returns the whole response, including headers.
inline std::string web_fetch(const Endpoint& endpoint, std::string_view path,
                             const WebRequest& with = {}) {
  const io::File socket = web_dial(endpoint);
  std::string text = std::string(with.method) + " " + std::string(path) + " HTTP/1.1\r\n";
  if (with.headers.find("Host:") == std::string_view::npos) text += "Host: localhost\r\n";
  text += "Connection: close\r\n" + std::string(with.headers);
  if (with.method == "POST") text += "Content-Length: " + std::to_string(with.body.size()) + "\r\n";
  web_send(socket, text + "\r\n" + std::string(with.body));
  return web_read(socket);
}

inline std::string web_body(std::string_view response) {
  const std::size_t end = response.find("\r\n\r\n");
  return std::string(end == std::string_view::npos ? std::string_view() : response.substr(end + 4));
}

}  // namespace starling::agent
