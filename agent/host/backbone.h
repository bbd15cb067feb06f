// Backbone: runs the second engine of a bridge, a directory or a sequencer.
//
// The engine has one shard and a port of its own, and always uses the kernel's network stack. Owned
// by the agent; control thread only.
#pragma once

#include "agent/config/config.h"
#include "agent/host/engine_runner.h"
#include "io/transport_options.h"
#include "node/fleet/topology.h"

namespace starling::agent {

class Backbone final : public fleet::BackboneHost {
 public:
  static constexpr int port_offset = 1000;  // of the default port from the gossip port

  // All references must outlive this object.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Log& log;
    Endpoint bind;  // of the cell's engine
    // Returns the options of the cell's engine, with fresh entropy.
    std::function<std::expected<EngineOptions, std::string>()> cell_options;
  };
  explicit Backbone(Parts parts) : parts_(std::move(parts)) {}

  // Fails if the port is unusable. Any agent may become a bridge, so it checks this at its start.
  std::expected<void, std::string> check_port() const;
  // Starts the engine, which is valid until stop_backbone(). `keyring` replaces the configured one.
  // Without tags, the engine only exchanges messages with the fleet label.
  std::expected<EngineRunner*, std::string> start(const Tags& tags, const Keyring* keyring);
  // Executes commands::FinishEvents. The engine then runs until this object is destroyed.
  void finish_events(CommandQueue::OnDone done);

  member::Member* start_backbone(const Tags& tags, const Keyring& keyring) override;
  void stop_backbone() override;

 private:
  std::expected<std::unique_ptr<io::Transport>, std::string> open_port(
      io::TransportOptions options) const;

  const Parts parts_;
  std::optional<MembersMirror> members_;
  std::unique_ptr<EngineRunner> engine_;
  bool finishing_ = false;
};

}  // namespace starling::agent
