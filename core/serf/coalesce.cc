#include "core/serf/coalesce.h"

namespace starling {

bool LastReported::report(const std::string& name, MemberEventKind kind) {
  if (newer_.size() >= names_max_ / 2) {
    older_.swap(newer_);
    newer_.clear();
  }
  newer_.insert(older_.extract(name));
  const auto [at, added] = newer_.try_emplace(name, kind);
  return std::exchange(at->second, kind) != kind || added || kind == MemberEventKind::update;
}

}  // namespace starling
