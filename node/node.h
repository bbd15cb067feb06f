// Node: the lifecycle of a cluster member, the same in the agent, the library and the simulator.
//
//   starting → joining → loading → serving ─► draining → leaving ─► stopping → stopped
//                                          └───────────────────────┘
//
// The node alone admits the operations of clients, decides readiness, and chooses between its cell
// and the fleet. It keeps the saved state current. It performs no I/O: the host supplies a
// member::Member on an engine, polls it, and may supply a Storage. Control thread only; a callback
// may be called during the call that receives it.
#pragma once

#include "node/absences.h"
#include "node/incidents/locator.h"
#include "node/member/base/callback_list.h"
#include "node/member/member.h"
#include "node/own_tags.h"
#include "node/state/checkpoints.h"
#include "node/state/snapshot.h"
#include "node/table_limit.h"
#include "node/view_status.h"

namespace starling::node {

enum class Phase : std::uint8_t {
  starting,  // until start_join has ended
  joining,   // it has no cell, has not found its cluster, or no peer has acknowledged it
  loading,   // the member table or the KV store is incomplete
  serving,
  draining,  // refuses operations, and completes those that it has accepted
  leaving,   // broadcasts its leave
  stopping,  // waits until peers have its events and KV writes
  stopped,   // the host may destroy the engine
};

struct Status {
  Phase phase = Phase::starting;
  std::string not_ready;  // the reason; empty if the node is ready
};

enum class Scope : std::uint8_t { fleet, cell };
using Done = std::function<void(const Error&)>;
using ReportDone = std::function<void(incidents::Report)>;

// The other cells, for a node that is in one. The operations are those of Node.
class Fleet {
 public:
  virtual ~Fleet() = default;
  // Returns true if a seed or the snapshot has named another cell.
  virtual bool is_expected() const = 0;
  // Returns true if a seed has found no trace of this cell, so that it has no former members.
  virtual bool is_new_cell() const = 0;
  // Returns true once the node has its cell's table and has reached a peer on the backbone.
  virtual bool is_joined() = 0;
  // Called repeatedly with the saved peers that the node lacks. Returns true once it has joined
  // other cells, and neither the backbone nor a roll call shows a further member of its own.
  virtual bool rules_out(std::vector<Endpoint> peers) = 0;
  // Returns true on a subscriber that has yet to load its rows.
  virtual bool lacks_subscribed_members() const = 0;
  // Returns the state of the members of other cells that the node stores.
  virtual ViewStatus view() = 0;

  // Returns false, and does not call `done`, if the caller must remove the member from this cell.
  virtual bool force_leave(const std::string& name, bool prune, const Done& done) = 0;
  virtual member::QueryTicket send_query(const member::QueryParams& params, Scope scope,
                                         member::QueryCallbacks callbacks, Done asked) = 0;
  virtual void fetch_incidents(ReportDone done) = 0;
  virtual void forget_query(member::QueryTicket ticket) = 0;
  virtual void request_keys(std::optional<member::KeyChange> change, const std::string& argument,
                            member::KeyManager::Done done) = 0;
  // Called repeatedly before a leave is broadcast. Returns true once the directories have been
  // notified, or have failed to respond, or if the leave `is_due`.
  virtual bool announce_leave(bool is_due) = 0;
  // Called repeatedly before the node stops. Returns false while its leave, or those that it keeps,
  // are on their way to a directory or another cell.
  virtual bool finish_leave() = 0;
  // Returns true while the node collects its cell's replies for a member of another cell.
  virtual bool is_collecting() const = 0;
  // Called once the node only hands over its events. Ends its calls and feeds.
  virtual void shut_down() = 0;
};

class Node final : private member::Service {
 public:
  // The references and `storage` must outlive the node.
  struct Parts {
    member::Member& member;
    const Options& options;
    Endpoint advertise;
    Storage* storage = nullptr;
    Recovered earlier = {};      // the host has also passed it to restore()
    std::string cell = {};       // see Snapshot::set_cell()
    bool discovers = false;      // peers may appear without a seed, as through mDNS
    bool saves_cursors = false;  // without storage, the host may save Checkpoints::cursors()
    std::uint64_t seed = 0;
  };
  // Create the node before the first poll of the member, which must not be polled after the node's
  // destruction.
  explicit Node(Parts parts);
  ~Node() override { member_.detach(*this); }

  // ---- lifecycle

  // `fleet` must be valid while the member is polled. Call before start().
  void set_fleet(Fleet& fleet) { fleet_ = &fleet; }
  // Starts the joins. Of `joins`, it uses the callbacks, `is_own` and `retries_max`. Call once.
  void start(member::JoinLoop::Options joins = {});
  // A bridge that departs waits this long for the queries of other cells that it has accepted. It
  // exceeds the default timeout of a query in a fleet.
  static constexpr Duration default_collect_max = std::chrono::seconds(13);
  // Refuses further operations, waits at most `drain_max` for the accepted ones, and then until a
  // peer has acknowledged the events and KV writes of this node. Fails with ErrorCode::timeout if
  // the cluster may lack some, and with ErrorCode::not_saved if no staying peer has the store and
  // its file cannot be written. Further calls share the result.
  void stop(Duration drain_max, Done done);
  // Leaves the cluster when the accepted operations have ended, but at the latest after
  // `leave_after`, and then stops. Reports the first error of both. Further calls share the result.
  struct Patience {
    Duration leave_after, drain_max;
    Duration collect_max = default_collect_max;  // counts from the call
  };
  void leave(Patience patience, Done done);
  // Delivers no further event of a sender log, and passes the events that wait for their order to
  // the host. If its consumers then take all events before close(), the next run repeats none. Does
  // nothing without checkpoints.
  void end_delivery();
  // Passes all unsaved state to the storage. The host calls it last, and then waits for the
  // storage.
  void close();

