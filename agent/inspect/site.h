// Site: the HTTP routes of `starling inspect`: the agent's web page, member lists and metrics.
//
// All routes are GET routes that read the latest report, so an HTTP client cannot cause traffic to
// the cluster. Event loop thread only.
#pragma once

#include <string>
#include <vector>

#include "agent/api/http/event_stream.h"
#include "agent/api/http/member_pages.h"
#include "agent/api/http/routes.h"
#include "agent/base/log/log.h"
#include "agent/inspect/report.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent::inspect {

class Site {
 public:
  // `title` names the cluster on the page. `loop` and `log` must outlive the site.
  Site(EventLoop& loop, Log& log, const std::string& title);

  // The site must outlive the server that uses these routes.
  const HttpRoutes& routes() const { return routes_; }
  // Copies the report and sends the changes to open pages.
  void update(const Report& report);

 private:
  void add_routes(const std::string& title);
  void add_topics();
  HttpResponse member(const std::string& name) const;
  std::string stats() const;

  Report report_;
  std::vector<Problem> problems_;
  std::vector<std::string> suspected_;
  MembersMirror mirror_;
  CallbackList<const Report&> updates_;
  MemberPages member_pages_{mirror_};
  BacklogPool backlogs_;
  EventStreams streams_;
  HttpRoutes routes_;
};

}  // namespace starling::agent::inspect
