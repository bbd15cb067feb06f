// Clients that handle member events, look up members and change tags. They check the guarantees
// Detection, Accuracy, Leave, Agreement, Discovery and Saved state. Single-threaded.
#pragma once

#include "sim/scenarios/operators/site.h"

namespace starling::sim {

class MemberClients final : private Client {
 public:
  // Create it before the nodes start.
  explicit MemberClients(Site& site) : Client(site.world()), site_(site) {}

  // Every other machine also adds or removes its service, as `has_service` says.
  void change_tag(NodeId node, bool has_service);
  // Returns a node that lists outdated tags or has not finished a change, if there is one.
  std::optional<Violation> outdated_tags() const;

 private:
  struct Observer {
    std::set<NodeId> alive;  // by the member events that its handlers have received
    int open_changes = 0;    // of its own tags
    member::CallbackHandle remote_changes;
  };
  void on_start(NodeId node, NodeHost& host) override;
  void on_ready(NodeId node);
  void on_exit(NodeId node, Exit how) override;
  void on_disk_lost(NodeId node) override { saved_tags_.erase(node); }
  void on_event(NodeId node, const Event& event) override;
  void on_member(NodeId observer, const events::Member& row);
  Duration detection_time(NodeId observer, NodeId subject) const;
  void check_exits(NodeId observer);
  void look_up(NodeId observer, Rule rule);
  void expect_tag(NodeId subject, std::uint64_t version);
  void check();

  Site& site_;
  std::map<NodeId, Observer> observers_;
  std::map<NodeId, std::string> saved_tags_;
  std::uint64_t tag_changes_ = 0;
  member::CallbackHandle checks_ = site_.checks.add([this] { check(); });
  member::CallbackHandle readiness_ = site_.readiness.add([this](NodeId node) { on_ready(node); });
};

}  // namespace starling::sim
