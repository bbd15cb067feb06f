#include "agent/cell_assignment.h"

#include "agent/base/random_seed.h"

namespace starling::agent {

CellAssignment::CellAssignment(Parts parts)
    : parts_(std::move(parts)),
      targets_(parts_.config.start_join),
      channels_(parts_.engine.member(), random_seed()) {
  const std::vector<std::string>& retried = parts_.config.retry_join;
  targets_.insert(targets_.end(), retried.begin(), retried.end());
  parts_.engine.join_commands().allow(targets_);
  attempt_.after({});
}

void CellAssignment::resolve_seeds() {
  if (lookups_ == targets_.size()) return ask_seeds();
  const std::string& target = targets_[lookups_++];
  const auto resolved = [this, &target](const Lookup::Answer& found) {
    if (found) seeds_.insert(seeds_.end(), found->endpoints.begin(), found->endpoints.end());
    if (!found) parts_.warn("Failed to resolve " + target + ": " + found.error());
    resolve_seeds();
  };
  channels_.context().host.resolve(
      {.target = target, .default_port = parts_.own.bind.port, .done = resolved});
}

void CellAssignment::ask_seeds() {
  const bool is_seed = remove_own_addresses(seeds_, parts_.own) || targets_.empty();
  fleet::FleetOptions options = fleet_options(parts_.config, parts_.own.advertise);
  options.cell.clear();
  call_ = fleet::request_placement(
      channels_, options, std::exchange(seeds_, {}), [this, is_seed](const auto& placement) {
        if (placement) return finish(placement->cell);
        if (is_seed) return finish(parts_.config.zone + "-1");
        finish(std::unexpected(
            "no seed has assigned a cell: " + placement_error(*call_, placement.error()) +
            "; its response goes to the backbone port; if this agent is a seed, also list its own "
            "address"));
      });
}

void CellAssignment::finish(const Result& cell) {
  const Config& config = parts_.config;
  const bool exhausted = config.retry_max_attempts > 0 && retries_++ >= config.retry_max_attempts;
  if (cell || config.retry_join.empty() || exhausted)
    return parts_.engine.loop().post([done = parts_.done, cell] { done(cell); });
  parts_.warn("Waiting for a cell: " + cell.error());
  lookups_ = 0;
  attempt_.after(config.retry_interval);
}

}  // namespace starling::agent
