// View: the members that an agent lists. These are its cell, the members that it subscribes to, and
// on a directory all cells.
//
// A directory has one feed from a bridge of each other cell, and a subscriber has one from a
// directory. Rows keep their last status while their feed is down. The members of a cell
// fail if it has no live bridge and ignores a roll call. If two cells list one name, the
// first live row stays until its member yields (node/fleet/name_conflicts.h). Received rows are
// applied in short batches, so that lookups do not wait for them. Control thread only.
#pragma once

#include "node/fleet/bridge_exits.h"
#include "node/fleet/feed_server.h"
#include "node/fleet/fleet_majority.h"
#include "node/fleet/late_failures.h"
#include "node/fleet/leave_notices.h"
#include "node/fleet/name_conflicts.h"
#include "node/fleet/relayed_leaves.h"
#include "node/fleet/roster.h"

namespace starling::fleet {

class View {
 public:
  // As in a flat cluster, members are retained for this long after contact with a majority has
  // returned, or while only a minority responds.
  static constexpr Duration recovery_time = FleetMajority::recovery_time,
                            minority_time = CellMajority::minority_time;

  // The arguments must outlive the view. Create it before the first poll of the cell's member.
  View(Topology& topology, Channels& channels, Roster& roster, RollCalls& roll_calls,
       CellMajority& majority);

  member::MembersMirror& members() { return rows_ ? *rows_ : topology_.cell().mirror(); }
  // Returns true once every reachable feed has supplied a snapshot, unless a row was refused or
  // the directory has lost the backbone.
  bool complete() const { return complete_; }
  // Returns true while most members may be missing.
  bool loading() const { return loading_; }
  // Returns true on a directory that has started in a minority, while it would retain members whose
  // rows no other directory has supplied.
  bool partial() const { return partial_until_.has_value(); }
  // Returns true while a feed is down or reloading, or members are retained or missing.
  bool stale() const { return stale_ || may_be_cut_off(); }
  // Returns true while members are retained or missing.
  bool may_be_cut_off() const {
    return retained_rows_ > (failures_ ? failures_->pending() : 0) || partial();
  }
  // Returns true for a row of members() whose failure no majority of the fleet has confirmed.
  // Discovery still serves it. members() reports each change of the result.
  bool retains(std::uint32_t row) const { return row < sources_.size() && sources_[row].retained; }
  // Returns true if members() has this member's row from another cell.
  bool is_remote(std::string_view name) const;
  // Returns true if the cell's latest change has replaced such a row of this live member.
  bool has_just_arrived(std::string_view name) const { return name == arrival_; }
  // Returns true if members() has such a row, which the current feed lacks.
  bool remembers(std::string_view name) const;
  // On a subscriber, returns the departed members among those that force_leave() of this name
  // concerns. Their cell may have died while no directory ran.
  std::vector<std::string> remembered(std::string_view name) const;
  // On a directory, returns the gossip addresses of the live starling members of another cell.
  // Those with all services, as agents have, come first.
  std::vector<Endpoint> starling_members(std::string_view cell) const;
  // On a directory, returns the cells that have no live bridge.
  std::vector<std::string> unreachable_cells() const;
  // On a directory, subtracts the members that have left or moved from the last counts of a cell
  // without bridges. If no directory has its rows, the addresses in its summaries serve as a
  // sample.
  CellSummary recount(std::string_view cell, CellSummary last) const;
  // On a directory, returns the failed agents of a cell that has ignored its roll call.
  std::vector<std::string> failed_in_silent_cell(std::string_view cell) const;
  struct FailedHost {  // valid until a row changes
    member::MemberView row;
    std::string_view cell;
    Duration age;  // since this agent has listed the failure, in whole seconds
    bool retained;
  };
  // On a directory, returns the failed hosts of other cells, unless their whole cell has failed.
  std::vector<FailedHost> failed_hosts() const;
  // On a directory, visits the members of any cell that would ack its roll calls.
  void visit_agents(std::string_view cell,
                    const std::function<void(const member::MemberView&)>& visit) const;
  // On a directory, returns the row of a member that has left, or whose failure is confirmed. It is
  // valid until a row changes.
  std::optional<DepartedRow> departure_of(std::string_view name) const;
  // On a directory, lists an encoded DepartedRow, unless it is invalid or a later row is listed.
  void add_departed(Bytes row);
  // On a directory, returns true if no running process is known to list the cell's members.
  // `has_copy` is the argument of departed_copied.
  bool lacks_rows_of(std::string_view cell, bool has_copy) const;
  // On a directory, calls FleetMajority::poll().
  void poll_majority(FleetMajority::Polled done) { failures_->poll(std::move(done)); }
  // Marks or removes a member that the feeds no longer list. Otherwise returns false. A directory
  // repeats this in a lost cell once it returns. It passes an unknown name to its subscribers. A
  // name with cell_name_prefix stands for the members of that lost cell.
  bool force_leave(std::string_view name, bool prune);

