#include "agent/api/access/privileges.h"

#include <array>

namespace starling::agent {
namespace {

struct PrivilegeRow {
  std::string_view kind, name;
  Privilege required;
};

constexpr auto privilege_table = std::to_array<PrivilegeRow>({
    {"rpc", "handshake", Privilege::none},
    {"rpc", "auth", Privilege::none},
    {"rpc", "members", Privilege::read},
    {"rpc", "members-filtered", Privilege::read},
    {"rpc", "cells", Privilege::read},
    {"rpc", "incidents", Privilege::read},
    {"rpc", "hosted", Privilege::read},
    {"rpc", "get-coordinate", Privilege::read},
    {"rpc", "explain", Privilege::read},
    {"rpc", "trace-event", Privilege::read},
    {"rpc", "follow", Privilege::read},
    // The start of a named consumer is a commit.
    {"follow", "consumer", Privilege::admin},
    {"rpc", "stop", Privilege::read},
    // Internal queries, which carry keys, reach no stream.
    {"rpc", "stream", Privilege::read},
    // A reader does not receive the commands of the handlers, which may contain secrets.
    {"rpc", "stats", Privilege::read},
    // These two commands also require the privilege of their variant.
    {"rpc", "kv", Privilege::read},
    {"kv", "get", Privilege::read},
    {"kv", "list", Privilege::read},
    {"kv", "sum", Privilege::read},
    {"kv", "set", Privilege::admin},
    {"kv", "delete", Privilege::admin},
    {"rpc", "topics", Privilege::read},
    {"topics", "skip", Privilege::admin},
    // The log contains the commands and the output of handlers.
    {"rpc", "monitor", Privilege::admin},
    {"rpc", "list-keys", Privilege::admin},
    {"rpc", "list-keys-signed", Privilege::admin},
    {"rpc", "install-key", Privilege::admin},
    {"rpc", "use-key", Privilege::admin},
    {"rpc", "remove-key", Privilege::admin},
    {"rpc", "event", Privilege::admin},
    {"rpc", "query", Privilege::admin},
    {"rpc", "respond", Privilege::admin},
    {"rpc", "publish", Privilege::admin},
    {"rpc", "commit", Privilege::admin},
    {"rpc", "join", Privilege::admin},
    {"rpc", "leave", Privilege::admin},
    {"rpc", "force-leave", Privilege::admin},
    {"rpc", "tags", Privilege::admin},
    {"rpc", "check-update", Privilege::admin},
    {"rpc", "host-member", Privilege::admin},
    {"rpc", "unhost-member", Privilege::admin},
    {"rpc", "member-tags", Privilege::admin},
    {"rpc", "bench", Privilege::admin},

    {"GET", "/", Privilege::none},
    {"GET", "/healthz", Privilege::none},
    {"GET", "/readyz", Privilege::none},
    {"GET", "/metrics", Privilege::none},
    {"GET", "/v1/members", Privilege::read},
    {"GET", "/v1/members/NAME", Privilege::read},
    {"GET", "/v1/summary", Privilege::read},
    {"GET", "/v1/services", Privilege::read},
    {"GET", "/v1/services/NAME", Privilege::read},
    {"GET", "/v1/sd/prometheus", Privilege::read},
    {"GET", "/v1/agent", Privilege::read},
    {"GET", "/v1/stats", Privilege::read},
    {"GET", "/v1/history", Privilege::read},
    {"GET", "/v1/suspicions", Privilege::read},
    {"GET", "/v1/coordinates", Privilege::read},
    {"GET", "/v1/incidents", Privilege::read},
    {"GET", "/v1/cells", Privilege::read},
    {"GET", "/v1/stream", Privilege::read},
    {"POST", "/v1/event", Privilege::admin},
    {"POST", "/v1/query", Privilege::admin},
    {"POST", "/v1/tags", Privilege::admin},
    {"POST", "/v1/check", Privilege::admin},
    {"POST", "/v1/join", Privilege::admin},
    {"POST", "/v1/leave", Privilege::admin},
    {"POST", "/v1/force-leave", Privilege::admin},
    {"POST", "/v1/publish", Privilege::admin},
    {"GET", "/v1/follow", Privilege::read},
    {"/v1/follow", "consumer", Privilege::admin},
    {"PUT", "/v1/consumers/NAME", Privilege::admin},
    {"DELETE", "/v1/consumers/NAME", Privilege::admin},
    {"GET", "/v1/kv", Privilege::read},
    {"GET", "/v1/kv/KEY", Privilege::read},
    {"PUT", "/v1/kv/KEY", Privilege::admin},
    {"DELETE", "/v1/kv/KEY", Privilege::admin},
    {"GET", "/v1/", Privilege::read},
});

}  // namespace

std::optional<Privilege> listed_privilege(std::string_view kind, std::string_view name) {
  for (const PrivilegeRow& row : privilege_table) {
    if (row.name == name && row.kind == kind) return row.required;
  }
  return std::nullopt;
}

std::string_view permission_error(bool agent_is_read_only) {
  return agent_is_read_only ? "Permission denied: the agent runs with read_only"
                            : "Permission denied: the token is read-only";
}

}  // namespace starling::agent
