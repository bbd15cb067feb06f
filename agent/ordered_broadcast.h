// The agent's extensions on top of gossip: ordered events, the KV store, and the direct messages
// that both use.
//
// Owns these components and routes engine events to them. Owned by the agent; control thread only.
#pragma once

#include <functional>
#include <optional>

#include "agent/cluster/delivery.h"
#include "agent/cluster/direct_dispatcher.h"
#include "agent/cluster/kv_manager.h"
#include "agent/cluster/total_order.h"
#include "agent/members/mirror.h"
#include "agent/snapshot/snapshot.h"
#include "core/base/rng.h"

namespace starling::agent {

class OrderedBroadcast {
 public:
  // All references must outlive this object.
  struct Parts {
    const Config& config;
    EngineRunner& engine;
    Log& log;
    const MembersMirror& members;
    Snapshot* snapshot;                                         // nullptr: no snapshot
    std::function<void(const HandlerEvent& event)> on_ordered;  // an ordered event or a gap
    KvManager::OnChange on_change;
    std::function<bool(std::string_view name)> is_hosted_member;  // hosted by this agent
    std::uint64_t seed = 0;
  };
  OrderedBroadcast(Parts parts, const Keyring& keyring, std::optional<order::MapFile> map);

  void on_member(const events::Member& member);
  // Handles an ordered event. Returns false if the event has no valid stamp (ordering metadata);
  // the caller must then handle it as a plain user event.
  bool take(const events::User& event) { return !event.stamp.empty() && ordering_.take(event); }
  void take(const events::DirectMessage& message) { dispatcher_.take(message); }
  void rekey(const Keyring& keyring) { total_order_.rekey(keyring); }

  void publish(const PublishRequest& request, StopRule gossip, Backend::PublishDone done);
  Ordering& ordering() { return ordering_; }
  KvManager& map() { return map_; }
  DirectDispatcher& dispatcher() { return dispatcher_; }
  void on_claim(TotalOrder::Claim claim) { total_order_.on_claim(std::move(claim)); }
  void add_stats(Tags& numbers) const;
  // Flushes the KV store to disk. Idempotent.
  void stop() { map_.stop(); }

 private:
  void deliver(const HandlerEvent& event);

  const Parts parts_;
  Rng seeds_;
  DirectDispatcher dispatcher_;
  Ordering ordering_;
  TotalOrder total_order_;
  KvManager map_;
  bool had_peers_ = false;
};

}  // namespace starling::agent
