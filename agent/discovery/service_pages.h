// What the HTTP door tells about services: their list, their instances, and targets for Prometheus.
//
// A balancer wants the healthy, monitoring wants the sick: targets are also those that have failed
// or are down, until they are forgotten, so that somebody is told. Who has left is gone. Answers
// come in portions, as of members (agent/http/member_cursor.h). Owned by Discovery, control thread
// only.
#pragma once

#include "agent/discovery/service_index.h"
#include "agent/http/routes.h"
#include "agent/members/mirror.h"

namespace starling::agent {

class ServicePages {
 public:
  static constexpr std::size_t page_instances_max = 1000;
  static constexpr std::size_t sample_max = 1000;

  // Both outlive the pages.
  ServicePages(const MembersMirror& members, const ServiceIndex& services)
      : members_(members), services_(services) {}
  void add_to(HttpRoutes& routes);

 private:
  void services(const HttpDone& done) const;
  void instances(const HttpRequest& request, const HttpDone& done) const;
  void targets(const HttpRequest& request, const HttpDone& done) const;

  const MembersMirror& members_;
  const ServiceIndex& services_;
};

}  // namespace starling::agent
