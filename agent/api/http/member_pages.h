// HTTP routes for members: lists, single members, and counts by tag.
//
// Lists and summaries walk the mirror in batches, so a million members neither block the event loop
// nor need extra memory. Owned by Servers; control thread only. Bound: lists_max concurrent full
// lists.
#pragma once

#include <memory>

#include "agent/api/backend.h"
#include "agent/api/http/routes.h"

namespace starling::agent {

class MemberPages {
 public:
  static constexpr std::size_t page_members_max = 1000;
  static constexpr std::size_t lists_max = 4;
  // A summary reports the values_reported_max most common values of a tag and combines the rest. It
  // tracks at most values_max distinct values; further values count toward the rest.
  static constexpr std::size_t values_reported_max = 100;
  static constexpr std::size_t values_max = 8192;

  // `backend` must outlive this object.
  explicit MemberPages(Backend& backend) : mirror_(backend.members()), backend_(&backend) {}
  // Serves only lists and summaries. `mirror` must outlive this object.
  explicit MemberPages(MembersMirror& mirror) : mirror_(mirror) {}
  void add_to(HttpRoutes& routes);

 private:
  void members(const HttpRequest& request, const HttpDone& done);
  void member(const HttpRequest& request, const HttpDone& done);
  void summary(const HttpRequest& request, const HttpDone& done);

  MembersMirror& mirror_;
  Backend* backend_ = nullptr;
  // number of full lists in progress
  std::shared_ptr<std::size_t> lists_ = std::make_shared<std::size_t>(0);
};

}  // namespace starling::agent
