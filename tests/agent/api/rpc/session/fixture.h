// Test fixture: an RpcSession without a socket, with a partly asynchronous backend.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/api/rpc/session.h"
#include "tests/agent/small_backend.h"

namespace starling::agent {

// Defers some requests. Their completions are stored in `pending`.
struct LateBackend : FakeBackend {
  std::vector<std::function<void()>> pending;
  std::vector<QueryCallbacks> queries;
  std::function<bool(std::string_view name)> hosts_it = [](auto name) {
    return name.ends_with('7');
  };

  bool hosts(std::string_view name) const override { return hosts_it(name); }
  void join(const JoinRequest& request, JoinDone done) override {
    record("join", std::to_string(request.existing.size()));
    pending.push_back([done, count = request.existing.size()] { done({count}, ""); });
  }
  void unhost_member(const UnhostMemberRequest& request, Done done) override {
    record("unhost-member", request.name);
    pending.push_back([done] { done("not today"); });
  }
  QueryTicket send_query(const QueryRequest& request, QueryCallbacks callbacks,
                         Done done) override {
    record("query", request.name);
    queries.push_back(std::move(callbacks));
    done(request.name == "refused" ? "no" : "");
    return queries.size();
  }
};

struct RpcSessionFixture {
  LateBackend backend;
  RpcAccess access;
  MembersMirror& members = backend.mirror;
  Log& log = backend.lines;
  std::vector<std::string>& asked = backend.asked;
  std::vector<std::function<void()>>& pending = backend.pending;
  std::vector<QueryCallbacks>& queries = backend.queries;
  std::shared_ptr<RpcSession> session =
      std::make_shared<RpcSession>(backend, access, "peer", [] {});
  bool to_the_end = true;  // take() calls continue_work() until the session has finished

  // On a busy machine, even a few requests can exceed the time budget of one loop iteration.
  void finish_work() {
    while (to_the_end && session->unfinished()) session->continue_work();
  }
  std::string take() {
    finish_work();
    std::string out(session->output());
    session->sent(out.size());
    finish_work();
    return out;
  }
  std::string ask(std::string_view bytes) {
    session->receive(bytes);
    return take();
  }
  void greet() {
    std::string bytes;
    append(bytes, RequestHeader{.command = "handshake", .sequence = 0});
    append(bytes, HandshakeRequest{.version = 1});
    ask(bytes);
  }
  template <class Body>
  std::string request(std::string command, const Body& body, std::uint64_t sequence = 9) {
    std::string bytes;
    append(bytes, RequestHeader{.command = std::move(command), .sequence = sequence});
    append(bytes, body);
    return ask(bytes);
  }
};

inline std::string header(std::string_view error, std::uint64_t sequence) {
  std::string out;
  append(out, ResponseHeader{.error = std::string(error), .sequence = sequence});
  return out;
}

}  // namespace starling::agent
