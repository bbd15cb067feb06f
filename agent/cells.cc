#include "agent/cells.h"

#include "agent/base/random_seed.h"
#include "agent/config/service_tag.h"
#include "agent/discovery/remote/member_lookup.h"

namespace starling::agent {

namespace {

fleet::FleetOptions fleet_options_for(const Cells::Parts& parts) {
  fleet::FleetOptions options = fleet_options(parts.config, parts.engine.advertise);
  options.automatic = parts.automatic;
  return options;
}

}  // namespace

fleet::FleetOptions fleet_options(const Config& config, const Endpoint& advertise) {
  fleet::FleetOptions options = node::fleet_options_of(config);
  options.advertise = advertise;
  options.directory = config.view == "all";
  options.sequencer = !config.sequencer.empty();
  options.seed = random_seed();
  const std::vector<std::string> value_tags =
      config.service_tags.empty() ? std::vector<std::string>{"role"} : config.service_tags;
  for (const std::string& key : config.subscribe) {
    if (!key.starts_with(service_tag_prefix)) continue;
    const std::string service = key.substr(service_tag_prefix.size());
    if (!is_valid_service_name(service)) continue;
    for (const std::string& tag : value_tags) options.subscriptions.push_back(tag + "=" + service);
  }
  return options;
}

Cells::Cells(Parts parts)
    : parts_(std::move(parts)),
      cell_(parts_.node, parts_.engine, fleet_options_for(parts_), parts_.is_own),
      remote_changes_(
          node_.view.remote_changes.add(std::bind_front(&Cells::on_remote_change, this))) {}

void Cells::on_remote_change(const events::Member& event, MemberStatus before) {
  const fleet::FleetOptions& options = node_.topology.options();
  const auto matches = [&](const std::string& subscription) {
    return fleet::has_subscribed_tag(as_text(event.meta.subspan(1)), subscription);
  };
  const bool subscribed = std::ranges::any_of(options.subscriptions, matches);
  const bool reaps = event.change == MemberEventKind::reap;
  // The update that drops the tag is the last event, because coalescing would keep only the reap of
  // its row. An agent other than a directory receives no further rows without the tag.
  const bool drops_tag = options.directory ? subscribed_.erase(hash_name(event.name)) > 0
                                           : !reaps && before != MemberStatus::none;
  if (options.directory && subscribed && !reaps) subscribed_.insert(hash_name(event.name));
  if (subscribed || drops_tag) parts_.on_subscribed(event, before);
}

bool Cells::reports(std::string_view name) const {
  return (node_.view.is_remote(name) || node_.view.has_just_arrived(name)) &&
         (!node_.topology.options().directory || subscribed_.contains(hash_name(name)));
}

std::unique_ptr<ChunkSource> Cells::remote_members(const MembersFilteredRequest& request) {
  if (request.cell_only || directories_.stores_all()) return nullptr;
  return look_up_members(directories_, request);
}

void Cells::list(Backend::CellsDone done) {
  node_.cells.fetch_counts([this, done = std::move(done)](const fleet::CellList::Result& cells) {
    CellsResponse response{.cell = parts_.config.cell};
    if (!cells) return done(response, cells.error());
    for (const fleet::CellInfo& cell : *cells) {
      response.cells.push_back(
          {cell.name, cell.zone, cell.summary.alive, cell.summary.failed, cell.bridges.size()});
    }
    done(response, "");
  });
}

void Cells::collect(MetricSink& sink) {
  fleet::Topology& topology = node_.topology;
  sink.detail("cell", parts_.config.cell);
  sink.detail("cell_label", fleet::labels_of(topology.options()).cell);
  sink.family("starling_cell_info",
              "The cell of this agent, as a label. The value is always 1. Only with -cell.")
      .sample({{"cell", parts_.config.cell}}, 1);
  sink.add("starling_cell_bridge", topology.bridge_rank().has_value(),
           "1 if this agent is a bridge of its cell, otherwise 0. Only with -cell.");
  sink.add("starling_backbone_members",
           topology.backbone() ? topology.backbone()->mirror().living() : 0,
           "Number of live backbone members, or 0 if this agent is not one. Only with -cell.");
  sink.add("starling_directories", node_.roster.directories().size(),
           "Number of directories to which this agent can send lookups. Only with -cell.");
  sink.add("starling_members_stored", members().size(),
           "Number of members that this agent stores, from all cells. Only with -cell.");
}

}  // namespace starling::agent
