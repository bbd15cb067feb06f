// Placement: tells a joining agent its cell, and some members of that cell.
//
// Any agent serves as a seed. It assigns the fullest of the cells ZONE-1, ZONE-2 and so on that has
// capacity. Summaries lag behind a burst of joins, so the seed also counts its recent assignments.
//
// Seeds do not coordinate. Each cell has one owner among them, by rendezvous hashing, and only the
// owner fills it in a burst. The others share a quarter of its size. The agents of a zone ask the
// seeds in one order, so that few cells fill at a time.
//
// A member that is never a bridge gets a cell that has one, even a full one. It asks again when its
// cell has lost the last one. Control thread only.
#pragma once

#include "node/fleet/cell_list.h"
#include "node/fleet/roster.h"

namespace starling::fleet {

// Whether the requester may be assigned only a cell that has a bridge.
enum class BridgeNeed : std::uint8_t {
  none = 0,
  any_cell = 1,    // it keeps the cell that it names, if that has one
  other_cell = 2,  // the requester lists no live bridge of that cell; the backbone may lag
};

struct PlacementRequest {
  std::string cell;  // empty: the seed assigns one
  std::string zone;
  bool serf = false;
  std::uint32_t cell_size = 0;
  Endpoint gossip;
  std::vector<Endpoint> seeds = {};  // without a cell: those that the requester may ask
  BridgeNeed need = BridgeNeed::none;

  static constexpr const char* label = "placement_request";
  static void fields(auto& self, auto&& field) {
    field("cell", self.cell);
    field("zone", self.zone);
    field("serf", self.serf);
    field("cell_size", self.cell_size);
    field("gossip", self.gossip);
    field("seeds", self.seeds);
    field("need", self.need);
  }
};

struct Placement {
  std::string cell;  // empty: no cell meets the BridgeNeed
  std::string seed_cell;
  std::uint64_t alive = 0;        // by its last summary; 0 if the cell is new
  std::vector<Endpoint> members;  // to join. For a new cell, they include the requester.

  static constexpr const char* label = "placement";
  static void fields(auto& self, auto&& field) {
    field("cell", self.cell);
    field("seed_cell", self.seed_cell);
    field("alive", self.alive);
    field("members", self.members);
  }
};

// Accepts 1 to 63 letters, digits, '-', '_' and '.'.
bool is_valid_cell_name(std::string_view name);
// Returns whether `cell` is a name that a seed assigns in `zone`.
bool is_assigned_in(std::string_view cell, std::string_view zone);

// Asks one of `seeds` that responds. `done` is called once, and may destroy the call.
using PlacementDone = std::function<void(const std::expected<Placement, std::string>&)>;
std::unique_ptr<Call> request_placement(Channels& channels, const FleetOptions& options,
                                        BridgeNeed need, std::vector<Endpoint> seeds,
                                        PlacementDone done);

class PlacementServer {
 public:
  // The arguments must outlive the server.
  PlacementServer(Topology& topology, Channels& channels, CellList& cells, const Roster& roster,
                  RollCalls& roll_calls);

 private:
  // The recent placements in one cell.
  struct Recent {
    std::uint64_t alive = 0;         // the cell's size if all of them have joined
    std::vector<Endpoint> founders;  // the first requesters of a new cell
    Instant founded{}, expires{};
    std::vector<Instant> assigned;  // the times of the latest assignments, if another seed owns it
  };
  void serve(const PlacementRequest& request, const std::weak_ptr<Reply>& reply);
  // Returns "" if no cell can take the requester.
  std::string assign(const PlacementRequest& request, const std::vector<CellInfo>& cells);
  void respond(const PlacementRequest& request, const std::vector<CellInfo>& cells, Reply& reply);

  Topology& topology_;
  CellList& cells_;
  const Roster& roster_;
  RollCalls& roll_calls_;
  member::Context& context_;
  std::map<std::string, Recent> recent_;
  CallServer server_;
};

}  // namespace starling::fleet
