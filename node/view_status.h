// How far discovery can rely on the node's member list.
#pragma once

#include <functional>
#include <string_view>

namespace starling::node {

struct ViewStatus {
  std::string_view incomplete = {};  // why members are missing; empty if the list is complete
  bool loading = false;              // the cause is a join that has not finished, and not a limit
  bool stale = false;                // the rows may be outdated
};
// Returns the current status, which is valid until the next poll.
using ViewSource = std::function<ViewStatus()>;

inline ViewStatus complete_view() {
  return {};
}

}  // namespace starling::node
