// Totals and JSON of a list of cells, for `cells`, `top` and GET /v1/cells. Pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include <nlohmann/json.hpp>

#include "agent/host/requests.h"

namespace starling::agent {

struct CellTotals {
  std::uint64_t cells = 0, cells_unreachable = 0;
  // Members. Those that an unreachable cell last reported as alive count only as `unreachable`.
  std::uint64_t alive = 0, failed = 0, unreachable = 0;

  void add(const CellStatus& cell);
};
CellTotals cell_totals(std::span<const CellStatus> cells);
std::map<std::string, CellTotals> zone_totals(std::span<const CellStatus> cells);

// Returns "reachable" or "unreachable".
std::string_view cell_status_text(const CellStatus& cell);
// Returns the response of GET /v1/cells; see docs/reference/http-api.md.
nlohmann::ordered_json cells_json(const CellsResponse& response);

}  // namespace starling::agent
