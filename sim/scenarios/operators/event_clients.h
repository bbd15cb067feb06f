// Clients that send and consume user events on starling nodes. They check the guarantees Once or a
// gap, Timely delivery, No silent stall and Resume. Single-threaded.
#pragma once

#include "sim/scenarios/operators/site.h"

namespace starling::sim {

class EventClients final : private Client {
 public:
  // Create it before the nodes start.
  explicit EventClients(Site& site) : Client(site.world()), site_(site) {}

  // Submits one event. The client gives up if the node has no space for it.
  void send(NodeId node, std::size_t payload_bytes);
  // Passes an unsigned event to the engine, as a compromised member would.
  void send_unsigned(NodeId node);
  // Passes the only event of a new sender to `node`, as a job would that joins, sends and exits.
  // Such events only occupy the log tables, and are not checked.
  void send_as_job(NodeId node, bool fleet);
  // Returns a running consumer that has neither an event nor a gap for it, if there is one.
  std::optional<Violation> missing() const;

 private:
  class Sender;
  struct Sent {
    ProcessId sender;
    std::size_t bytes = 0;
    Instant at{};
    bool acknowledged = false;
    bool shared = false;           // another process has received it
    std::set<NodeId> copies = {};  // the running processes that have it
    bool lost = false;             // with the last of those
    bool loss_reported = false;    // its sender's leave has failed
  };
  struct Consumer {
    Instant since = Instant::max();  // later events are due
    std::set<std::size_t> received = {};
    std::map<NodeId, std::size_t> last = {};           // by sender
    std::map<std::uint64_t, std::uint64_t> gaps = {};  // by Gap::sender
    std::map<std::uint64_t, Instant> progress = {};    // the last event or gap, likewise
    Instant covered = Instant::min();  // the last gap of unknown size, which covers earlier events
  };
  void on_ready(NodeId node);
  void on_exit(NodeId node, Exit how) override;
  void on_disk_lost(NodeId node) override { handlers_.erase(node); }
  void on_event(NodeId node, const Event& event) override;
  void on_user_event(NodeId node, const events::User& event);
  void on_gap(NodeId node, const events::Gap& gap);
  std::optional<Violation> missing_at(NodeId node, const Consumer& consumer, Rule rule) const;
  std::string describe(std::size_t number) const;
  void expect_everywhere(std::size_t number);
  void expect_progress(std::size_t number);

  Site& site_;
  std::vector<Sent> sent_;
  std::set<std::uint64_t> jobs_;                  // by Gap::sender
  Instant members_changed_{}, stall_reported_{};  // the latest, at any node
  // A stream ends with its process. A handler continues after a graceful restart.
  std::map<NodeId, Consumer> streams_, handlers_;
  member::CallbackHandle readiness_ = site_.readiness.add([this](NodeId node) { on_ready(node); });
};

}  // namespace starling::sim
