// The privilege that each RPC command and each HTTP route requires. Constant; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace starling::agent {

// Each privilege includes the ones before it.
enum class Privilege : std::uint8_t {
  none,
  read,   // observes the cluster, but obtains no key and changes no state
  admin,  // equivalent to holding the cluster key
};

// Looks up an operation in the table. `kind` is "rpc" with a command as `name`, an RPC command
// with one of its variants, an HTTP method with the path of a route, or such a path with a query
// parameter that requires more than the route.
std::optional<Privilege> listed_privilege(std::string_view kind, std::string_view name);

// Like listed_privilege(), but an operation that is not in the table requires `admin`.
inline Privilege required_privilege(std::string_view kind, std::string_view name) {
  return listed_privilege(kind, name).value_or(Privilege::admin);
}

// Returns the error for a reader that requests an operation that requires `admin`.
std::string_view permission_error(bool agent_is_read_only);

}  // namespace starling::agent
