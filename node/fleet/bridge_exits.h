// BridgeExits: tells a bridge whose process has exited from one behind a partition.
//
// The first has failed without a suspicion, and its host refuses a connection. A firewall has the
// same effect beside a majority of the backbone, so such a majority must also have seen an exit.
// Control thread only.
#pragma once

#include "node/fleet/topology.h"

namespace starling::fleet {

class BridgeExits final : member::Service {
 public:
  // Create it before the backbone starts, which must not be polled after its destruction.
  // `on_result` is called when has_exited() may have changed.
  BridgeExits(Topology& topology, std::function<void()> on_result);

  // Returns true if this member of the backbone is known to have exited after `since`. Otherwise
  // starts to find out, unless too many checks run. Ignores Serf cells, whose other members may
  // still run.
  bool has_exited(const std::string& name, Instant since);
  // Like has_exited(), but also true behind a firewall that rejects connections.
  bool refuses(const std::string& name);
  // Dials the gossip addresses of Serf members, which ignore roll calls. One that runs accepts the
  // connection, and then rejects the backbone's label. `done` receives whether any has accepted. It
  // is called at most once, and not if a dial could not be made.
  void dial_serf_members(const std::vector<Endpoint>& members, std::function<void(bool)> done);

 private:
  enum class Evidence : std::uint8_t { unsuspected, dialed, exited };
  struct Failure {
    Instant at;
    Evidence evidence = Evidence::unsuspected;
  };

  Instant now() const { return topology_.cell().context().host.now(); }
  void on_member(const events::Member& event) override;
  void on_trace(const events::Trace& trace) override;
  bool take(const events::User&) override { return false; }

  Topology& topology_;
  const std::function<void()> on_result_;
  // Both have at most one entry per row of the backbone.
  std::map<std::string, Instant> suspected_at_;
  std::map<std::string, Failure> failed_;
  // The failures without a suspicion that have followed each other closely, and the latest.
  std::size_t burst_ = 0;
  Instant burst_at_{};
  Instant exit_seen_at_ = Instant::min();  // by this member, as an observer
  unsigned dials_ = 0;
  member::CallbackHandle backbone_;
};

}  // namespace starling::fleet
