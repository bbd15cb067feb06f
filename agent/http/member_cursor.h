// The members that a request asks for, found in portions.
//
// `?status=alive&name=web-.*&tag=role=web`: Serf's expressions, anchored; `tag` may be repeated.
// `&from=ROW` begins at a row of the mirror. Nothing is collected first: who is a member all the
// while is found once, others perhaps. Control thread only.
#pragma once

#include <expected>
#include <string>

#include "agent/http/exchange.h"
#include "agent/loop/event_loop.h"
#include "agent/members/filter.h"
#include "agent/members/mirror.h"

namespace starling::agent {

class MemberCursor {
 public:
  // A portion ends after so many rows, or so much time if expressions take long.
  static constexpr std::size_t portion_rows = 1024;
  static constexpr Duration portion_time = std::chrono::microseconds(500);

  // The error says what is wrong with the request.
  static std::expected<MemberCursor, std::string> from(const HttpRequest& request,
                                                       const MembersMirror& members);

  // Calls visit(const MemberView&) for those of a portion; it says whether to go on. False: that
  // was the last row.
  template <class Visit>
  bool visit_portion(Visit&& visit);
  // The row to go on with.
  std::uint32_t row() const { return walk_.row(); }
  // Whether this one is wanted, for news of single members.
  bool wants(const MemberView& member) {
    filter_.go_on();
    return filter_.matches(member);
  }

 private:
  MemberCursor(MemberFilter filter, const MembersMirror& members, std::uint32_t row)
      : filter_(std::move(filter)), members_(&members), walk_(row) {}

  MemberFilter filter_;
  const MembersMirror* members_;
  MembersMirror::Walk walk_;
};

template <class Visit>
bool MemberCursor::visit_portion(Visit&& visit) {
  filter_.go_on();
  const Instant until = EventLoop::now() + portion_time;
  bool go_on = true;
  for (std::size_t rows = 0; rows < portion_rows && go_on; ++rows) {
    if (rows > 0 && EventLoop::now() > until) break;  // an expression may take milliseconds
    const auto look = [&](const MemberView& member) {
      if (filter_.matches(member)) go_on = visit(member);
    };
    if (!members_->visit_more(walk_, 1, look)) return false;
  }
  return true;
}

}  // namespace starling::agent
