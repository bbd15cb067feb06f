// List: the incidents of a member, with their history. It turns the current findings of each source
// into starts and ends, and logs both. Control thread only.
#pragma once

#include "node/incidents/incident.h"
#include "node/member/base/callback_list.h"
#include "node/member/commands/timer.h"

namespace starling::incidents {

enum class Source : std::uint8_t { cluster, backbone, bridges, other_cells, node, host };

class List {
 public:
  // `context` must outlive the list.
  explicit List(member::Context& context) : context_(context) {}

  // Replaces the findings of a source. One with a start time has already been held elsewhere.
  // `patience` multiplies the hold time of a host or rack that is down.
  void set(Source source, std::vector<Incident> findings, int patience = 1, Duration hold_min = {});
  // Call if the result of `judge` may have changed.
  void update();
  void add_failure(std::string_view member, std::string cause);

  // Report::now_us is not set.
  const Report& report() const { return report_; }
  // Returns the open incidents of one source.
  std::vector<Incident> open(Source source) const;

  // Reports the start and the end of each incident. A callback must not call set().
  member::CallbackList<const Incident&> changes;
  // If set, it rewrites the open findings before they are combined.
  std::function<void(std::vector<Incident>&)> judge;

 private:
  struct Finding {
    Incident incident;
    Instant since, opens_at, closes_at = Instant::max();

    bool is_open(Instant now) const { return opens_at <= now && now < closes_at; }
  };

  Finding begin(Incident incident, Duration hold, std::span<const Finding> earlier) const;

  member::Context& context_;
  std::map<Source, std::vector<Finding>> findings_;  // combine() bounds each
  Report report_;
  member::Timer update_{context_, [this] { update(); }};
};

}  // namespace starling::incidents
