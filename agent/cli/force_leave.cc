#include <algorithm>

#include "agent/cli/command.h"
#include "node/fleet/request_server.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

struct ForceLeaveFlags {
  RpcFlags rpc;
  FormatFlag format;
  bool prune = false;
  FlagSet flags() {
    FlagSet set;
    set.boolean({"prune", "", "Also remove the member from all member lists immediately."}, prune);
    format.define(set);
    rpc.define(set);
    return set;
  }
};

Help force_leave_help() {
  ForceLeaveFlags options;
  return help_text(
      "force-leave [options] name",
      "  Marks a failed member as left, so that the cluster stops trying to reconnect\n"
      "  to it. A member that is still alive rejoins automatically.\n"
      "\n"
      "  The name cell:NAME makes the fleet forget the unreachable cell NAME.\n",
      options.flags());
}

// Serf accepts any name. In a flat cluster, cell:NAME is an ordinary member name.
std::optional<std::string> force_leave_error(RpcClient& client, const ForceLeaveRequest& request) {
  const std::string& name = request.node;
  if (name.starts_with(fleet::cell_name_prefix) && !own_cell(client).empty()) {
    const auto list = client.call(CellsRequest{});
    if (!list) return "Error listing cells: " + list.error().text;
    const std::string cell = name.substr(fleet::cell_name_prefix.size());
    const auto found = std::ranges::find(list->cells, cell, &CellStatus::name);
    // The agent judges an unknown cell, whose members it or a directory may still list.
    if (found != list->cells.end() && found->bridges > 0)
      return "Error force leaving: cell " + go_quote(cell) + " is reachable; stop its agents first";
    return std::nullopt;
  }
  const auto known = is_known(client, name);
  // The request needs no directory, so it is sent if none can confirm the name.
  if (!known || *known) return std::nullopt;
  const std::string error = "Error force leaving: unknown member " + go_quote(name);
  // A directory that has restarted lacks departed members, which other agents may still list.
  if (own_cell(client).empty() || !client.call(request)) return error;
  return error + "; agents that still listed it have received the request";
}

int run_force_leave(std::span<const std::string> arguments, Console& console) {
  ForceLeaveFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, force_leave_help(), console);
  if (!positional) return positional.error();
  if (positional->size() != 1) {
    return refuse("A node name must be specified to force leave.", force_leave_help(), console);
  }
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  const ForceLeaveRequest request{.node = positional->front(), .prune = options.prune};
  if (!console.as_serf) {
    if (const auto error = force_leave_error(*client, request)) return console.fail(*error);
  }
  const auto done = client->call(request);
  if (!done) {
    return console.fail("Error force leaving: " + done.error().text);
  }
  if (options.format.json()) {
    print_json(console.out, {{"member", positional->front()}, {"prune", options.prune}});
  }
  return 0;
}

}  // namespace

Command force_leave_command() {
  return {"force-leave", "Mark a failed member as left", force_leave_help(), run_force_leave};
}

}  // namespace starling::agent::cli
