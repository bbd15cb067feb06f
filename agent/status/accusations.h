// Tracks the suspicions that this agent observes, and counts how often each member has accused
// others, that is, started or confirmed a suspicion.
//
// A member that accuses many others is usually unhealthy itself. The input is the engine's traces,
// which may be dropped. Owned by Servers; control thread only. Tracks at most names_max accusers
// and names_max suspicions.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/member_names.h"
#include "core/api/events.h"
#include "node/member/base/callback_list.h"

namespace starling::agent {

class Accusations {
 public:
  static constexpr std::size_t names_max = 4096;
  static constexpr Duration window = std::chrono::hours(1);

  struct Change {
    std::string_view what;  // "suspected", "confirmed", "refuted", "dead", "gone"
    std::string_view name;
    std::string_view by;  // the accuser; empty if there is none or it is the member itself
  };
  // Records the event if it is a relevant trace.
  void apply(const Event& event);
  CallbackList<const Change&>& changes() { return changes_; }

  struct Accuser {
    std::string_view name;
    std::uint64_t times = 0;  // in about the last hour
  };
  // Returns the most frequent accusers first. The names are valid until the next apply().
  std::vector<Accuser> accusers(Instant now, std::size_t limit) const;

 private:
  void accuse(Instant at, const Change& change);
  void end(const Change& change);
  void rotate_window(Instant now);

  // Accusations in the previous and the current window.
  struct Count {
    std::uint64_t before = 0, now = 0;
  };
  std::map<std::string, Count, std::less<>> accusers_;
  Instant window_began_{};
  std::set<std::string, std::less<>> suspected_;
  CallbackList<const Change&> changes_;
};

}  // namespace starling::agent
