#include "agent/host/backbone.h"

#include "agent/host/engine_settings.h"
#include "io/open.h"
#include "node/member/base/address_text.h"

namespace starling::agent {
namespace {

struct BackboneRunner final : Runner {
  explicit BackboneRunner(std::uint64_t seed) : members(0, seed) {}
  member::Member& member() override { return engine->member(); }

  MembersMirror members;
  std::unique_ptr<EngineRunner> engine;
};

}  // namespace

std::expected<std::unique_ptr<io::Transport>, std::string> Backbone::open_port(
    io::TransportOptions options) const {
  const auto port = node::backbone_port_of(parts_.config, parts_.bind.port);
  if (!port) return std::unexpected(port.error());
  options.bind = {parts_.bind.address, *port};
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

std::expected<std::unique_ptr<Runner>, std::string> Backbone::start(EngineOptions options,
                                                                    MemberOptions member) const {
  if (const auto drawn = begin_run(options); !drawn) return std::unexpected(drawn.error());
  auto transport = open_port({.bind_timeout = {},
                              .tx_buffer_bytes = options.tx_buffer_bytes(),
                              .streams_max = options.capacity.streams_max});
  if (!transport) return std::unexpected(transport.error());
  const Endpoint bound = (*transport)->bound();
  options.advertise.port = options.bind_port_or_zero = bound.port;
  std::vector<std::unique_ptr<io::Transport>> transports;
  transports.push_back(std::move(*transport));
  auto runner = std::make_unique<BackboneRunner>(options.seed);
  auto engine = EngineRunner::start(
      options, std::move(transports),
      {.loop = parts_.loop, .log = parts_.log, .members = runner->members, .member = member});
  if (!engine) return std::unexpected(engine.error());
  runner->engine = std::move(*engine);
  parts_.log.info("fleet: Started the backbone engine: address={}", format_endpoint(bound));
  return runner;
}

}  // namespace starling::agent
