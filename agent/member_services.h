// The agent's services on top of its member: ordered events and the KV store.
//
// Configures both, and connects them to the journal and the handlers. Owned by the agent;
// control thread only.
#pragma once

#include <functional>
#include <optional>

#include "agent/base/metric_sink.h"
#include "agent/config/options.h"
#include "agent/handlers/event.h"
#include "agent/host/engine_runner.h"
#include "agent/host/kv_manager.h"
#include "node/ordered_events.h"

namespace starling::agent {

class MemberServices {
 public:
  // All references must outlive this object.
  struct Parts {
    const Config& config;
    EngineRunner& engine;
    node::Node& node;
    Log& log;
    // Receives each ordered event once, for the clients and handlers of ordinary user events.
    std::function<void(const HandlerEvent& event)> on_ordered;
    KvManager::OnChange on_change;
    std::uint64_t seed = 0;
  };
  MemberServices(Parts parts, const EngineOptions& engine, std::optional<kv::MapFile> map);
  MemberServices(const MemberServices&) = delete;
  MemberServices& operator=(const MemberServices&) = delete;

  order::Ordering& ordering() { return order_.service().ordering(); }
  // See Backend::on_ordering_space.
  void on_ordering_space(std::function<void()> callback) {
    order_.service().wait_for_space(std::move(callback));
  }
  KvManager& map() { return map_; }
  void collect(MetricSink& sink) const;

 private:
  void deliver(const order::Delivery& delivery);

  const Parts parts_;
  HandlerEvent delivered_;                   // reused, so that an event needs no allocation
  std::unique_ptr<order::Journal> journal_;  // null unless the agent is a sequencer
  node::OrderedEvents order_;
  KvManager map_;
};

}  // namespace starling::agent
