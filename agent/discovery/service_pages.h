// HTTP endpoints for services: the service list, instances, and Prometheus targets.
//
// Monitoring needs unhealthy instances too, so targets include those that are failed or down until
// they are reaped. Members that have left are omitted. Responses are streamed in batches, like
// member lists (agent/api/http/member_cursor.h). Owned by Discovery; control thread only.
#pragma once

#include "agent/api/http/routes.h"
#include "agent/discovery/service_index.h"
#include "node/member/mirror/mirror.h"
#include "node/view_status.h"

namespace starling::agent {

class ServicePages {
 public:
  static constexpr std::size_t page_instances_max = 1000;
  static constexpr std::size_t sample_max = 1000;

  // The references must outlive this object.
  ServicePages(const MembersMirror& members, const ServiceIndex& services,
               node::ViewSource view = node::complete_view)
      : members_(members), services_(services), view_(std::move(view)) {}
  void add_to(HttpRoutes& routes);

 private:
  // Wraps a handler: responds with 503 while the list is incomplete, and marks stale responses.
  HttpHandler guarded(HttpHandler handler) const;
  void services(const HttpDone& done) const;
  void instances(const HttpRequest& request, const HttpDone& done) const;
  void targets(const HttpRequest& request, const HttpDone& done) const;

  const MembersMirror& members_;
  const ServiceIndex& services_;
  const node::ViewSource view_;
};

}  // namespace starling::agent
