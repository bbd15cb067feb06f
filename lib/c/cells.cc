// starling_config_enable_cells(): runs a node::Cell in a node of the library.
#include "core/swim/tree_position.h"
#include "lib/c/node.h"
#include "node/cell.h"
#include "node/fleet/mailbox.h"

namespace starling::capi {
namespace {

Result<std::string> check_cell(const Settings& settings) {
  if (settings.cluster_protocol != ClusterProtocol::serf)
    return invalid("memberlist mode has no cells");
  if (auto error = node::cell_options_error(settings)) return invalid(std::move(*error));
  return fleet::labels_of(node::fleet_options_of(settings)).cell;
}

Result<std::string> enter_cell(Settings& settings, NodeKind kind) {
  fleet::FleetOptions options = node::fleet_options_of(settings);
  settings.cell_is_automatic = options.cell == fleet::unassigned_cell;
  if (settings.cell_is_automatic)
    options.cell = node::cell_without_seeds(settings, settings.earlier);
  settings.tags[fleet::cell_tag] = options.cell;
  settings.saved_tags.configured.erase(fleet::cell_tag);
  settings.saved_tags.current.erase(fleet::cell_tag);
  if (!settings.zone.empty()) settings.tags.emplace(zone_tag, settings.zone);
  if (kind == NodeKind::polled) settings.tags[fleet::bridge_tag] = fleet::bridge_never;
  const auto meta = encode_own_tags(settings.saved_tags.applied_to(settings.tags), settings);
  if (!meta) return std::unexpected(meta.error());
  settings.engine.meta = *meta;
  fleet::adapt_to_cell(options, settings.engine);
  return options.cell;
}

class CellMember final : public CellService, member::Service {
 public:
  explicit CellMember(Node& node)
      : node_(node),
        cell_(node.inner(), node.settings().engine, options_of(node),
              std::bind_front(&Node::is_own, &node)) {
    if (node.kind == NodeKind::polled) node.inner().tags.fix(fleet::bridge_tag);
    node.member().attach(*this);
    if (node.settings().subscribe.empty()) return;
    node.members().list(cell_.fleet.view.members());
    rows_ = cell_.fleet.view.members().changes().add([this, &node](const auto& change) {
      mailbox_.on_member(change.event);
      events::Member event = change.event;
      event.number = change.row;
      if (auto changed = node.members().apply(event)) node.report(std::move(*changed));
    });
  }
  ~CellMember() override { node_.member().detach(*this); }

  std::string name() const override { return cell_.fleet.topology.options().cell; }
  bool is_remote(std::string_view name) const override { return cell_.fleet.view.is_remote(name); }
  int admit_event() const override {
    if (!cell_.fleet.topology.lacks_bridge() || cell_.fleet.topology.is_moving())
      return STARLING_OK;
    return fail(STARLING_ENOTREADY, cell_.fleet.topology.loading());
  }
  void keep_tags(member::Tags& tags) const override {
    for (const auto& [key, value] : node_.inner().tags.get()) {
      const bool declines = value == fleet::bridge_resigned || node_.kind == NodeKind::polled;
      if (key == fleet::cell_tag || key == zone_tag || (key == fleet::bridge_tag && declines))
        tags.emplace(key, value);
    }
  }
  void send(const std::string& to, Bytes payload, node::Done done) override {
    mailbox_.send(to, payload, std::move(done));
  }

 private:
  bool deliver(const events::Message& message) {
    if (!node_.accepts_messages()) return false;
    node_.member().route({node_.now(), message});
    return true;
  }
  static fleet::FleetOptions options_of(Node& node) {
    fleet::FleetOptions options = node::fleet_options_of(node.settings());
    options.advertise = node.settings().engine.advertise;
    options.automatic = node.settings().cell_is_automatic;
    options.seed = node.random();
    return options;
  }
  void on_member(const events::Member&) override {}
  bool take(const events::User&) override { return false; }
  bool drained() const override { return mailbox_.idle(); }

  Node& node_;
  node::Cell cell_;
  fleet::Mailbox mailbox_{cell_.fleet.channels,
                          cell_.fleet.requests,
                          {node_.member().name(), node_.settings().engine.messages.bytes_max,
                           std::bind_front(&CellMember::deliver, this)}};
  member::CallbackHandle rows_;
};

std::unique_ptr<CellService> start_cell(Node& node) {
  return std::make_unique<CellMember>(node);
}

constexpr CellSteps cell_steps{check_cell, enter_cell, start_cell, start_store};

}  // namespace
}  // namespace starling::capi

int starling_config_enable_cells(starling_config* config) {
  if (config == nullptr) return starling::capi::fail_null();
  config->cells = &starling::capi::cell_steps;
  return STARLING_OK;
}