  // Call when the agent leaves. Unless a directory that stays has acked that, another cell
  // receives it, and from a directory all leaves that it lists.
  void hand_over_leaves(bool is_acked);
  // Call when the agent has moved, before it removes its former peers. It keeps listing those that
  // it subscribes to.
  void on_cell_changed();

  RelayedLeaves relayed_leaves;
  // Reports each change to a member of another cell, including its move to this one, with its
  // earlier status.
  member::CallbackList<const events::Member&, MemberStatus> remote_changes;
  // Reports a row of members() in this agent's cell whose failure the fleet has confirmed, however
  // little of the cell remains. On a subscriber, the row may fail only afterwards.
  member::CallbackList<std::uint32_t> confirmed_failures;
  // Reports that failed_in_silent_cell() or failed_hosts() may have grown, or recount() shrunk.
  member::CallbackList<> cell_expired;
  // When the directory's earlier run last saved a departure or a removal, in seconds since 1970.
  std::uint64_t saved_at_s = 0;
  // Reports once whether another directory has supplied its departed members.
  member::CallbackList<bool> departed_copied;
  // If none has, reports each cell, and the longest tenure among its members. They list no
  // departure that is older.
  member::CallbackList<std::string_view, Duration> cell_searched;

 private:
  // A live bridge returns a cell from any state to `live`.
  enum class CellState : std::uint8_t {
    live,
    copying,   // it has ignored a roll call, and only other directories may have its rows
    silent,    // all but Feed::present have ignored a roll call, and the rows have yet to change
    retained,  // those members have failed, and discovery serves some or all of them
    failed,
    left,  // the backbone has no failed bridge of it
    removed,
  };
  // The evidence that a cell is not merely cut off.
  enum class Loss : std::uint8_t { unconfirmed, by_majority, by_exit };
  // What the last dials have shown about the Serf members of a cell without bridges.
  enum class SerfMembers : std::uint8_t { unknown, running, silent };
  struct Bridge {
    Endpoint gossip;
    bool live = false;
    CellSummary summary = {};
  };
  // The votes of a cell in a majority. A hosted member has none, because it fails with its host.
  struct Votes {
    std::size_t weight = 0;  // the live and retained hosts
    std::size_t retained = 0;
    std::size_t live = 0;       // including hosted members
    std::size_t decliners = 0;  // the live members with bridge_never
  };
  // A live row that may precede its member's listed departure.
  struct HeldRow {
    std::string row;                     // encode_row()
    std::unique_ptr<Call> inquiry = {};  // null if a leave notice has the call
  };
  // A leave that a cell has missed, because it was forced or the member has moved.
  struct MissedLeave {
    bool prune = false;
    std::unique_ptr<Call> call = {};
  };
  struct Feed : Votes {
    std::map<std::string, Bridge, std::less<>> bridges;
    std::shared_ptr<Channel> channel;
    Endpoint server;
    std::uint16_t attempts = 0;
    std::uint32_t failures = 0;  // attempts since the last snapshot
    std::string_view cell;       // its key in feeds_
    Instant retry_at{};
    Instant heard_at = Instant::min();                // the last frame
    Instant resumed_at = Instant::min();              // the last frame that ended a silence
    Instant loaded_at{}, review_at = Instant::max();  // see review_missing_rows(), expire_cell()
    Instant row_at{}, earlier_row_at{};  // the last row, and the last one of an earlier attempt
    Instant moved_at = Instant::min();   // when a live member with bridge_never last went elsewhere
    Instant joined_at{};  // of its latest bridge; earlier rows may precede a return of the cell
    CellState state = CellState::live;
    bool is_forgotten = false;      // its last bridge was an inherited row, and has not left
    Loss loss = Loss::unconfirmed;  // unless it is live
    SerfMembers serf = SerfMembers::unknown;
    Instant dial_at{};   // see dial_serf_members()
    Instant state_at{};  // its last change, or the start of the last roll call
    std::unique_ptr<RollCall> roll_call;
    std::unique_ptr<Call> copy;     // see copy_rows()
    std::vector<Endpoint> present;  // at the last roll call; in a live cell, they replace bridges
    std::set<Endpoint> orphans;     // the members of a lost cell that cannot become bridges
    std::set<Endpoint> elsewhere;   // see find_moved_members()
    Duration interval{};            // of its roll calls
    bool answers = false;           // enough members have, so that a sample suffices for the next
    bool is_forced_out = false;     // by a force-leave of the whole cell, until it has a bridge
    bool tied = false;              // exactly half of the fleet responded when it failed
    bool loaded = false;            // a snapshot has ended at some time
    bool current = false;           // the snapshot of `channel` has ended
    bool extended = false;          // by a member that the snapshot lacked, since the last review
    std::map<std::string, HeldRow, std::less<>> held;        // by name
    std::map<std::string, MissedLeave, std::less<>> forced;  // by name
    bool refused = false;             // a row of `channel` exceeded FleetOptions::rows_max
    std::vector<std::uint32_t> rows;  // those whose source it is
    std::set<std::uint32_t> failed;   // among them

