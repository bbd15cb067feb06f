#include "agent/status/cell_report.h"

#include <utility>

namespace starling::agent {
namespace {

nlohmann::ordered_json cell_totals_json(const CellTotals& totals) {
  return {{"cells", totals.cells},
          {"cells_unreachable", totals.cells_unreachable},
          {"alive", totals.alive},
          {"failed", totals.failed},
          {"unreachable", totals.unreachable}};
}

}  // namespace

void CellTotals::add(const CellStatus& cell) {
  ++cells;
  if (cell.bridges == 0) ++cells_unreachable;
  (cell.bridges == 0 ? unreachable : alive) += cell.alive;
  failed += cell.failed;
}

CellTotals cell_totals(std::span<const CellStatus> cells) {
  CellTotals totals;
  for (const CellStatus& cell : cells) totals.add(cell);
  return totals;
}

std::map<std::string, CellTotals> zone_totals(std::span<const CellStatus> cells) {
  std::map<std::string, CellTotals> zones;
  for (const CellStatus& cell : cells) zones[cell.zone].add(cell);
  return zones;
}

std::string_view cell_status_text(const CellStatus& cell) {
  return cell.bridges == 0 ? "unreachable" : "reachable";
}

nlohmann::ordered_json cells_json(const CellsResponse& response) {
  auto zones = nlohmann::ordered_json::array(), cells = nlohmann::ordered_json::array();
  for (const auto& [name, totals] : zone_totals(response.cells)) {
    nlohmann::ordered_json zone = {{"name", name}};
    zone.update(cell_totals_json(totals));
    zones.push_back(std::move(zone));
  }
  for (const CellStatus& cell : response.cells) {
    const CellTotals members = cell_totals({&cell, 1});
    cells.push_back({{"name", cell.name},
                     {"zone", cell.zone},
                     {"status", cell_status_text(cell)},
                     {"alive", members.alive},
                     {"failed", members.failed},
                     {"unreachable", members.unreachable},
                     {"bridges", cell.bridges}});
  }
  return {{"cell", response.cell},
          {"total", cell_totals_json(cell_totals(response.cells))},
          {"zones", std::move(zones)},
          {"cells", std::move(cells)}};
}

}  // namespace starling::agent
