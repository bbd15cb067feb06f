// RpcSession: authentication and authorization.
#include "agent/rpc/session.h"

namespace starling::agent {

Privilege RpcSession::privilege() const {
  const bool needs_token = access_.tokens.highest() != Privilege::none;
  const Privilege granted = needs_token ? presented_.highest() : Privilege::admin;
  return access_.read_only ? std::min(granted, Privilege::read) : granted;
}

bool RpcSession::compare_token(std::string_view key) {
  // As in Serf, an agent without a token accepts only the empty one.
  const bool correct = access_.tokens.highest() == Privilege::none
                           ? key.empty()
                           : access_.tokens.verify(key, presented_);
  if (!correct) {
    backend_.log()
        .refused("rpc-wrong-token")
        .warn("agent.ipc: Client sent a wrong token: client={}", peer_);
  }
  respond(correct ? "" : "Invalid authentication token");
  return correct;
}

bool RpcSession::authorize(std::string_view kind, std::string_view name, bool response_has_body) {
  if (privilege() >= required_privilege(kind, name)) return true;
  backend_.log()
      .refused("rpc-permission-denied")
      .warn("agent.ipc: Permission denied: client={} command={}", peer_, header_.command);
  respond(permission_error(access_.read_only));
  constexpr char empty_map = '\x80';
  if (response_has_body) output_ += empty_map;
  return false;
}

}  // namespace starling::agent
