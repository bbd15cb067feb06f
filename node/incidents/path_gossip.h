// PathGossip: shares the degraded paths of all observers with all members.
//
// Each member keeps the paths with the lowest keys (a bottom-k sample), which fit in one datagram,
// and pushes them to random peers. It sends nothing while it knows none, 15 datagrams per second
// while they change, and otherwise three. Control thread only.
#pragma once

#include "core/base/rng.h"
#include "node/incidents/localize.h"
#include "node/member/member.h"

namespace starling::incidents {

HostId host_id(std::string_view name);
// Returns true for a member of a gateway, other than the agent itself.
bool is_hosted(const Versions& versions);

struct SharedPath {
  static constexpr Duration tick = std::chrono::milliseconds(100);

  HostId observer = 0, target = 0;
  PathState state = PathState::healthy;
  bool narrow = false;        // it drops large packets; such an entry has no state
  std::uint16_t version = 0;  // a serial number (RFC 1982)
  std::uint16_t ticks_left = 0;

  static constexpr const char* label = "shared_path";
  static void fields(auto& self, auto&& field) {
    field("observer", self.observer);
    field("target", self.target);
    field("state", self.state, field::Number{.max = std::to_underlying(PathState::unreachable)});
    field("narrow", self.narrow);
    field("version", self.version);
    field("ticks_left", self.ticks_left, field::Number{.max = 1200});
  }
};

struct SharedPaths {
  static constexpr std::size_t paths_max = 76;
  Packed<SharedPath> paths;

  static constexpr const char* label = "shared_paths";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::shared_paths, field::Constant{});
    field("paths", self.paths, field::Records{});
  }
};

class PathGossip {
 public:
  // `member` must outlive this object. `on_change` reports that degraded() may have changed.
  PathGossip(member::Member& member, std::uint64_t seed, std::function<void()> on_change);
  ~PathGossip() { member_.direct().read({DirectMessageKind::shared_paths}, {}); }

  void on_trace(const events::Trace& trace);
  // Shares a path from this member. Repeat it at each path_report_interval.
  void report(std::string_view target, PathState state, bool narrow);

  std::vector<DegradedPath> degraded() const;
  std::uint64_t key_max() const;  // see Evidence

 private:
  struct Entry {
    SharedPath path;
    Instant expires_at;
  };
  void merge(const SharedPath& path);
  void push();

  member::Member& member_;
  member::Context& context_ = member_.context();
  const std::function<void()> on_change_;
  Rng rng_;
  std::map<std::pair<std::uint64_t, bool>, Entry> entries_;  // by sample_key() and `narrow`
  Instant pushed_at_{}, changed_at_{};
  member::Timer push_{context_, [this] { push(); }};
};

}  // namespace starling::incidents
