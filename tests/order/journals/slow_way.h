// A proxy that delays every request to an HTTP server. Handles one connection at a time.
#pragma once

#include <array>
#include <chrono>
#include <string>
#include <thread>

#include <poll.h>
#include <sys/socket.h>

#include "io/address.h"
#include "io/bind.h"
#include "tests/support/own_address.h"

namespace starling::test {

class SlowWay {
 public:
  // `url`: "http://ADDRESS:PORT".
  SlowWay(std::string_view url, std::chrono::milliseconds delay)
      : server_(io::endpoint_from(url.substr(url.rfind('/') + 1), 0).value().endpoint),
        delay_(delay),
        sockets_(io::bind_sockets({.bind = {own_address(), 0}}).value()),
        thread_([this](const std::stop_token& stop) { serve(stop); }) {}

  std::string url() const { return "http://" + io::to_text(sockets_.bound); }

 private:
  static constexpr int look_ms = 20;

  void serve(const std::stop_token& stop) const {
    io::SocketAddress address;
    io::to_socket_address(server_, AF_INET, io::Zone::none, address);
    while (!stop.stop_requested()) {
      pollfd handle{.fd = sockets_.listener.descriptor(), .events = POLLIN};
      if (::poll(&handle, 1, look_ms) <= 0) continue;
      const io::File client(::accept4(handle.fd, nullptr, nullptr, SOCK_CLOEXEC));
      const io::File server(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
      if (!client.open() || ::connect(server.descriptor(), address.get(), address.bytes) != 0) {
        continue;
      }
      while (!stop.stop_requested() && pass_on(client.descriptor(), server.descriptor())) {
      }
    }
  }

  // Returns false when either side has closed.
  bool pass_on(int client, int server) const {
    std::array<pollfd, 2> sides{
        {{.fd = client, .events = POLLIN}, {.fd = server, .events = POLLIN}}};
    if (::poll(sides.data(), sides.size(), look_ms) <= 0) return true;
    const bool asks = sides[0].revents != 0;
    if (asks) std::this_thread::sleep_for(delay_);
    std::array<char, 65'536> bytes;
    const ssize_t got = ::recv(asks ? client : server, bytes.data(), bytes.size(), 0);
    return got > 0 && ::send(asks ? server : client, bytes.data(), static_cast<std::size_t>(got),
                             MSG_NOSIGNAL) == got;
  }

  Endpoint server_;
  std::chrono::milliseconds delay_;
  io::BoundSockets sockets_;
  std::jthread thread_;
};

}  // namespace starling::test