    std::vector<Endpoint> live_bridges() const;
    // Returns the gossip addresses of its bridges, and of the successors that they have published.
    std::set<Endpoint> published_members() const;
    bool is_loss_confirmed() const;
    void forget(const Endpoint& member);  // it is in another cell now
  };
  // The feed that last supplied a row, and its attempt. A null feed is the agent's own cell.
  struct Source {
    Feed* feed = nullptr;
    std::uint16_t attempt = 0;
    bool retained = false;
    bool unconfirmed = false;      // it had FeedRow::age_unknown
    bool listed = false;           // it is live or retained
    bool votes = false;            // it counts in Votes::weight
    bool declines = false;         // it counts in Votes::decliners
    bool cell_only = false;        // the member has no channels, so it sends no leave notice
    bool asks_fleet = false;       // only its cell vouches for a failure; see FleetMajority
    std::uint32_t position = 0;    // in Feed::rows
    std::uint32_t departed_s = 0;  // when it was first listed as departed
    std::uint32_t live_s = 0;      // when its last live row arrived, or 0
  };

  // A live row whose name has another cell's row. It is listed once that claim ends.
  struct HiddenRow {
    Source source;
    std::string row;  // encode_row()
  };

  bool force_leave_cell(std::string_view cell, bool prune);
  void on_backbone_member(const events::Member& event);
  void connect_soon();
  void connect_feeds();
  void connect(Feed& feed, const Endpoint& server);
  void drain(Feed& feed);
  void disconnect(Feed& feed, Duration retry_delay);
  void hear(Feed& feed);
  void on_message(Feed& feed, Bytes message);
  void resume_feeds();
  void apply_message(Feed& feed, Bytes message);
  void apply_row(Feed& feed, const FeedRow& row);
  void accept_row(Feed& feed, std::uint16_t attempt, const FeedRow& row);
  void apply_own_row(std::string_view name);
  void report_deferred_failures(Feed& feed);  // those that apply_own_row() left to the directory
  FleetMajority::Voters sample_voters();
  void on_verdict(const std::string& name, FleetMajority::Verdict verdict);
  void apply_verdict(std::uint32_t index);
  void apply_directory_verdict(const FeedRow& row);
  // On a directory, passes a changed verdict to the subscribers and to confirmed_failures.
  void export_verdict(std::string_view name);
  // Returns true if `row` would overrule a member's departure with evidence that may precede it.
  bool is_outdated(const Feed& feed, const FeedRow& row) const;
  // Returns true if `row` fails a live member, and has perhaps waited for a subscriber's feed, or
  // on a directory, if the member has perhaps moved.
  bool is_late_failure(const Feed& feed, const FeedRow& row) const;
  void request_outdated_rows(Feed& feed);
  void set_source(std::uint32_t index, Source source, MemberStatus status);
  void apply(Source source, member::MemberView row);
  void apply_competing(Source source, const member::MemberView& row, std::uint32_t index);
  void store(Source source, member::MemberView row, std::optional<std::uint32_t> index);
  void update_status();
  FeedRow exported(const member::MemberView& row, bool merged) const;
  member::MemberView row_at(std::uint32_t index) const;
  void repeat_forced_leaves(Feed& feed);
  // Returns true for a sequencer that has moved, while the backbone has only its failed row. A
  // leave in its former cell would remove that row, and a standby would take over.
  bool is_moving_sequencer(std::string_view name) const;
  void remove_left_bridges(const Feed& feed);
  bool has_staying_bridge(const Feed& feed) const;
  // Returns true if a bridge of that feed has left, or runs in another cell.
  bool has_departed(const Feed& feed, std::string_view bridge) const;
  // Calls all members if there are at most `called_max`, and otherwise a sample.
  void call_roll(Feed& feed, std::size_t called_max);
  // Calls Feed::present, and a sample of at most `orphans_max` orphans.
  void call_survivors(Feed& feed, std::size_t orphans_max);
  void dial_serf_members(Feed& feed);
  void copy_rows(Feed& feed);
  void copy_departed();
  void copy_departed_peers();
  void copy_saved_departures();
  std::unique_ptr<Call> call_for_departed(std::vector<Endpoint> directories,
                                          std::function<void(std::string_view)> end);
  // Returns true if the directory has the rows of a cell, or at least those of its failure.
  bool has_rows(const Feed& feed) const;
  void serve_departed_peers(Bytes tenure, Reply& reply);
  void serve_departed(Bytes caller_saved_at, Reply& reply);
  void reap_departed();
  void serve_leaves(Bytes cell, Reply& reply);
  void serve_failures(Bytes cell, Reply& reply);
  void serve_decliners(Reply& reply);
  void serve_rows(Bytes cell, Reply& reply);
  std::size_t missing_hosts(const Feed& feed) const;
  std::size_t live_hosts() const;
  // Departed members that no feed lists are then reaped early.
  bool is_full() const { return rows_->size() >= topology_.options().rows_max; }
  void judge_missing(const MissingRow& row, const FeedServer::Respond& respond);
  // Returns the gossip addresses of a few live members of a cell whose rows are current.
  std::vector<Endpoint> witnesses_in(std::string_view cell) const;
  void seek_missed_leaves(const Feed& feed);
  void probe_feeds();
  // Compares the hosts of the cells that were heard since then with half of the fleet.
  std::strong_ordering compare_with_half(Instant since, bool reaches_cell) const;
  CellState next_state(const Feed& feed) const;
  // Advances the state of a cell without live bridges. Returns true if it has changed.
  bool expire_cell(Feed& feed);
  // Applies `state` to the rows that `feed` supplied before its current attempt.
  void expire_rows(Feed& feed, CellState state, bool confirmed);
  void expire_hidden_rows(const Feed& feed);
  // Returns when a flat cluster would reap this departed member.
  Instant reap_time(std::uint32_t index) const;
  void review_missing_rows(Feed& feed);
  void on_notice(std::string_view name);
  // Lists a member as left if it has sent a notice.
  void accept_notice(std::uint32_t index);
  void accept_notices(const Feed& feed);
  // Returns true if the member's notice overrules `row`, for now or for good.
  bool yields_to_notice(Feed& feed, const FeedRow& row);
  // Returns true if a new server's row would revive a member that an earlier one has reported as
  // failed. The row is then held until the member responds, for at most LeaveNotices::inquiry_time.
  // `earlier` is the held row that it replaces.
  bool awaits_member(Feed& feed, const FeedRow& row, std::optional<HeldRow> earlier);
  std::unique_ptr<Call> inquire(Feed& feed, const std::string& name,
                                std::array<Endpoint, 2> servers, Instant until);
  void release_held_row(const std::string& name);
  MissingRow describe(const member::MemberView& row) const;  // refers to `row`'s name and tags
  // Returns true if another cell knows of the leave of a member whose own cell no longer reports
  // it.
  bool has_relayed_leave(const Source& source, const member::MemberView& row) const;
  void apply_relayed_leaves();
  void relay_leave(std::uint32_t index);
  bool is_leaving(const member::MemberView& row) const;
  void depart(std::uint32_t index, RowKind kind = RowKind::unknown);
  // On a directory, turns the failure of a member that is alive in another cell into a leave.
  void end_failure(const Source& former, const member::MemberView& row);
  void check_duplicate(const member::MemberView& listed, const member::MemberView& rival);
  void check_duplicates();
  void list_moved_members();
  // Continues to search the rows of other cells for the published members of lost cells whose own
  // rows no directory has.
  void find_moved_members();
  // Exchanges the row at `loser` with the hidden row of its rival.
  void list_rival(const NameConflict& conflict, const Endpoint& loser);

