// An in-memory snapshot for tests.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <string_view>

#include "io/storage/state_files.h"
#include "node/state/recovery.h"

namespace starling::io {

inline node::ReadAt reading(std::string_view text) {
  return [text](std::uint64_t offset,
                std::span<char> buffer) -> std::expected<std::size_t, std::string> {
    if (offset >= text.size()) return 0;
    const std::string_view rest = text.substr(static_cast<std::size_t>(offset), buffer.size());
    std::ranges::copy(rest, buffer.begin());
    return rest.size();
  };
}

inline node::Recovered recover_text(std::string_view text,
                                    const node::RecoveryOptions& options = {}) {
  auto recovered = node::recover(reading(text), options);
  return recovered ? std::move(*recovered) : node::Recovered{};
}

inline std::map<std::string, std::string> nodes_of(const node::Recovered& recovered) {
  std::map<std::string, std::string> nodes;
  for (const node::SnapshotNode& node : recovered.nodes) nodes[node.name] = node.address;
  return nodes;
}

}  // namespace starling::io
