// Test fixture: an RpcSession without a socket.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "agent/api/rpc/session.h"
#include "tests/agent/api/server_fixture.h"

namespace starling::agent {

template <class Body>
std::string request_bytes(std::string command, std::uint64_t sequence, const Body& body) {
  std::string bytes;
  append(bytes, RequestHeader{.command = std::move(command), .sequence = sequence});
  append(bytes, body);
  return bytes;
}

// Merges each header with the body that follows it.
inline std::vector<nlohmann::json> merged_messages(std::string_view bytes) {
  std::vector<nlohmann::json> messages;
  while (!bytes.empty()) {
    const std::size_t size = ValueScanner().scan(as_bytes(bytes)).value();
    const nlohmann::json value = nlohmann::json::from_msgpack(bytes.substr(0, size));
    bytes.remove_prefix(size);
    if (value.contains("Seq")) messages.emplace_back();
    messages.back().update(value);
  }
  return messages;
}

// The node completes a request only while a test runs the loop.
struct RpcSessionFixture : StartedBackend {
  using StartedBackend::StartedBackend;
  RpcAccess access;
  std::shared_ptr<RpcSession> session =
      std::make_shared<RpcSession>(service, access, "peer", [] {});

  // On a busy machine, even a few requests can exceed the time budget of one loop iteration.
  void finish_work() {
    while (session->unfinished()) session->continue_work();
  }
  std::string take() {
    finish_work();
    std::string out(session->output());
    session->sent(out.size());
    finish_work();
    return out;
  }
  // Runs the loop until all requests but publications have their responses, and until the output
  // has `text`.
  std::string await_output(std::string_view text = "") {
    std::string out;
    EXPECT_TRUE(run_until([&] {
      for (out += take(); !session->output().empty();) out += take();
      return !events_pending() && (!session->busy() || session->closing()) && out.contains(text);
    }));
    return out;
  }
  // Returns only the immediate output.
  std::string send(std::string_view bytes) {
    session->receive(bytes);
    return take();
  }
  std::string ask(std::string_view bytes) {
    session->receive(bytes);
    return await_output();
  }
  void greet() { send(request_bytes("handshake", 0, HandshakeRequest{.version = 1})); }
  template <class Body>
  std::string request(std::string command, const Body& body, std::uint64_t sequence = 9) {
    return ask(request_bytes(std::move(command), sequence, body));
  }
  // Returns the header and the body of the response as one object.
  template <class Body>
  nlohmann::json call(std::string command, const Body& body) {
    return merged_messages(request(std::move(command), body)).at(0);
  }
  nlohmann::json call(std::string command) {
    std::string bytes;
    append(bytes, RequestHeader{.command = std::move(command), .sequence = 9});
    return merged_messages(ask(bytes)).at(0);
  }
};

inline std::string header(std::string_view error, std::uint64_t sequence) {
  std::string out;
  append(out, ResponseHeader{.error = std::string(error), .sequence = sequence});
  return out;
}

}  // namespace starling::agent
