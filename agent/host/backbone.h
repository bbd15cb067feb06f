// Backbone: starts the second engine of a bridge, a directory or a sequencer, at its request.
//
// The engine has a port of its own, and always uses the kernel's network stack. Owned by the agent;
// control thread only.
#pragma once

#include "agent/config/config.h"
#include "agent/host/engine_runner.h"
#include "io/transport_options.h"

namespace starling::agent {

class Backbone {
 public:
  // All references must outlive this object and its engines.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Log& log;
    Endpoint bind;  // of the cell's engine
  };
  explicit Backbone(Parts parts) : parts_(std::move(parts)) {}

  // Fails if the port is unusable. Any agent may become a bridge, so it checks this at its start.
  std::expected<void, std::string> check_port() const;
  // See member::Host::start_engine().
  std::expected<std::unique_ptr<Runner>, std::string> start(EngineOptions options,
                                                            MemberOptions member) const;

 private:
  std::expected<std::unique_ptr<io::Transport>, std::string> open_port(
      io::TransportOptions options) const;

  const Parts parts_;
};

}  // namespace starling::agent
