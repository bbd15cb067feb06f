// Node ids in the simulator, and the name and address derived from an id.
//
// A node keeps its id and name across restarts, and its address unless it moves. Its generation
// counts the processes that it has started.
#pragma once

#include <charconv>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>

#include "wire/base/types.h"

namespace starling::sim {

enum class NodeId : std::uint32_t {};
constexpr NodeId node_id(std::size_t index) {
  return static_cast<NodeId>(index);
}
constexpr std::size_t index_of(NodeId node) {
  return static_cast<std::size_t>(node);
}

inline constexpr std::uint16_t node_port = 7946;
inline constexpr std::size_t nodes_max = 1u << 22;
// The limit with WorldOptions::checked, because the checkers store a row for each pair of nodes.
inline constexpr std::size_t checked_nodes_max = 4096;

// One run of a node.
struct ProcessId {
  NodeId node{};
  std::uint32_t generation = 0;
  friend auto operator<=>(const ProcessId&, const ProcessId&) = default;
};

// "n007"
inline std::string name_of(NodeId node) {
  std::string digits = std::to_string(index_of(node));
  return "n" + std::string(digits.size() < 3 ? 3 - digits.size() : 0, '0') + digits;
}
// The inverse of name_of(), for the first `nodes` nodes.
inline std::optional<NodeId> node_with_name(std::string_view name, std::size_t nodes) {
  std::size_t number = nodes;
  if (!name.empty()) std::from_chars(name.data() + 1, name.data() + name.size(), number);
  if (number >= nodes || name != name_of(node_id(number))) return std::nullopt;
  return node_id(number);
}
// Returns the address 10.<home>.<high byte of id>.<low byte of id>:7946. `home` is the number of
// times that the node has changed its address; see Links::move. The first octet increases by one
// for every 65,536 nodes.
inline Endpoint endpoint_of(NodeId node, std::uint8_t home = 0) {
  const std::size_t number = index_of(node);
  return {IpAddress::v4(static_cast<std::uint8_t>(10 + (number >> 16)), home,
                        static_cast<std::uint8_t>(number >> 8),
                        static_cast<std::uint8_t>(number & 0xff)),
          node_port};
}
// Returns the node that has or had this address, or nullopt if no node can have it.
inline std::optional<NodeId> node_at(const Endpoint& endpoint, std::size_t nodes) {
  const Bytes octets = endpoint.address.bytes();
  if (octets.size() != 4 || endpoint.port != node_port) return std::nullopt;
  const auto octet = [&](std::size_t at) { return std::to_integer<std::size_t>(octets[at]); };
  if (octet(0) < 10) return std::nullopt;
  const std::size_t number = (octet(0) - 10) << 16 | octet(2) << 8 | octet(3);
  if (number >= nodes) return std::nullopt;
  return node_id(number);
}

}  // namespace starling::sim
