// The simulated world: shipped nodes on one thread, with a virtual clock and one seed.
//
// The clock jumps to the next instant at which a datagram, stream event, poll or scheduled action
// is due. The world delivers everything that is due, then polls the affected nodes in random order.
// Every engine event goes to the checkers and the trace. Owned by a test, campaign or measurement;
// single-threaded.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "node/error.h"
#include "sim/world/checkers.h"
#include "sim/world/client.h"
#include "sim/world/disk.h"
#include "sim/world/due_queue.h"
#include "sim/world/hosted_members.h"
#include "sim/world/links.h"
#include "sim/world/machine.h"
#include "sim/world/network.h"
#include "sim/world/streams.h"
#include "sim/world/trace.h"
#include "sim/world/world_options.h"

namespace starling::sim {

// Above the request ids of a node's own commands, and below those of its clients' events.
inline constexpr std::uint64_t first_world_request = std::uint64_t{1} << 48;

class World : private MachineOutput {
 public:
  using EventHook = std::function<void(Instant now, NodeId node, const Event& event)>;
  using PacketHook = std::function<void(NodeId from, const Endpoint& to, Bytes bytes)>;
  using CommandHook = std::function<void(NodeId node, const Command& command)>;
  using StreamHook = std::function<void(NodeId from, std::span<const StreamOp> ops)>;
  using DeliveryHook = std::function<void(NodeId to, Bytes bytes)>;

  explicit World(const WorldOptions& options, TraceSink sink = {});
  ~World() override;
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  const WorldOptions& options() const { return options_; }
  Instant now() const { return now_; }
  Instant start_of_time() const { return start_; }
  std::vector<NodeId> all_nodes() const;
  std::vector<NodeId> all_members() const;  // the nodes, then the hosted members
  std::vector<NodeId> running_nodes() const;
  // Returns a random node whose application runs now, if there is one.
  std::optional<NodeId> pick_responsive(Random& random) const;
  // Returns the node whose machine has this port; see WorldOptions::backbones.
  NodeId machine_of(NodeId port) const { return node_id(index_of(port) % options_.nodes); }

  // Process control. A call has no effect if the node is not in a suitable state.
  void start(NodeId node);  // with the world's options, and without a KV store
  NodeHost& start(NodeId node, NodeSetup setup);  // the node must be stopped
  // Begins Exit::leave or Exit::stop with an agent's time limits. Afterwards, the process saves its
  // state, exits, and calls `done`. The node must run.
  void begin_exit(NodeId node, Exit how, std::function<void(const Error&)> done);
  void stop(NodeId node, bool dark);  // `dark`: power loss, so its streams are not closed
  void pause(NodeId node);            // nests
  void resume(NodeId node);
  void move(NodeId node);  // gives a stopped node a new address for its next start
  // Replaces the data directory of a stopped node. With `memory`, its next process also has the
  // entropy and the start time of the previous one, like a virtual machine that returns to a
  // snapshot of its start.
  void restore(NodeId node, const Disk::Backup& backup, bool memory = false);
  // The time by which the machine's wall clock is ahead.
  Duration& clock_error(NodeId node) const { return clock_errors_[index_of(machine_of(node))]; }
  // Makes the node's application stop or resume draining events.
  void set_application_slow(NodeId node, bool slow);
  // Makes the application stop or resume reading the events of sender logs only.
  void pause_logs(NodeId node, bool paused);
  // Calls Engine::set_consumer_lag(). Ignored if the node is not running.
  void set_consumer_lag(NodeId node, bool lags);
  void stall(NodeId node);  // holds back messages while timers run; nests
  void unstall(NodeId node);

  // For MemberHost. Starts an engine whose events `application` drains and passes to on_event().
  Engine& start_application(NodeId node, const EngineOptions& options,
                            std::function<void()> application);
  void wake(NodeId node);
  void on_event(NodeId from, const Event& event) override;
  const std::vector<Client*>& clients() const { return clients_; }
  // Returns the default options for the node's engine.
  EngineOptions engine_options(NodeId node) const;

  // Returns nullptr unless the node runs a process of start().
  NodeHost* host(NodeId node) const { return hosts_[index_of(node)].get(); }
  Disk& disk(NodeId node) { return disks_.try_emplace(node, *this).first->second; }
  const Machine& machine(NodeId node) const { return *machines_[index_of(node)]; }
  bool running(NodeId node) const { return machines_[index_of(node)]->running(); }
  bool paused(NodeId node) const { return machines_[index_of(node)]->paused(); }
  bool stalled(NodeId node) const { return machines_[index_of(node)]->stalled(); }
  bool leaving(NodeId node) const { return records_[index_of(node)].leaving; }
  bool joined(NodeId node) const;      // a peer has sent its table
  bool responsive(NodeId node) const;  // its application runs now
  // Returns the end of the last period of at least a second in which the application has run.
  Instant responsive_until(NodeId node) const;
  bool is_hosted_member(NodeId member) const { return hosted_members_.is_hosted_member(member); }
  std::optional<NodeId> host_of(NodeId hosted_member) const {
    return hosted_members_.host_of(hosted_member);
  }
  bool waits_for_host(NodeId member) const {
    return is_hosted_member(member) && hosted_members_.waits(member);
  }
  std::uint32_t generation(NodeId node) const { return records_[index_of(node)].number; }
  ProcessId process(NodeId node) const { return {node, generation(node)}; }

