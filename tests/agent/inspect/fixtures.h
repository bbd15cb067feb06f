// Records and reports for the tests of `starling inspect`.
#pragma once

#include "agent/inspect/report.h"

namespace starling::agent::inspect {

// No program listens on port 1.
inline const Endpoint closed_port{IpAddress::v4(127, 0, 0, 1), 1};

inline Record record_in(MemberState state, std::uint32_t incarnation = 1, std::string meta = {}) {
  return {state, Incarnation{incarnation}, closed_port, std::move(meta)};
}

// The views have the addresses A, B and so on.
inline Report report_of(const std::vector<Table>& tables) {
  std::vector<View> views;
  for (const Table& table : tables)
    views.push_back({std::string(1, static_cast<char>('A' + views.size())), table});
  Report report;
  report.set_views(std::move(views));
  return report;
}

}  // namespace starling::agent::inspect