  Topology& topology_;
  Channels& channels_;
  Roster& roster_;
  RollCalls& roll_calls_;
  CellMajority& majority_;
  member::Context& context_;
  std::unique_ptr<member::MembersMirror> rows_;     // null on an ordinary agent
  std::deque<Source> sources_;                      // by row
  std::map<std::string, Feed, std::less<>> feeds_;  // by cell; a subscriber's has the key ""
  // The source of the rows from copy_departed() whose cell has no feed. They yield to any other.
  Feed departed_;
  bool has_departed_ = false;              // that copy has ended
  std::set<Endpoint> asked_;               // by copy_saved_departures()
  std::optional<std::set<Endpoint>> met_;  // likewise at any time, if that copy found no directory
  struct {
    std::vector<std::string> cells;
    std::string cell;               // the current one
    std::vector<Endpoint> members;  // of that cell
    Duration tenure{};              // the longest among its members that have responded
  } unasked_;                       // by copy_departed_peers()
  std::map<std::string, std::string, std::less<>> bridge_cells_;
  std::deque<Feed*> waiting_;                                  // the paused feeds
  std::shared_ptr<Channel> draining_;                          // see drain()
  std::size_t applied_rows_ = 0;                               // since resume_feeds()
  std::multimap<std::string, HiddenRow, std::less<>> hidden_;  // by name
  std::set<std::string> outdated_;  // on a subscriber, the rows to request again
  std::string last_requested_, arrival_;
  member::MembersMirror::Walk search_;  // see find_moved_members()
  std::set<std::string>
      moved_away_;  // the failed members of this cell that await end_failure()'s leave
  bool complete_ = true, loading_ = false, stale_ = false;
  bool has_snapshots_ = false;    // of all cells that respond
  std::size_t feeds_loaded_ = 0;  // when the view last had all snapshots
  std::size_t retained_rows_ = 0;
  Votes own_votes_;                     // of this agent's cell
  Instant minority_at_{}, alone_at_{};  // when the directory last lacked a majority, or any peer
  std::optional<Instant> partial_until_;
  std::list<Call> duplicate_checks_;         // since check_duplicates()
  std::optional<BridgeExits> exits_;         // on a directory
  std::optional<LeaveNotices> notices_;      // on a directory
  std::optional<LateFailures> late_;         // unless `rows_` is null
  std::unique_ptr<FleetMajority> failures_;  // unless `rows_` is null
  FeedServer cell_server_;
  std::unique_ptr<FeedServer> directory_server_;
  LeaveWitnesses witnesses_{channels_, topology_.cell()};
  // A call names a cell. It has a response if some members may be alive, and otherwise succeeds if
  // the directory has seen all of them fail.
  std::optional<CallServer> failure_server_;
  // A call names a cell, and receives its rows and Feed::forced. It fails if the directory has
  // never loaded them.
  std::optional<CallServer> rows_server_, leaves_server_, failures_server_;
  // A call receives the name, Votes::decliners and the nanoseconds since Feed::moved_at of each
  // other cell that has had such members.
  std::optional<CallServer> decliners_server_;
  // A call has `saved_at_s`, and receives all DepartedRows.
  std::optional<CallServer> departed_server_;
  // A call has a Topology::tenure() in nanoseconds. If this agent's is longer, the call receives
  // that, and the DepartedRows of its cell.
  CallServer departed_peers_server_;
  member::Timer connect_, apply_, probe_, recheck_, relays_;
  member::CallbackHandle cell_rows_, backbone_, backbone_rows_, confirmations_, yielded_;
};

}  // namespace starling::fleet
