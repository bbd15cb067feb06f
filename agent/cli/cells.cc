#include "agent/cli/columns.h"
#include "agent/cli/command.h"
#include "agent/cli/top_view.h"
#include "agent/status/cell_report.h"

namespace starling::agent::cli {
namespace {

Help cells_help() {
  RequestFlags options;
  return help_text("cells [options]",
                   "  Lists the cells of the fleet with their zone, status, members and bridges.\n"
                   "  A cell without a live bridge is unreachable: its members fail unless they\n"
                   "  respond. The member counts of other cells can be a minute old.\n",
                   options.flags());
}

void print_cell_table(const CellsResponse& response, Console& console) {
  Columns columns;
  columns.add({{"Cell"}, {"Zone"}, {"Status"}, {"Alive"}, {"Failed"}, {"Bridges"}});
  for (const CellStatus& cell : response.cells) {
    const std::string status(cell_status_text(cell));
    Row fields{{cell.name},
               {cell.zone.empty() ? "-" : cell.zone},
               {status, color_of_status(status)},
               {cell.bridges == 0 ? "-" : std::to_string(cell.alive)},
               {std::to_string(cell.failed), cell.failed > 0 ? Color::red : Color::none},
               {std::to_string(cell.bridges)}};
    if (cell.name == response.cell) fields.push_back({"(this agent)"});
    columns.add(fields);
  }
  columns.print(console.out, console.colored);
  console.out << "\n\n" << cell_totals_text(cell_totals(response.cells), console.colored) << "\n";
}

int run_cells(std::span<const std::string> arguments, Console& console) {
  RequestFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, cells_help(), console);
  if (!positional) return positional.error();
  const auto response = call_agent(options.rpc, console, "Error listing cells", CellsRequest{});
  if (!response) return 1;
  if (options.format.json()) {
    print_json(console.out, cells_json(*response));
  } else if (response->cell.empty()) {
    console.out << "This cluster has no cells: the agent runs without -cell.\n";
  } else {
    print_cell_table(*response, console);
  }
  return 0;
}

}  // namespace

Command cells_command() {
  return {"cells", "List the zones and cells of the fleet", cells_help(), run_cells};
}

}  // namespace starling::agent::cli
