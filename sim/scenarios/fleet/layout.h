// The shape of a simulated fleet: its cells, zones and racks, and each agent's name and tags.
//
// Agents are numbered cell by cell. Cells are assigned to the zones round-robin; in a flat cluster,
// the agents are. Value type. Every function takes constant time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/member/mirror/info.h"

namespace starling::sim {

struct FleetLayout {
  static constexpr std::size_t zones = 3;
  static constexpr std::size_t racks = 8;  // per cell
  // The tag to which subscribers subscribe. One agent in `service_stride` has it.
  static constexpr std::string_view service_tag = "svc.db";
  static constexpr std::size_t service_stride = 5;

  std::size_t cells = 6;       // 1: a flat cluster, without the fleet layer
  std::size_t cell_size = 32;  // agents in a full cell
  // Composition: only the first `full_cells_max` cells are full. Each other cell is reduced to
  // `reduced_size` agents, which become its bridges.
  std::size_t full_cells_max = SIZE_MAX;
  std::size_t reduced_size = 3;
  bool compress = true;       // see EngineOptions::compress
  bool kv = false;            // the agents run the KV store
  bool default_logs = false;  // the sender logs have an agent's capacity, not the least that works

  bool flat() const { return cells == 1; }
  std::size_t full_cells() const { return std::min(cells, full_cells_max); }
  // Returns the number of agents that run, and the number that they represent.
  std::size_t agents() const { return first_of(cells); }
  std::size_t represented() const { return cells * cell_size; }

  std::size_t first_of(std::size_t cell) const;
  std::size_t size_of(std::size_t cell) const { return first_of(cell + 1) - first_of(cell); }
  std::size_t cell_of(std::size_t agent) const;
  std::size_t position_of(std::size_t agent) const { return agent - first_of(cell_of(agent)); }
  std::size_t zone_of(std::size_t agent) const { return (flat() ? agent : cell_of(agent)) % zones; }
  std::size_t rack_of(std::size_t agent) const { return position_of(agent) % racks; }

  // The first cell of each zone has one directory and one subscriber, if that cell is full.
  bool is_directory(std::size_t agent) const { return has_role(agent, 0); }
  bool is_subscriber(std::size_t agent) const { return has_role(agent, 1); }
  bool has_service(std::size_t agent) const { return position_of(agent) % service_stride == 3; }

  std::string zone_name(std::size_t agent) const;
  static std::string cell_name(std::size_t cell) { return "cell-" + std::to_string(cell); }
  // Returns a name of 30 bytes.
  std::string name_of(std::size_t agent) const;
  // The inverse of name_of(). Reads only the number in `name`.
  std::optional<std::size_t> agent_named(std::string_view name) const;
  // Returns at least 150 encoded bytes of tags that differ between agents, with `detect=1s`.
  member::Tags tags_of(std::size_t agent) const;

 private:
  bool has_role(std::size_t agent, std::size_t position) const {
    return !flat() && cell_of(agent) < std::min(zones, full_cells()) &&
           position_of(agent) == position;
  }
};

}  // namespace starling::sim