  // ---- status

  // Readiness depends on other members only until the join is confirmed. Otherwise a partition
  // would take every node out of service.
  Status status() const;
  // Returns whether the member list is complete. `stale` covers only other cells.
  ViewStatus table() const;
  // Returns true if the member list is loaded, and has a peer or needs none.
  bool has_members() const;
  // Returns false once the first join attempts, and the loading after them, have ended.
  bool is_starting() const;
  // Whether leave() was called, and whether the leave was broadcast.
  bool is_leaving() const { return leave_result_.has_value(); }
  bool has_left() const { return leave_result_ && leave_result_->empty(); }
  // Whether the node must still hear from a cluster before it answers for one.
  bool expects_peers() const { return search_ < member::ClusterSearch::found; }
  // See TableLimit::name().
  std::string_view reached_limit() const { return table_limit_.name(); }
  // Makes the node unready until the host passes "", because peers cannot reach its address.
  void set_address_error(std::string error) { address_error_ = std::move(error); }
  // Returns why a service does not work, or "".
  std::string service_fault() const;
  // Returns why a file is outdated, or "". The node stays ready, because peers hold the same data.
  std::string storage_fault() const;
  std::uint64_t storage_errors() const;
  // Reports the incidents of this member and its cluster or fleet. Cells can take a few seconds.
  void report_incidents(ReportDone done);

  // ---- operations

  // Returns ErrorCode::stopped from the start of leave() or stop() on.
  Error admit() const;
  void join(std::vector<std::string> targets, bool replay, member::Joiner::Done done);
  // Copies the event. A batch of calls must end with CommandQueue::flush().
  member::EventAdmission submit_event(const commands::UserEvent& event, Scope scope,
                                      const std::shared_ptr<member::EventSender>& sender);
  // As in member::QueryManager, but refuses internal names.
  member::QueryTicket send_query(member::QueryParams params, Scope scope,
                                 member::QueryCallbacks callbacks, Done asked);
  void forget_query(member::QueryTicket ticket);
  void force_leave(const std::string& name, bool prune, Done done);
  // Changes the keys of all members, or lists them; see member::KeyManager.
  void request_keys(std::optional<member::KeyChange> change, const std::string& argument,
                    member::KeyManager::Done done);

  // ---- parts

  member::Member& member() { return member_; }
  const Options& options() const { return options_; }
  Snapshot* snapshot() { return snapshot_ ? &*snapshot_ : nullptr; }
  Checkpoints* checkpoints() { return checkpoints_ ? &*checkpoints_ : nullptr; }
  SavedFile keyring_file, tags_file, kv_file, handlers_file;
  OwnTags tags;
  incidents::List incident_list;  // the host may set incidents::Source::host
  incidents::Locator locator;
  member::CallbackList<> ending_delivery;
  member::CallbackList<> closing;  // requests the last content of the files

 private:
  using Search = member::ClusterSearch;

  void on_member(const events::Member& event) override;
  void on_gap(const events::Gap& gap) override;
  void on_trace(const events::Trace& trace) override;
  bool take(const events::User&) override { return false; }
  void sample_engine();
  void check_own_faults();
  void start_snapshot(const Parts& parts);
  void advance_search(Search next);
  void on_join_update();
  void await_cluster();
  void find_established_peer();
  void dial(const Endpoint& peer, member::CommandQueue::OnDone done);
  void check_while_waiting();
  void on_search_timeout();
  bool lacks_cluster() const;
  bool is_first_member() const;
  // `obstacle` is why operations are still pending, or nullptr.
  void drain(Instant until, std::function<void(const char* obstacle)> then);
  void finish_events(const char* obstacle);
  void end(const char* obstacle, member::Handover handover);

  member::Member& member_;
  member::Context& context_;
  const Options& options_;
  const std::uint64_t seed_;
  const bool discovers_;  // and has no join target
  Fleet* fleet_ = nullptr;
  std::optional<Snapshot> snapshot_;
  std::optional<Checkpoints> checkpoints_;  // with the snapshot, or Parts::saves_cursors
  std::vector<member::JoinLoop::FormerPeer> earlier_peers_;

  Phase phase_ = Phase::starting;  // `serving` also stands for `joining` and `loading`
  Search search_ = Search::founded;
  std::optional<Error> leave_result_;  // from the call of leave() on
  Error stop_result_;
  Instant collects_until_ = Instant::max();  // see default_collect_max
  std::vector<Done> awaiting_stop_;
  TableLimit table_limit_;
  Absences absences_;
  std::string limit_error_, address_error_, clock_error_;
  bool sampling_ = false, handed_over_ = false;
  member::Timer search_timeout_{context_, [this] { on_search_timeout(); }};
  member::Timer probe_check_{context_, [this] { check_while_waiting(); }};
  member::Timer stop_timeout_{context_, [this] { end(nullptr, member::Handover::unacked); }};
  member::Timer fault_check_{context_, [this] { check_own_faults(); }};
  member::Timer limit_check_{context_, [this] { sample_engine(); }};
};

}  // namespace starling::node
