// Backbone: runs the second engine of a managed node while it is a bridge.
//
// The engine has a port and a thread of its own. Guarded by the node's lock.
#pragma once

#include "io/thread/doorbell.h"
#include "io/transport.h"
#include "io/transport_options.h"
#include "node/member/host.h"
#include "node/options.h"

namespace starling::capi {

class Backbone {
 public:
  // The references must outlive this object, and this object its runner. `bound` is the address of
  // the cell's engine. `work` requests a poll().
  Backbone(member::Host& host, const node::Options& options, const Endpoint& bound,
           io::Doorbell& work)
      : host_(host), options_(options), bound_(bound), work_(work) {}

  // Binds the backbone port. Any managed node may become a bridge, so it tries this at its start.
  std::expected<std::unique_ptr<io::Transport>, std::string> open_port(
      io::TransportOptions options) const;
  // See member::Host::start_engine(). At most one runner may exist.
  std::expected<std::unique_ptr<member::Runner>, std::string> start(EngineOptions options,
                                                                    member::MemberOptions member);

  // Handles the runner's events and timers, if there is one.
  void poll();
  // Returns the time of the next poll().
  Instant due() const;
  // Ends the runner's thread, so that peers detect the failure of a node that has stopped.
  void halt();

 private:
  struct Running;

  member::Host& host_;
  const node::Options& options_;
  const Endpoint bound_;
  io::Doorbell& work_;
  Running* running_ = nullptr;
};

}  // namespace starling::capi
