// Parses, formats and resolves network addresses for flags, join targets and Serf's output.
//
// protocol/serf sections 8 and 16.1. Resolving a name may block for seconds, so the control thread
// calls resolve() only during startup and uses Resolver (resolver.h) afterward.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/member_names.h"
#include "io/host_names.h"
#include "member/base/address_text.h"
#include "member/base/join_target.h"
#include "wire/base/types.h"

namespace starling::agent {

// Resolves a join target: "host", "host:port" or "name/host:port". A service name
// ("_serf._tcp.example.com") expands to all its SRV records (srv_lookup.h), each with its own port.
std::expected<JoinTarget, std::string> resolve_join_target(std::string_view text,
                                                           std::uint16_t default_port);

}  // namespace starling::agent
