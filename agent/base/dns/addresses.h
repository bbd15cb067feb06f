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
#include "io/address.h"
#include "io/host_names.h"
#include "node/member/base/address_text.h"
#include "node/member/base/join_target.h"
#include "wire/base/types.h"

namespace starling::agent {

// Returns the zone of an address such as "[fe80::1%eth0]:7373", or Zone::none.
io::Zone zone_of(std::string_view host_port);

// Returns the command of a join target "exec=COMMAND" (join_commands.h), or else nullopt.
std::optional<std::string_view> join_command_of(std::string_view target);

// Returns an error if resolve_join_target() can never resolve `text`. Does not block.
std::optional<std::string> validate_join_address(std::string_view text);
// Validates an entry of start_join or retry_join, which may also be a command. The error names the
// entry and the accepted forms.
std::optional<std::string> validate_join_entry(std::string_view text);

// Resolves a join target: "host", "host:port" or "name/host:port". A service name
// ("_serf._tcp.example.com") expands to all its SRV records (srv_lookup.h), each with its own port.
std::expected<JoinTarget, std::string> resolve_join_target(std::string_view text,
                                                           std::uint16_t default_port);

}  // namespace starling::agent
