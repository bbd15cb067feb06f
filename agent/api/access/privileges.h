// The privileges of clients. agent/api/operation_table.cc assigns one to each operation.
#pragma once

#include <cstdint>
#include <string_view>

namespace starling::agent {

// Each privilege includes the ones before it.
enum class Privilege : std::uint8_t {
  none,
  read,   // observes the cluster, but obtains no key and changes no state
  admin,  // equivalent to holding the cluster key
};

// Returns the error for a reader that requests an operation that requires `admin`.
constexpr std::string_view permission_error(bool agent_is_read_only) {
  return agent_is_read_only ? "Permission denied: the agent runs with read_only"
                            : "Permission denied: the token is read-only";
}

}  // namespace starling::agent
