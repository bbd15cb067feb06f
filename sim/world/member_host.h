// MemberHost runs the shipped member::Member in one simulated process, as
// agent/host/engine_runner.h does in an agent, and records what the Member reports.
//
// The process starts with the object and crashes at its destruction. Owned by a test;
// single-threaded.
#pragma once

#include "node/member/member.h"
#include "sim/world/world.h"

namespace starling::sim {

class MemberHost : public member::Host, public member::Runner {
 public:
  // `world` must outlive the host. See World::start_application().
  MemberHost(World& world, NodeId node, const EngineOptions& options,
             member::MemberOptions member_options = {});
  ~MemberHost() override { world_.stop(node_, false); }

  member::Member& member() final { return member_; }
  NodeId id() const { return node_; }
  Engine& engine() { return engine_; }
  // Returns the number of log lines that contain `text`.
  std::size_t logged(std::string_view text) const;

  Instant now() override { return world_.now(); }
  std::uint64_t wall_us() override;
  void wake_shard() override { world_.wake(node_); }
  void request_poll(Instant due) override;
  // Resolves name_of() a node to its current address, during the call.
  void resolve(member::Lookup lookup) override;
  // Starts the engine on `second_node`, which supplies its capacities.
  std::expected<std::unique_ptr<member::Runner>, std::string> start_engine(
      EngineOptions options, member::MemberOptions member_options) override;
  void log(member::LogLevel, std::string_view text) override;
  void on_event(const Event& event) override {
    if (event_hook) event_hook(event);
  }
  void on_query(member::SeenQuery query) override { seen.push_back(std::move(query)); }
  void on_name_lost(const std::string& name) override { lost.push_back(name); }
  std::vector<std::string> hosted() override { return hosted_; }
  bool hosts(std::string_view name) override;

  member::MembersMirror mirror;
  std::optional<NodeId> second_node;
  std::vector<std::string> lines, lost;
  std::vector<member::SeenQuery> seen;
  std::function<void(const Event&)> event_hook;

 protected:
  World& world_;
  const NodeId node_;

 private:
  void poll();

  std::vector<std::string> hosted_;
  Instant wake_at_ = Instant::max();
  Engine& engine_;
  member::Member member_;
};

}  // namespace starling::sim
