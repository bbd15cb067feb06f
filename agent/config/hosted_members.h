// Parses -host-members: the members that an agent hosts from startup.
//
// PREFIX:COUNT yields PREFIX-0001, PREFIX-0002 and so on, without tags. A value that has another
// form or contains a slash names a file with a JSON array of {"name": "...", "tags": {"k": "v"},
// "advertise": "ip[:port]", "pid_file": "/run/web.pid"}. Only the name is required. Errors name the
// file, the element (counted from 1) and the field.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/member_names.h"
#include "node/member/mirror/info.h"

namespace starling::agent {

// The engine's limit on hosted members, minus one for the local member.
inline constexpr std::size_t hosted_members_max = (1U << 20) - 1;

// The limit on members with a pid file (agent/host/process_watch.h). Each needs a descriptor.
inline constexpr std::size_t hosted_processes_max = 256;

struct HostedSpec {
  std::string name;
  Tags tags;
  std::string advertise;  // "ip[:port]"; empty: the agent's address
  // If set, the member is alive while the process named in this file runs. If empty, the member is
  // alive while the agent runs.
  std::string pid_file = {};
};

std::expected<std::vector<HostedSpec>, std::string> read_hosted_members(const std::string& text);

// Returns the endpoint to advertise. A missing address or port is taken from `own`.
std::expected<Endpoint, std::string> hosted_endpoint(std::string_view advertise,
                                                     const Endpoint& own);

}  // namespace starling::agent