  // User operations. They return false if the node is not running or its command ring is full.
  bool leave(NodeId node);  // the process keeps running
  bool force_leave(NodeId node, NodeId other);
  bool set_meta(NodeId node);  // sets metadata that the node has never had
  bool send_user_event(NodeId node, std::string_view name, std::string_view payload,
                       StopRule gossip = {}, bool bypass_log = false);
  // Sends a command to the engine, beside those of the node; see last_request_id().
  bool command(NodeId node, const commands::Any& what);
  std::uint64_t last_request_id() const { return request_ids_; }

  // Send a forged message from `node` to `to`. claim() sends an alive message with a wrong address
  // for `subject`. send_invalid_message() sends a message that must be rejected. See Forger.
  void claim(NodeId node, NodeId to, NodeId subject);
  void send_invalid_message(NodeId node, NodeId to, std::uint64_t choice);

  // Schedules `action` for `when`. Actions for the same instant run in the order scheduled.
  void at_instant(Instant when, std::function<void()> action);

  // Runs until `end`, or until `done` is true after a step. Returns true in the second case.
  bool run_until(Instant end, const std::function<bool()>& done = {});
  // Like run_until(), but tests `done` only once per `step`.
  bool await(Duration limit, Duration step, const std::function<bool()>& done);

  Links& links() { return links_; }
  Network& network() { return network_; }
  Streams& streams() { return streams_; }
  SimHostedMembers& hosted_members() { return hosted_members_; }
  // The keys in every node's configuration.
  const Keyring& keyring() const { return keyring_; }
  void set_keyring(const Keyring& keyring);
  Violations& violations() { return checkers_ ? checkers_->violations() : violations_; }
  void violate(Rule rule, NodeId observer, std::string text);
  // Require WorldOptions::checked.
  Checkers& checkers() { return checkers_.value(); }
  const Checkers& checkers() const { return checkers_.value(); }
  Report& report() { return report_; }
  Trace& trace() { return trace_; }
  void set_event_hook(EventHook hook) { hook_ = std::move(hook); }
  // Adds an event callback that, unlike the hook, also sees the results of a node's own commands.
  void add_listener(EventHook listener) { listeners_.push_back(std::move(listener)); }
  // The hook sees every command that an engine's ring has accepted. Set it before the nodes start.
  void set_command_hook(CommandHook hook) { command_hook_ = std::move(hook); }
  // The hook sees every datagram when it is sent, including those that are then lost.
  void set_packet_hook(PacketHook hook) { packet_hook_ = std::move(hook); }
  // The hook sees every datagram that arrives at a running process.
  void set_delivery_hook(DeliveryHook hook) { delivery_hook_ = std::move(hook); }
  // The hook sees every stream operation of an engine.
  void set_stream_hook(StreamHook hook) { stream_hook_ = std::move(hook); }
  // Increases whenever a node's view of a member may have changed, so callers can skip checks.
  std::uint64_t views_changed() const { return views_changed_; }

 private:
  friend class Client;
  // The world's record of a node. Only the first three fields survive a restart.
  struct NodeRecord {
    std::uint32_t number = 0;
    std::uint32_t engines = 0;               // selects the entropy
    std::optional<Instant> reverts_to = {};  // the start time that the next engine takes
    Instant started{};
    std::uint32_t meta_version = 0;
    bool leaving = false;
    Instant resumed{};  // end of the last pause
    Instant responsive_since{}, responsive_until{};
    std::size_t spare_tag_bytes = 0;
    member::Tags checked_tags = {};  // the last ones that the checkers know
  };
  struct ScheduledAction {
    Instant at;
    std::uint64_t order;
    std::function<void()> action;
  };
  static bool later(const ScheduledAction& a, const ScheduledAction& b) {
    return a.at != b.at ? a.at > b.at : a.order > b.order;
  }

  void on_packet(NodeId from, const Endpoint& to, Bytes bytes) override;
  void on_stream_ops(NodeId from, std::span<const StreamOp> ops) override;

  void end_process(NodeId node, Exit how);
  void exit_when_saved(ProcessId process, Instant until, std::function<void()> then);
  void note_responsive(NodeId node);
  void forge(NodeId from, NodeId to, Bytes bytes);
  // Returns the machine for a call that may change when it is due.
  Machine& touch(NodeId node);
  void update_due();
  void check_event(NodeId from, const Event& event);
  Instant next_due();
  void step();
  void run_due_actions();
  void deliver();
  void poll_ready();
  void request_stats(NodeId node, std::uint32_t generation);

  WorldOptions options_;
  Instant start_;
  Instant now_;
  Report report_;
  Random polling_;
  Random power_;
  Links links_;
  Network network_;
  Streams streams_;
  Keyring keyring_;
  mutable std::vector<Duration> clock_errors_;
  Violations violations_;  // without checkers
  SimHostedMembers hosted_members_;
  std::vector<NodeRecord> records_;
  std::optional<Checkers> checkers_;
  Trace trace_;
  PollBuffers buffers_;
  std::vector<std::unique_ptr<Machine>> machines_;
  DueQueue due_;
  std::vector<NodeId> touched_;  // machines whose entry in `due_` may be stale
  EventHook hook_;
  std::vector<EventHook> listeners_;
  CommandHook command_hook_;
  PacketHook packet_hook_;
  DeliveryHook delivery_hook_;
  StreamHook stream_hook_;
  std::uint64_t order_ = 0;
  std::uint64_t request_ids_ = first_world_request;
  std::uint64_t views_changed_ = 0;
  std::vector<ScheduledAction> scheduled_;  // a heap, earliest first
  std::vector<NodeId> ready_;
  std::vector<Client*> clients_;
  std::map<NodeId, Disk> disks_;
  std::vector<std::unique_ptr<NodeHost>> hosts_;
};

}  // namespace starling::sim
