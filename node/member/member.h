// Member: the duties of a cluster member above the engine.
//
// It completes commands, mirrors the member list, evaluates tag filters, responds to key queries,
// name votes and path requests, and runs joins. It performs no I/O and reaches the outside only
// through its Host. It allocates on the heap; each component states its bounds.
//
// One thread at a time, the control thread, uses a Member and its components. It need not be a
// shard's thread.
#pragma once

#include <memory>
#include <vector>

#include "core/engine/engine.h"
#include "node/member/conflict/name_conflict.h"
#include "node/member/direct/direct_dispatcher.h"
#include "node/member/direct/path_responder.h"
#include "node/member/direct/peer_standing.h"
#include "node/member/join/join_loop.h"
#include "node/member/join/join_monitor.h"
#include "node/member/join/joiner.h"
#include "node/member/keys/key_manager.h"
#include "node/member/large_events.h"
#include "node/member/query/query_manager.h"

namespace starling::member {

// How far a member is in the search for its cluster. It only advances.
//
// `rejoining`, `dialing` and `discovering` end in `found` with the first table if a peer is
// established or all former peers are listed, and otherwise they pass through `waiting`. That ends
// in `found` as well, but after a time in `founded` if the member has no peers and may start a
// cluster.
enum class ClusterSearch : std::uint8_t {
  rejoining,    // it had peers in its previous run, and never starts a cluster
  dialing,      // it has join targets
  discovering,  // the host looks for peers
  waiting,  // it has reached only itself or members as new as itself, which a cluster may yet find
  found,    // it has the table of its cluster
  founded,  // it has started a cluster, and needs no peer
};

// Whether peers have the events and KV writes of a member that is about to end. Worse is greater.
enum class Handover : std::uint8_t {
  acked,         // a peer has all of them, or there are none
  no_peer,       // no starling peer was there to receive some, and none is listed as failed
  peers_failed,  // likewise, but this member may be cut off from its peers
  unacked,       // live peers have not acked them within the broadcast timeout
  refused,       // the peers that have responded have no space for them
};

// An optional protocol on top of a Member; see node/member/services/. Member refers to no
// implementation, so a static link omits the unused ones.
class Service {
 public:
  virtual ~Service() = default;
  // Called after the mirror has applied the event.
  virtual void on_member(const events::Member& event) = 0;
  // Reports a sequencer of another cell. With FleetLink::elects_on_backbone(), reports every member
  // of the backbone.
  virtual void on_remote_member(const events::Member&) {}
  // Called when FleetLink::has_remote_peers() may have changed.
  virtual void on_remote_peers() {}
  // Offers a user event that has a stamp. Returns true to withhold it from the Host.
  virtual bool take(const events::User& event) = 0;
  // Appends the ranges of a large stamped event's payload that take() would verify.
  virtual void add_verified_parts(const events::User&, std::vector<Bytes>&) const {}
  virtual void on_gap(const events::Gap&) {}
  virtual void on_trace(const events::Trace&) {}
  // Called when the search for a cluster has advanced.
  virtual void on_search(ClusterSearch) {}
  // Returns why the service is still loading, or "".
  virtual std::string loading() const { return {}; }
  // Returns why the service does not work, or "".
  virtual std::string fault() const { return {}; }
  // Returns true if the engine has taken all operations that the service has accepted.
  virtual bool drained() const { return true; }
  // Returns what those operations wait for, if that is not the engine. Otherwise nullptr.
  virtual const char* drain_obstacle() const { return nullptr; }
  // Returns whether peers have the data that the service has accepted, if they have the member's
  // log.
  virtual Handover handover() const { return Handover::acked; }
  // Called repeatedly during a departure. Asks a staying peer to take custody of the service's
  // data, and returns the result so far.
  virtual Handover offer() { return Handover::acked; }
  virtual void on_keyring(const Keyring&) {}
  // Called after the policy has changed.
  virtual void on_policy() {}
};

class Member {
 public:
  // `engine_options` are those that `engine` was created with; they are read only during the call.
  // The Member becomes the only reader of the engine's events and the only writer of `mirror`,
  // which must be empty. `engine`, `mirror` and `host` must outlive it. Does not call `host`.
  Member(Engine& engine, const EngineOptions& engine_options, MembersMirror& mirror, Host& host,
         MemberOptions options = {});
  // The shards must not be polled afterwards, because they may refer to queued payloads. Pending
  // callbacks are not called.
  ~Member();
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;

