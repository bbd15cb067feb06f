// TableLimit: decides whether a limit of the engine keeps the member table from being right.
//
// The verdict lasts until the table has space and a later comparison with a peer has reached no
// limit, or until all peers have left. A plain value.
#pragma once

#include <string_view>

#include "core/api/counters.h"

namespace starling::node {

class TableLimit {
 public:
  explicit TableLimit(std::uint32_t members_max) : members_max_(members_max) {}

  // Takes the engine's latest statistics. Call about once per second while needs_checks().
  void check(const Stats& stats);
  bool needs_checks() const { return was_full_ || !name_.empty(); }
  // Returns the name of the limit in docs/reference/limits.md, or "" if the table is right.
  std::string_view name() const { return name_; }

 private:
  const std::uint32_t members_max_;
  std::string_view name_;
  std::uint64_t members_refused_ = 0, tags_refused_ = 0;
  std::uint64_t comparisons_ = 0;  // completed when the table last lacked space
  bool was_full_ = false;
  bool isolated_ = false;  // peers have failed, and none has been alive since
};

}  // namespace starling::node
