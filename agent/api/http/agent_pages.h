// HTTP routes for the agent itself: identity, statistics, their history, suspicions, network
// coordinates and its list of cells.
//
// Only /v1/cells and /v1/incidents send packets. Owned by Servers; control thread only.
#pragma once

#include <functional>
#include <string>

#include "agent/api/backend.h"
#include "agent/api/http/routes.h"
#include "agent/config/config.h"
#include "agent/status/accusations.h"
#include "agent/status/history.h"
#include "agent/status/stats_history.h"

namespace starling::agent {

// Properties that are constant while the agent runs.
struct AgentProperties {
  std::string bind, advertise;
  std::string io;
  unsigned shards = 1;
  std::uint64_t memory_reserved = 0;  // bytes
};

class AgentPages {
 public:
  static constexpr std::size_t suspicions_max = 100;
  static constexpr std::size_t coordinates_max = 500;

  // All dependencies must outlive this object.
  struct Parts {
    const Config& config;
    const AgentProperties& facts;
    Backend& backend;
    const MemberHistory& history;
    const Accusations& accusations;
    const StatsHistory& readings;
  };
  explicit AgentPages(const Parts& parts) : parts_(parts) {}
  void add_to(HttpRoutes& routes);

  // Passes the output of `starling top -format json` to `done`, as a single line.
  void stats(std::function<void(const std::string& json)> done) const;

 private:
  void agent(const HttpRequest& request, const HttpDone& done) const;
  void list_incidents(const HttpRequest& request, const HttpDone& done) const;
  void cells(const HttpRequest& request, const HttpDone& done) const;
  void history(const HttpRequest& request, const HttpDone& done) const;
  void suspicions(const HttpRequest& request, const HttpDone& done) const;
  void coordinates(const HttpRequest& request, const HttpDone& done) const;

  const Parts parts_;
};

}  // namespace starling::agent
