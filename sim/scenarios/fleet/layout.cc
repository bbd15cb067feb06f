#include "sim/scenarios/fleet/layout.h"

#include <charconv>

#include "sim/world/random.h"

namespace starling::sim {

namespace {

constexpr std::string_view agent_prefix = "worker-";

std::string hex_digits(Random& source, std::size_t count) {
  std::string digits(count, '0');
  for (char& digit : digits) digit = "0123456789abcdef"[source.below(16)];
  return digits;
}

}  // namespace

std::size_t FleetLayout::first_of(std::size_t cell) const {
  const std::size_t full = std::min(cell, full_cells());
  return full * cell_size + (cell - full) * reduced_size;
}

std::size_t FleetLayout::cell_of(std::size_t agent) const {
  const std::size_t in_full = full_cells() * cell_size;
  return agent < in_full ? agent / cell_size : full_cells() + (agent - in_full) / reduced_size;
}

std::string FleetLayout::zone_name(std::size_t agent) const {
  return std::string("eu-west-1") + static_cast<char>('a' + zone_of(agent));
}

std::string FleetLayout::name_of(std::size_t agent) const {
  return std::string(agent_prefix) + std::to_string(10'000'000 + agent).substr(1) + ".prod." +
         zone_name(agent);
}

std::optional<std::size_t> FleetLayout::agent_named(std::string_view name) const {
  if (!name.starts_with(agent_prefix)) return std::nullopt;
  std::size_t agent = SIZE_MAX;
  std::from_chars(name.data() + agent_prefix.size(), name.data() + name.size(), agent);
  return agent < agents() ? std::optional(agent) : std::nullopt;
}

member::Tags FleetLayout::tags_of(std::size_t agent) const {
  Random source = Random(agent).fork("tags");
  return {{"detect", "1s"},
          {"zone", zone_name(agent)},
          {"rack", std::to_string(rack_of(agent))},
          {"id", hex_digits(source, 32)},
          {"instance", hex_digits(source, 19)},
          {"build", hex_digits(source, 16)},
          {"version", "2.41.7"},
          {std::string(has_service(agent) ? service_tag : "svc.web"), "8443"}};
}

}  // namespace starling::sim
