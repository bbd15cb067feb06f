// Iterates in batches over the members that match a request's filters.
//
// In `?status=alive&name=web-.*&tag=role=web`, the values are anchored regular expressions, as in
// Serf; `tag` may be repeated. `&from=ROW` starts at that row of the MembersMirror. The cursor
// takes no snapshot: a member that exists throughout is visited exactly once, and other members may
// be missed. `?search=TEXT` needs that text in the name, the address or a KEY=VALUE, in any case.
// Control thread only.
#pragma once

#include <expected>
#include <string>

#include "agent/api/http/exchange.h"
#include "agent/api/member_filter.h"
#include "agent/base/event_loop.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent {

class MemberCursor {
 public:
  // A batch ends after this many rows, or after this time if the expressions are slow.
  static constexpr std::size_t batch_rows = 1024;
  static constexpr Duration batch_time = std::chrono::microseconds(500);

  // Returns an error message if the request's filters are invalid.
  static std::expected<MemberCursor, std::string> from(const HttpRequest& request,
                                                       const MembersMirror& members);

  // Calls visit(const MemberView&) for each matching member of the next batch, until `visit`
  // returns false. Returns false after the last row.
  template <class Visit>
  bool visit_batch(Visit&& visit);
  // The next row to visit.
  std::uint32_t row() const { return walk_.row(); }
  // Applies the filter to one member, for change notifications.
  bool accepts(const MemberView& member) {
    filter_.clear_cache();
    return matches(member);
  }

 private:
  MemberCursor(MemberFilter filter, const MembersMirror& members, std::uint32_t row)
      : filter_(std::move(filter)), members_(&members), walk_(row) {}
  bool matches(const MemberView& member);

  std::string search_;  // in lower case
  MemberFilter filter_;
  const MembersMirror* members_;
  MembersMirror::Walk walk_;
};

template <class Visit>
bool MemberCursor::visit_batch(Visit&& visit) {
  filter_.clear_cache();
  const Instant until = EventLoop::now() + batch_time;
  bool keep_going = true;
  for (std::size_t rows = 0; rows < batch_rows && keep_going; ++rows) {
    if (rows > 0 && EventLoop::now() > until) break;  // one match may take milliseconds
    const auto visit_if_matching = [&](const MemberView& member) {
      if (matches(member)) keep_going = visit(member);
    };
    if (!members_->visit_more(walk_, 1, visit_if_matching)) return false;
  }
  return true;
}

}  // namespace starling::agent
