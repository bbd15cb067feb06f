// Reads service instances from an agent, for the commands `services` and `render`.
#pragma once

#include <expected>
#include <functional>
#include <string>
#include <vector>

#include "agent/cli/rpc_client.h"
#include "agent/config/service_tag.h"

namespace starling::agent::cli {

struct InstanceFilter {
  std::string service;                  // a valid lower-case name; empty selects all services
  std::string status;                   // a regular expression for the member's status
  std::vector<std::string> value_tags;  // see services_of()
};
using InstanceVisitor = std::function<void(const MemberInfo& member, const ServiceTag& instance)>;

// Calls `visit` once for each matching instance, whether it is up or not. The agent filters the
// members, so that a large member list is not transferred. Returns the error of a failed request.
std::expected<void, Error> visit_instances(RpcClient& client, const InstanceFilter& filter,
                                           const InstanceVisitor& visit);

}  // namespace starling::agent::cli
