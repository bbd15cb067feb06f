#include "agent/host/backbone.h"

#include "io/open.h"
#include "node/member/base/address_text.h"
#include "node/member/mirror/tag_text.h"

namespace starling::agent {
namespace {

// Derives the backbone's options from those of the cell.
void adapt_to_backbone(const Config& config, EngineOptions& options) {
  options.label = fleet::labels_of(config.label, {}).backbone;
  options.shards = 1;
  options.ungrouped = false;
  options.hosted.clear();
  options.traces = 0;
  options.swim.streams = true;
  options.events = {};
  options.capacity.members_max = 65'536;
  options.capacity.hosted_max = 1;
  // Bridges change while a fleet grows, and each former one would otherwise stay for a day.
  options.serf = {.reconnect_timeout = config.reconnect_timeout,
                  .tombstone_timeout = std::chrono::minutes(10),
                  .coordinates = false};
}

}  // namespace

std::expected<std::unique_ptr<io::Transport>, std::string> Backbone::open_port(
    io::TransportOptions options) const {
  int port = parts_.config.backbone_port;
  if (port == 0 && !parts_.config.bind.ends_with(":0")) port = parts_.bind.port + port_offset;
  if (port > UINT16_MAX) return std::unexpected("the gossip port is too high; set -backbone-port");
  options.bind = {parts_.bind.address, static_cast<std::uint16_t>(port)};
  // Unlike io_uring, sockets release their port at once, so the engine can start again.
  options.choice = io::TransportChoice::sockets;
  auto opened = io::open_transport(options);
  if (!opened) return std::unexpected("backbone: " + opened.error() + "; set -backbone-port");
  return std::move(opened->transport);
}

std::expected<void, std::string> Backbone::check_port() const {
  const auto transport = open_port({});
  if (!transport) return std::unexpected(transport.error());
  return {};
}

std::expected<EngineRunner*, std::string> Backbone::start(const Tags& tags,
                                                          const Keyring* keyring) {
  auto options = parts_.cell_options();
  if (!options) return std::unexpected(options.error());
  adapt_to_backbone(parts_.config, *options);
  if (keyring != nullptr) options->keyring = *keyring;
  // Peers of an earlier run must not find the borrowed engine on the backbone.
  if (tags.empty()) options->label += "?";
  auto meta = metadata_of(tags, options->versions.delegate_current);
  if (!meta) return std::unexpected(meta.error());
  options->meta = std::move(*meta);
  auto transport = open_port({.bind_timeout = {},
                              .tx_buffer_bytes = options->tx_buffer_bytes(),
                              .streams_max = options->capacity.streams_max});
  if (!transport) return std::unexpected(transport.error());
  options->advertise.port = options->bind_port_or_zero = (*transport)->bound().port;
  std::vector<std::unique_ptr<io::Transport>> transports;
  transports.push_back(std::move(*transport));
  auto engine =
      EngineRunner::start(*options, std::move(transports),
                          {.loop = parts_.loop,
                           .log = parts_.log,
                           .members = members_.emplace(0, options->seed),
                           .member = {.resolve_name_conflicts = false, .key_queries = false}});
  if (!engine) return std::unexpected(engine.error());
  engine_ = std::move(*engine);
  engine_->hooks().on_event = [this](const Event& event, MemberStatus) {
    if (const auto* row = event.as<events::Member>(); row != nullptr && row->change) {
      parts_.log.routine("backbone-member")
          .debug("fleet: Backbone member changed: name={} status={}", row->name,
                 to_text(row->status));
    }
  };
  return engine_.get();
}

member::Member* Backbone::start_backbone(const Tags& tags, const Keyring& keyring) {
  if (finishing_) return nullptr;
  const auto engine = start(tags, &keyring);
  if (!engine) {
    parts_.log.refused("backbone")
        .err("fleet: Failed to start the backbone engine, will retry: {}", engine.error());
    return nullptr;
  }
  parts_.log.info("fleet: Started the backbone engine: address={}",
                  format_endpoint(engine_->transport().bound()));
  return &engine_->member();
}

void Backbone::stop_backbone() {
  if (finishing_) return;
  engine_.reset();
  members_.reset();
}

void Backbone::finish_events(CommandQueue::OnDone done) {
  finishing_ = true;
  if (!engine_) return done({.result = CommandResult::ok});
  engine_->commands().send(commands::FinishEvents{}, std::move(done));
}

}  // namespace starling::agent
