// Recent history of each member as observed by this agent, for `explain` and `top`.
//
// Fed by engine traces and member events. Traces may be dropped, and observations of other shards
// or agents are not included. Owned by the agent; control thread only.
//
// Keeps the names_max most recently updated members, the newest events_max entries of each, and
// accusers_max accusers per active suspicion.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "agent/base/member_names.h"
#include "core/api/detection.h"
#include "core/api/events.h"

namespace starling::agent {

class MemberHistory {
 public:
  static constexpr std::size_t names_max = 4096;
  static constexpr std::size_t events_max = 16;
  static constexpr std::size_t accusers_max = 9;

  struct HistoryEntry {
    Instant at{};
    std::string text;  // "suspected by b, incarnation 3"
  };
  // This node's last completed probe of the member.
  struct Probe {
    Instant at{};
    std::string result;  // "acked", "acked over TCP", "unanswered"
    std::optional<Duration> round_trip;
  };
  struct Suspicion {
    Instant since{};
    std::uint64_t incarnation = 0;
    std::vector<std::string> accusers;  // in order; the first started the suspicion
  };
  struct Death {
    Instant at{};
    std::string from;  // the member that declared the death
    std::uint64_t incarnation = 0;
  };
  struct Member {
    std::deque<HistoryEntry> entries;  // oldest first
    std::uint64_t dropped = 0;         // number of older entries discarded
    std::optional<Probe> probe;
    std::string path;  // the state of the path from this agent, while it is degraded
    std::optional<Suspicion> suspicion;  // the active suspicion
    std::optional<Death> death;          // the last death; cleared when the member is alive again
  };

  // A period in which a member that this node observes did not ack heartbeats.
  struct HeartbeatGap {
    std::string name;
    Instant ended{};
    Duration length{};
  };
  static constexpr std::size_t silences_max = 5;

  // Records traces and member events.
  void apply(const Event& event);

  // Returns nullptr if the member has no history or was evicted. Valid until the next apply().
  const Member* find(std::string_view name) const;
  std::size_t size() const { return members_.size(); }
  // Returns up to `limit` active suspicions, in no particular order.
  std::vector<std::pair<std::string_view, const Suspicion*>> suspicions(std::size_t limit) const;

  // Returns the longest heartbeat gaps of the last 24 hours, longest first: at most one per member
  // and silences_max in total.
  std::vector<HeartbeatGap> silences(Instant now) const;

 private:
  struct Entry {
    Member member;
    std::list<std::string>::iterator lru_position;
  };
  struct Hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view text) const {
      return std::hash<std::string_view>()(text);
    }
  };
  Member& touch(std::string_view name);
  void record_heartbeat_gap(Instant at, const events::Trace& trace);
  void on_trace(Instant at, const events::Trace& trace);

  std::deque<std::vector<HeartbeatGap>>
      heartbeat_gaps_;            // the longest gaps of each hour, newest last
  Instant hour_{};                // start of the newest hour
  std::list<std::string> names_;  // LRU order, most recent first
  std::unordered_map<std::string, Entry, Hash, std::equal_to<>> members_;
};

}  // namespace starling::agent
