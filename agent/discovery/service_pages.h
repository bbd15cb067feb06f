// HTTP endpoints for services: the service list, instances, and Prometheus targets.
//
// Monitoring needs unhealthy instances too, so targets include those that are failed or down until
// they are reaped. Members that have left are omitted. Responses are streamed in batches, like
// member lists (agent/http/member_cursor.h). Owned by Discovery; control thread only.
#pragma once

#include "agent/discovery/service_index.h"
#include "agent/http/routes.h"
#include "member/mirror/mirror.h"

namespace starling::agent {

class ServicePages {
 public:
  static constexpr std::size_t page_instances_max = 1000;
  static constexpr std::size_t sample_max = 1000;

  // Both arguments must outlive this object.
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
