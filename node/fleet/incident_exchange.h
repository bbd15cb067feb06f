// IncidentExchange: extends a member's incidents to the fleet.
//
// Members of the backbone locate the faults of cells, zones and links. While a cell has incidents,
// its first bridge sends them to the directories. Other members ask a directory when a client does.
// Control thread only.
#pragma once

#include "node/fleet/fleet_vote.h"
#include "node/incidents/locator.h"
#include "node/incidents/racks.h"

namespace starling::fleet {

struct CellIncidents {
  std::string cell;
  std::vector<incidents::Incident> open;

  static constexpr const char* label = "cell_incidents";
  static void fields(auto& self, auto&& field) {
    field("cell", self.cell, field::Sized{.max = 255});
    field("open", self.open, field::List{.max = incidents::Report::history_max});
  }
};

class IncidentExchange {
 public:
  using Done = std::function<void(incidents::Report)>;

  // The arguments must outlive this object. Create it before the backbone starts.
  IncidentExchange(Topology& topology, Channels& channels, Roster& roster, RollCalls& roll_calls,
                   const FleetVote& vote, View& view, incidents::List& list,
                   incidents::Locator& cell_locator);
  ~IncidentExchange();

  // Passes the fleet's report with this member's own to `done`, during this call or within a few
  // seconds. Concurrent requests share a call. Report::incomplete explains a missing directory.
  void fetch(Done done);

 private:
  struct Received {
    std::vector<incidents::Incident> open;
    Instant at;
    std::size_t bytes = 0;
  };
  bool may_be_cut_off() const;
  void share_cut_off();
  void on_cut_off(std::span<const Endpoint> reporters);
  void publish();
  void receive(Bytes request, Reply& reply);
  void merge_cells();
  void serve(Reply& reply) const;
  void ask(bool directories);
  void finish(incidents::Report remote);

  Topology& topology_;
  Channels& channels_;
  Roster& roster_;
  RollCalls& roll_calls_;
  const FleetVote& vote_;
  View& view_;
  incidents::List& list_;
  incidents::Locator& cell_locator_;
  member::Context& context_ = channels_.context();
  std::unique_ptr<incidents::Locator> locator_;              // while the backbone runs
  std::pair<std::string, std::vector<Endpoint>> published_;  // the last request, and its recipients
  Instant published_at_{};
  std::list<Call> publications_;
  std::map<std::string, Received> cells_;  // on a directory
  std::optional<incidents::Racks> racks_;  // on a directory
  Duration merge_pause_ = std::chrono::seconds(1);
  std::vector<Done> waiting_;
  std::unique_ptr<Call> call_;
  std::unique_ptr<RollCall> backbone_call_;  // see share_cut_off()
  std::unique_ptr<Call> majority_call_;
  CallServer report_server_, cell_server_;
  member::Timer publish_{context_, [this] { publish(); }},
      merge_{context_, [this] { merge_cells(); }}, share_{context_, [this] { share_cut_off(); }};
  member::CallbackHandle backbone_, rows_, changes_, failures_, confirmed_, expired_;
};

}  // namespace starling::fleet
