#include "agent/cell_assignment.h"

#include "agent/base/random_seed.h"
#include "agent/cells.h"
#include "io/advertise.h"

namespace starling::agent {
namespace {

using AssignedCell = std::expected<std::string, std::string>;

class Assignment {
 public:
  Assignment(const AssignmentInputs& inputs, EngineRunner& engine) : in_(inputs), engine_(engine) {
    const std::vector<std::string>& retried = in_.config.retry_join;
    targets_.insert(targets_.end(), retried.begin(), retried.end());
    engine_.join_commands().allow(targets_);
  }

  AssignedCell run() {
    const Config& config = in_.config;
    for (int retries = 0;; ++retries) {
      const AssignedCell cell = attempt();
      const bool exhausted = config.retry_max_attempts > 0 && retries >= config.retry_max_attempts;
      if (cell || in_.stopping || config.retry_join.empty() || exhausted) return cell;
      in_.warn("Waiting for a cell: " + cell.error());
      const Instant until = EventLoop::now() + config.retry_interval;
      wait([&] { return EventLoop::now() >= until; });
    }
  }

 private:
  void wait(const std::function<bool()>& done) {
    while (!done() && !in_.stopping) engine_.loop().run_once(std::chrono::milliseconds(100));
  }

  std::vector<Endpoint> resolve() {
    std::vector<Endpoint> seeds;
    for (const std::string& target : targets_) {
      const auto answer = std::make_shared<std::optional<Lookup::Answer>>();
      engine_.member().context().host.resolve(
          {.target = target, .default_port = in_.bind.port, .done = [answer](const auto& found) {
             *answer = found;
           }});
      wait([&] { return answer->has_value(); });
      const Lookup::Answer found = answer->value_or(std::unexpected("interrupted"));
      if (found) seeds.insert(seeds.end(), found->endpoints.begin(), found->endpoints.end());
      if (!found) in_.warn("Failed to resolve " + target + ": " + found.error());
    }
    return seeds;
  }

  AssignedCell attempt() {
    std::vector<Endpoint> seeds = resolve();
    const bool is_seed = remove_own_addresses(seeds, {in_.bind, in_.advertise}) || targets_.empty();
    fleet::FleetOptions options = fleet_options(in_.config, in_.advertise);
    options.cell.clear();
    std::optional<std::expected<fleet::Placement, std::string>> result;
    const auto call = fleet::request_placement(channels_, options, std::move(seeds),
                                               [&](const auto& placement) { result = placement; });
    wait([&] { return result.has_value(); });
    if (!result) return std::unexpected("interrupted while waiting for a cell");
    if (*result) return (*result)->cell;
    if (is_seed) return in_.config.zone + "-1";
    return std::unexpected(
        "no seed has assigned a cell: " + placement_error(*call, result->error()) +
        "; its response goes to the backbone port; if this agent is a seed, also list its own "
        "address");
  }

  const AssignmentInputs& in_;
  EngineRunner& engine_;
  std::vector<std::string> targets_ = in_.config.start_join;
  fleet::Channels channels_{engine_.member(), random_seed()};
};

}  // namespace

AssignedCell assigned_cell(const AssignmentInputs& inputs) {
  if (fleet::is_valid_cell_name(inputs.earlier) &&
      fleet::is_assigned_in(inputs.earlier, inputs.config.zone))
    return inputs.earlier;
  const auto engine = inputs.backbone.start({}, nullptr);
  if (!engine) return std::unexpected(engine.error());
  const AssignedCell cell = Assignment(inputs, **engine).run();
  inputs.backbone.stop_backbone();
  return cell;
}

}  // namespace starling::agent
