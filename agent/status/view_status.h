// How far discovery can rely on the agent's member list.
#pragma once

#include <functional>
#include <string_view>

namespace starling::agent {

struct ViewStatus {
  std::string_view incomplete = {};  // why members are missing; empty if the list is complete
  bool loading = false;              // the cause is a join that has not finished, and not a limit
  bool stale = false;                // see ContactMonitor
};
// Returns the current status, which is valid until control returns to the event loop.
using ViewSource = std::function<ViewStatus()>;

inline ViewStatus complete_view() {
  return {};
}

}  // namespace starling::agent
