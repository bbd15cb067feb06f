// Where services are: the index of who offers them, the name server, and the checks of our own.
//
// Owns these and connects them, so that Doors has one member for all. Owned by Doors, control
// thread only.
#pragma once

#include <expected>
#include <memory>
#include <optional>
#include <string>

#include "agent/cluster/backend.h"
#include "agent/config/config.h"
#include "agent/discovery/dns_server.h"
#include "agent/discovery/service_checks.h"
#include "agent/discovery/service_index.h"
#include "agent/discovery/service_pages.h"

namespace starling::agent {

class Discovery {
 public:
  // All outlive it.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Backend& backend;
  };
  // The error says why the name server cannot listen.
  static std::expected<std::unique_ptr<Discovery>, std::string> open(const Parts& parts);
  Discovery(const Discovery&) = delete;
  Discovery& operator=(const Discovery&) = delete;

  // nullptr: not configured.
  const DnsServer* dns() const { return dns_.get(); }
  void add_to(HttpRoutes& routes);
  // Lines for Prometheus: which of our own services are up.
  std::string metrics() const;
  // After the configuration has changed.
  void reload();

 private:
  explicit Discovery(const Parts& parts);

  const Parts parts_;
  // Without a door that asks them nobody pays for them.
  std::optional<ServiceIndex> services_;
  std::optional<ServicePages> pages_;
  std::optional<DnsAnswers> answers_;
  std::unique_ptr<DnsServer> dns_;
  ServiceChecks checks_;
  CallbackHandle own_tags_;
};

}  // namespace starling::agent
