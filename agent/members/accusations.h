// Who accuses whom: the suspicions that begin and end here, and who accuses most.
//
// One member that accuses many is most often ill itself. Fed by the engine's traces, as far as they
// come. Owned by Doors, control thread only. Bounds: names_max accusers and as many suspicions;
// further ones are not counted.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/callback_list.h"
#include "core/api/events.h"

namespace starling::agent {

class Accusations {
 public:
  static constexpr std::size_t names_max = 4096;
  static constexpr Duration window = std::chrono::hours(1);

  struct Change {
    std::string_view what;  // "suspected", "confirmed", "refuted", "dead", "gone"
    std::string_view name;
    std::string_view by;  // who says so; empty: nobody, or itself
  };
  // Takes note of traces.
  void apply(const Event& event);
  CallbackList<const Change&>& changes() { return changes_; }

  struct Accuser {
    std::string_view name;
    std::uint64_t times = 0;  // in about the last hour
  };
  // The most frequent first; valid until the next apply().
  std::vector<Accuser> accusers(Instant now, std::size_t most) const;

 private:
  void accuse(Instant at, const Change& change);
  void end(const Change& change);
  void turn(Instant now);

  // What was counted in the window before and in this one.
  struct Count {
    std::uint64_t before = 0, now = 0;
  };
  std::map<std::string, Count, std::less<>> accusers_;
  Instant window_began_{};
  std::set<std::string, std::less<>> suspected_;
  CallbackList<const Change&> changes_;
};

}  // namespace starling::agent
