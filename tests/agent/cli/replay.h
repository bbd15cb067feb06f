// Replays a recorded RPC session of a real Serf agent against a starling command.
//
// Loads an exchange from tests/vectors/serf-rpc.json, serves the recorded responses on a loopback
// socket, runs the command with the recorded arguments, and captures the bytes that it sends. The
// server runs on its own thread.
#pragma once

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <thread>

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>
#include <nlohmann/json.hpp>

#include "agent/cli/command.h"

namespace starling::agent::cli {

inline std::string from_hex(const std::string& hex) {
  std::string out;
  for (std::size_t i = 0; i + 1 < hex.size(); i += 2) {
    out += static_cast<char>(std::strtoul(hex.substr(i, 2).c_str(), nullptr, 16));
  }
  return out;
}

inline nlohmann::json rpc_exchange(std::string_view name) {
  std::ifstream file(STARLING_SOURCE_DIR "/tests/vectors/serf-rpc.json");
  const nlohmann::json all = nlohmann::json::parse(file);
  for (const nlohmann::json& exchange : all["exchanges"]) {
    if (exchange["name"] == name) return exchange;
  }
  ADD_FAILURE() << "no recorded exchange named " << name;
  return {};
}

// Sends a fixed response to the first client, then reads until it has `expect_bytes` or the client
// disconnects.
class OneShotServer {
 public:
  OneShotServer(std::string response, std::size_t expect_bytes)
      : listener_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in local_address{};
    local_address.sin_family = AF_INET;
    local_address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    EXPECT_EQ(bind(listener_, reinterpret_cast<sockaddr*>(&local_address), sizeof local_address),
              0);
    EXPECT_EQ(listen(listener_, 1), 0);
    socklen_t size = sizeof local_address;
    getsockname(listener_, reinterpret_cast<sockaddr*>(&local_address), &size);
    port_ = ntohs(local_address.sin_port);
    thread_ = std::thread([this, response = std::move(response), expect_bytes] {
      const int client = accept(listener_, nullptr, nullptr);
      if (client < 0) return;
      static_cast<void>(send(client, response.data(), response.size(), MSG_NOSIGNAL));
      char buffer[4096];
      while (received_.size() < expect_bytes) {
        const ssize_t count = recv(client, buffer, sizeof buffer, 0);
        if (count <= 0) break;
        received_.append(buffer, static_cast<std::size_t>(count));
      }
      close(client);
    });
  }
  ~OneShotServer() {
    finish();
    close(listener_);
  }
  OneShotServer(const OneShotServer&) = delete;
  OneShotServer& operator=(const OneShotServer&) = delete;

  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  // Returns the bytes that the client sent. Call only after the client has finished.
  const std::string& received() {
    finish();
    return received_;
  }

 private:
  void finish() {
    if (thread_.joinable()) {
      shutdown(listener_, SHUT_RDWR);  // unblocks accept() if no client connected
      thread_.join();
    }
  }
  int listener_;
  unsigned port_ = 0;
  std::string received_;
  std::thread thread_;
};

struct Outcome {
  int status = -1;
  std::string out;
  std::string err;
  std::string sent;
};

inline Outcome run_command(const Command& command, const std::vector<std::string>& arguments,
                           bool as_serf = false) {
  std::ostringstream out;
  std::ostringstream err;
  Console console{.out = out, .err = err, .as_serf = as_serf};
  const int status = command.run(arguments, console);
  return {status, out.str(), err.str(), {}};
}

// Runs `command` under the name serf, with the recorded arguments against the recorded responses.
inline Outcome replay(const nlohmann::json& exchange, const Command& command) {
  OneShotServer server(from_hex(exchange["response_stream_hex"]),
                       from_hex(exchange["request_stream_hex"]).size());
  std::vector<std::string> arguments{"-rpc-addr=" + server.address()};
  for (std::size_t i = 2; i < exchange["command"].size(); ++i) {
    arguments.push_back(exchange["command"][i]);
  }
  Outcome outcome = run_command(command, arguments, true);
  outcome.sent = server.received();
  return outcome;
}

// Expects the exit status, the output and the request bytes to match the recording.
inline void expect_as_recorded(std::string_view name, const Command& command) {
  const nlohmann::json exchange = rpc_exchange(name);
  const Outcome outcome = replay(exchange, command);
  EXPECT_EQ(outcome.status, exchange["exit"].get<int>()) << name;
  EXPECT_EQ(outcome.out, exchange["stdout"].get<std::string>()) << name;
  EXPECT_EQ(outcome.err, "") << name;
  EXPECT_EQ(outcome.sent, from_hex(exchange["request_stream_hex"])) << name;
}

}  // namespace starling::agent::cli
