#include "node/cell_assignment.h"

namespace starling::node {

CellAssignment::CellAssignment(Parts parts)
    : parts_(std::move(parts)),
      targets_(parts_.options.start_join),
      channels_(parts_.member, parts_.roles.seed) {
  const std::vector<std::string>& retried = parts_.options.retry_join;
  targets_.insert(targets_.end(), retried.begin(), retried.end());
  attempt_.after({});
}

void CellAssignment::resolve_seeds() {
  if (lookups_ == targets_.size()) return ask_seeds();
  const std::string& target = targets_[lookups_++];
  const auto resolved = [this, &target](const member::Lookup::Answer& found) {
    if (found) seeds_.insert(seeds_.end(), found->endpoints.begin(), found->endpoints.end());
    if (!found) parts_.warn("Failed to resolve " + target + ": " + found.error());
    resolve_seeds();
  };
  channels_.context().host.resolve(
      {.target = target, .default_port = parts_.default_port, .done = resolved});
}

void CellAssignment::ask_seeds() {
  const bool is_seed = std::erase_if(seeds_, parts_.is_own) > 0 || targets_.empty();
  fleet::FleetOptions options = parts_.roles;
  options.cell.clear();
  call_ = fleet::request_placement(
      channels_, options, std::exchange(seeds_, {}), [this, is_seed](const auto& placement) {
        if (placement) return finish(placement->cell);
        if (is_seed) return finish(parts_.options.zone + "-1");
        finish(std::unexpected(
            "no seed has assigned a cell: " + placement_error(*call_, placement.error()) +
            "; its response goes to the backbone port; if this agent is a seed, also list its own "
            "address"));
      });
}

void CellAssignment::finish(const Result& cell) {
  const bool exhausted = parts_.retries_max > 0 && retries_++ >= parts_.retries_max;
  if (cell || parts_.options.retry_join.empty() || exhausted) return parts_.done(cell);
  parts_.warn("Waiting for a cell: " + cell.error());
  lookups_ = 0;
  attempt_.after(parts_.options.retry_interval);
}

}  // namespace starling::node