  // Handles up to `events_max` engine events and runs the due timers. Returns when to call it again
  // at the latest: the current time if events may remain, and Instant::max() without a timer. Also
  // call it when a shard has reported events.
  Instant poll(std::size_t events_max);
  // The two halves of poll(). They return the number of events and the next timer's deadline.
  std::size_t drain(std::size_t events_max);
  Instant run_timers();
  // Handles one event as drain() does, for example to replay a recorded one.
  void route(const Event& event);

  // Call at most once.
  void start_joins(JoinLoop::Options options) { join_loop_.start(std::move(options), mirror_); }
  // Stops the join loop, takes no further custody, and starts to offer its data to staying peers.
  enum class Course : std::uint8_t { stays, stops, leaves, ended };
  void begin_departure(Course course);
  bool stays() const { return course_ == Course::stays; }
  // Calls begin_departure(), and sends commands::Leave.
  void leave(CommandQueue::OnDone done);
  // Sends commands::FinishEvents, after which the engine refuses events. Call at most once.
  //
  // After a leave, only the custody of a staying peer counts as an ack. Otherwise any ack does.
  void finish_events(std::function<void(Handover)> done);
  // Returns true once finish_events() has its result.
  bool has_ended() const { return course_ == Course::ended; }
  // Returns the result for data that no peer has acked. Only starling peers count that do not
  // leave and have none of the abilities in `without`. Scans the mirror.
  Handover without_ack(std::uint8_t without = 0) const;
  // Returns true if, since the last join of a peer, it has reaped a failed starling peer or a
  // leaving peer has reported one.
  bool has_unlisted_peers() const { return lost_abilities_.has_value(); }

  // Sets or replaces the policy of signed commands. The first call must precede the creation of
  // services and the first poll().
  void set_policy(Policy policy);
  // Returns true if the log with this run has at least `events` events, all of this member and
  // under the numbers of their completions. That is not so after a revert.
  bool is_own_log(std::uint32_t run, std::uint64_t events) const;

  // If set, they receive the Lamport time of each user event and query that gossip could repeat.
  std::function<void(LamportTime)> on_event_time, on_query_time;

  // A service calls these from its constructor and destructor, and not during poll().
  void attach(Service& service) { services_.push_back(&service); }
  void detach(Service& service) { std::erase(services_, &service); }
  const std::vector<Service*>& services() const { return services_; }

  const std::string& name() const { return name_; }
  Engine& engine() { return engine_; }
  Context& context() { return context_; }
  CommandQueue& commands() { return context_.commands; }
  EventQueue& user_events() { return context_.commands.user_events(); }
  LargeEvents& large_events() { return large_events_; }
  MembersMirror& mirror() { return mirror_; }
  QueryManager& queries() { return queries_; }
  KeyManager& keys() { return keys_; }
  NameConflictResolver& conflicts() { return conflicts_; }
  Joiner& joiner() { return joiner_; }
  JoinLoop& join_loop() { return join_loop_; }
  JoinMonitor& join_monitor() { return join_monitor_; }
  DirectDispatcher& direct() { return direct_; }
  PeerStanding& standing() { return standing_; }

 private:
  void apply(const Event& event, const events::Member& row);
  bool lists(MemberStatus status, std::uint8_t without = 0) const;
  void on_peer_lists_failed();
  void keep_offering();
  void deliver(const Event& event);
  std::vector<Bytes> verified_parts(const events::User& user) const;
  void route_with_policy(Instant at, events::User user);
  void route_with_policy(Instant at, events::Query query);

  const std::string name_;
  const Duration broadcast_timeout_;
  Engine& engine_;
  const std::uint32_t first_run_ = engine_.run();
  MembersMirror& mirror_;
  Context context_;
  DirectDispatcher direct_;
  PathResponder paths_;
  PeerStanding standing_;
  QueryManager queries_;
  NameConflictResolver conflicts_;
  KeyManager keys_;
  JoinMonitor join_monitor_;
  Joiner joiner_;
  JoinLoop join_loop_;
  std::vector<Service*> services_;
  LargeEvents large_events_{engine_.events(), [this](const Event& event) { route(event); }};
  Course course_ = Course::stays;
  std::function<void(Handover)> on_custody_;  // set once the log of a leaving member is final
  Instant custody_until_{};
  Timer next_offer_{context_, [this] { keep_offering(); }};
  // Those that the peers of has_unlisted_peers() share.
  std::optional<std::uint8_t> lost_abilities_;
};

}  // namespace starling::member
