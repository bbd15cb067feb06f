// Topology: decides whether an agent is a bridge, runs its backbone member, and finds the backbone.
//
// The bridges of a cell are the three live members with the lowest name hashes among those that
// carry the cell's tag. Those with bridge_tag rank last, or not at all. Every member computes them
// from its own table, so there is no election. An ordinary agent keeps a few backbone contacts, in
// case it becomes a bridge. Control thread only.
#pragma once

#include <map>
#include <set>

#include "core/base/rng.h"
#include "node/fleet/messages.h"
#include "node/fleet/seeds.h"
#include "node/member/commands/timer.h"
#include "node/member/member.h"

namespace starling::fleet {

// The name of the cell until a seed has assigned one; see Topology::assign_cell().
inline constexpr std::string_view unassigned_cell = "auto";

struct FleetOptions {
  std::string label;  // the cluster's; see labels_of()
  std::string cell, zone;
  Endpoint advertise;      // the agent's gossip address in its cell
  bool directory = false;  // list the members of all cells
  bool sequencer = false;
  bool automatic = false;                  // a seed chooses the cell
  bool serf = false;                       // the cell has the cluster's label, and may span zones
  std::vector<std::string> subscriptions;  // see has_subscribed_tag()
  std::uint32_t cell_size = 1024;          // live members at which a cell is full
  std::uint64_t event_rate = 4'000'000;    // bytes per second of all senders' events; positive
  std::uint32_t rows_max = 1u << 21;       // members of other cells are refused beyond this
  std::uint64_t seed = 0;                  // must differ at each start
  // Guesses the backbone address of the agent at a gossip address. By default, its ports differ as
  // those of this agent do.
  std::function<Endpoint(const Endpoint&)> backbone_of = {};
};

// The labels of a fleet. They are hashes, so that a packet's size does not depend on the names.
struct Labels {
  std::string cell, backbone, fleet;
};
// FleetOptions::label is the label that a flat cluster would have. It separates fleets.
Labels labels_of(const FleetOptions& options);
// Turns the options of a flat cluster's engine into those of a member of this cell. Call once.
void adapt_to_cell(const FleetOptions& options, EngineOptions& engine);

class Topology final : member::Service {
 public:
  static constexpr unsigned bridges_per_cell = 3;
  // A new agent first waits for its cell's table, in which it is unlikely to be a bridge.
  static constexpr Duration start_delay = std::chrono::seconds(2);
  // A former bridge stays on the backbone until its successor has been there for this long.
  static constexpr Duration handover_time = std::chrono::seconds(10);
  // A survivor detects the failure of its bridges within this time, and replaces them.
  static constexpr Duration succession_time = std::chrono::seconds(90);

  // A member of the backbone that gets no ack for this long leaves its duties to the others.
  static constexpr Duration isolation_time = std::chrono::seconds(4);

  // `cell` must outlive the topology, and carry cell_tag. The backbone's engine takes its options
  // from `engine`, which are those of the cell.
  Topology(member::Member& cell, const EngineOptions& engine, FleetOptions options);
  ~Topology() override;

  // Replaces unassigned_cell, in which the agent takes no role, or a cell that lacks_bridge(). The
  // caller sets the label and tag. The agents that are still leaving that cell learn of the move.
  void assign_cell(std::string cell);
  // Returns the last cells, at most eight, from which the member has moved.
  const std::vector<std::string>& former_cells() const { return former_cells_; }
  // Returns true if this row of the cell is left over from one of those.
  bool is_former_peer(const events::Member& row) const;
  bool has_cell() const { return options_.cell != unassigned_cell; }

  // Adds the gossip addresses of any agents of the fleet. If they are those of a join target, the
  // member resolves it again while all of them are lost.
  void add_seeds(std::vector<Endpoint> seeds, const std::string& target = {});
  // Lets a bridge start at once, because it founds its cell or has events for other cells.
  void end_start_delay();
  // Records that an established seed is in another cell; see connected() and loading().
  void expect_other_cells();
  // Follows the node's search for its cell, which is over unless reported otherwise.
  void on_search(member::ClusterSearch search) override;
  // Returns the time since that search first reached a member, or zero.
  Duration tenure() const {
    return reached_at_ == Instant::max() ? Duration{} : now() - reached_at_;
  }

  // Returns gossip addresses that may belong to the backbone, those of its live members first.
  std::vector<Endpoint> known_agents();
  // The steps of TableCheck, which require is_joining().
  bool is_joining() const { return link_ == Link::joining; }
  // Starts a push/pull, unless one has just started.
  void join_backbone(const Contact& peer);
  // Records that this established member of the backbone has responded.
  void defer_founding(const Contact& peer);
  // Records that the table has the members of such a peer.
  void confirm_table();

  // Sets or removes minority_tag.
  void set_minority(std::optional<std::uint32_t> reached);
  // Returns true if each sibling that is not `present` has a lower minority_tag than this agent.
  // The address decides a tie.
  bool leads_minorities(const std::vector<Endpoint>& present) const;
  // Returns true if this member of the backbone knows other cells, and reaches none on it.
  bool has_lost_backbone() const;
  // Returns true if the backbone runs, and has a member of another cell with this status.
  bool lists_other_cell(MemberStatus status) const;
  // Returns the gossip addresses of the backbone's members in other cells that are alive, or have
  // failed within `age_max`.
  std::vector<Endpoint> remote_members(Duration age_max);

  const FleetOptions& options() const { return options_; }
  member::Member& cell() { return cell_; }
  member::Member* backbone() { return backbone_; }  // null unless it runs
  // Returns the agent's position among the bridges of its cell, if it is one.
  std::optional<unsigned> bridge_rank() const;
  // Returns true if the own row has bridge_never, or is missing.
  bool declines() const;
  // Returns true if every live member of the cell declines with bridge_never, or none is listed
  // yet.
  bool lacks_bridge() const { return bridges_.empty() && declines(); }
  // Returns true if the agent leaves its cell, and no member remains to be a bridge.
  bool is_deserting() const { return bridges_.empty() && !declines(); }
  // Returns true while lacks_bridge() is recent enough for a move to end it without a warning.
  bool is_moving() const;
  // Returns true if a member that could be a bridge has failed or left, or is leaving.
  bool lists_departed_candidate() const;
  // Explains lacks_bridge(), or a backbone that has yet to merge with a seed's. Otherwise "".
  std::string loading() const override;
  // Returns the gossip addresses of the cell's bridges, in random order.
  std::vector<Endpoint> bridges();
  // Returns those of its live members with bridge_never. Scans the cell.
  std::vector<Endpoint> decliners() const;
  // Returns the bridges by the hashes of their names, which is the order of bridge_rank().
  const std::map<NameHash, Endpoint>& ranked_bridges() const { return bridges_; }
  // Returns the gossip addresses of the other live members that the cell has on the backbone.
  std::vector<Endpoint> siblings() const;
  // Asks the agent at this gossip address for members of the backbone.
  void request_contacts(const Endpoint& to);
  // Returns true if this member of the cell has a fleet::Node.
  bool can_bridge(const member::MemberView& row) const;
  // On the backbone, returns true if the cell has live Serf members.
  bool has_serf_members() const { return has_serf_members_; }
  // Returns true if the agent is on the backbone, has its table and reaches its members.
  bool connected() const { return link_ == Link::serving; }
  // Returns true if the agent stays in its cell, and has begun to leave the running backbone.
  bool is_retiring() const { return backbone_ != nullptr && is_leaving() && cell_.stays(); }
  // Like connected(), but also while no member responds.
  bool has_backbone_table() const { return link_ == Link::serving || link_ == Link::isolated; }
  // Returns true once the agent has the table of an established cell, of which the backbone shows
  // no other part, or has found on the backbone that the cell has no other member.
  bool has_cell_table();
  // Returns true if the backbone or a seed has shown another cell.
  bool knows_other_cells() const { return other_cells_ != OtherCells::unseen; }
  // Returns true if the backbone runs, and has shown one.
  bool has_listed_other_cells() const { return other_cells_ >= OtherCells::listed; }
  // Returns true if no bridge of a lower rank is on the backbone.
  bool is_first_bridge() const;
  // Returns true if the backbone has live members of this cell that the cell lacks or lists as
  // failed.
  bool is_split() const { return backbone_ != nullptr && now() > whole_at_ + isolation_time; }
  // Returns all cells, sorted by name. Scans the backbone, which must run. Complete if connected().
  std::vector<CellInfo> cells();
  // Returns a random live member of the backbone, unless the sample was a departed one.
  std::optional<Contact> random_contact();
  // See member::FleetLink::remote_peers().
  std::optional<std::vector<Endpoint>> backbone_peers();
  // Returns a few members of the backbone. On an ordinary agent, some may have failed since.
  std::vector<Contact> current_contacts();
  // Returns those that a peer has named, even if the agent has begun to join the backbone.
  const std::vector<Contact>& received_contacts() const { return contacts_; }
  // Returns the gossip addresses of those in other cells, or until it has any, of the seeds.
  std::vector<Endpoint> remote_agents() const;
  // Returns a bridge of another cell that has just responded on the gossip port, if the backbone
  // has lost all other cells. They may have left, and returned while its port was blocked.
  std::optional<Endpoint> unlisted_bridge() const;
  // See member::FleetLink::random_contact().
  std::optional<Endpoint> random_remote_agent();

  // Reports a new backbone member before its first poll, and null before its destruction.
  member::CallbackList<member::Member*> backbone_changes;
  // Requests this value for bridge_tag, or its removal if the value is empty.
  member::CallbackList<const std::string&> bridge_tag_changes;
  // Reports a change of connected() or of the bridges.
  member::CallbackList<> role_changes;
  // Reports a possible change of bridges() or remote_agents(), also on an ordinary agent.
  member::CallbackList<> bridge_changes;
  // Reports the gossip address of a member that has left the backbone.
  member::CallbackList<const Endpoint&> contact_leaves;

 private:
  // The agent's membership in the backbone. It keeps its last state once the member has ended.
  //
  //   off ─► joining ─► serving ◄─► isolated
  //    ▲        └──────────┴───────────┴─► leaving ─► left ─┐
  //    └────────────────────────────────────────────────────┘
  enum class Link : std::uint8_t {
    off,
    joining,  // it lacks the table
    serving,
    isolated,  // it has the table, but no peer acks its pings
    leaving,
    left,  // the engine still runs
  };
  // The agent's evidence of other cells. It only advances while the backbone runs.
  enum class OtherCells : std::uint8_t {
    unseen,
    expected,  // a seed or a contact has named one
    unmerged,  // a seed has, after this agent founded a backbone of its own
    listed,    // the backbone has had a row of one
    joined,    // a push/pull with one has succeeded
  };
  // The agent's evidence that it lists its whole cell.
  enum class CellTable : std::uint8_t {
    searching,  // see on_search()
    found,      // an established peer has sent it, or the agent needs none
    confirmed,  // the backbone has shown no other part; final
  };
  // The push/pull with another part of the cell; see merge_cell().
  enum class Merge : std::uint8_t { idle, dialing, failed, redialing };
  using Rank = std::pair<bool, NameHash>;  // whether the member has bridge_tag, and its name

  bool is_leaving() const { return link_ >= Link::leaving; }
  bool merge_has_failed() const { return merge_ >= Merge::failed; }
  std::vector<Endpoint> serving_bridges() const;  // the gossip addresses of those on the backbone
  bool delays_leave();
  Instant now() const { return cell_.context().host.now(); }
  void on_member(const events::Member& event) override;
  bool take(const events::User&) override { return false; }
  void on_keyring(const Keyring& keyring) override;
  std::optional<Rank> rank_of(const member::MemberView& row) const;  // nullopt: no candidate
  void rank_bridges();
  void warn_decliners();
  void on_leave_warning(std::string_view name);
  void forget_agent(const Endpoint& gossip);
  void remove_if_left(std::string_view name);
  void on_backbone_member(std::string_view name);
  void track_seed(const Endpoint& gossip, MemberStatus status, Seeds::State if_lost);
  CellSummary summarize();
  member::Tags backbone_tags();
  void publish_tags();
  void update_link();
  void ping_backbone();
  void ping_cell();
  void review_resignation();
  bool is_on_probation() const;
  std::optional<std::string_view> own_bridge_tag() const;
  void merge_cell();
  void join_prober(member::Member& cluster);
  void request_from_seed();
  void tick();
  void update_role();
  void start_backbone();
  void stop_backbone();
  void repair_backbone();
  void seek_successor();
  void on_sought(const ReplyTo& from, Bytes message);
  void report_seeker(const Endpoint& seeker);
  void seek_seed_outside();
  void seek_lost_seeds(std::uint32_t draw);
  void dial_seed();
  void on_contacts(std::vector<Contact> contacts);
  std::optional<member::MemberView> random_backbone_row();

  member::Member& cell_;
  FleetOptions options_;
  std::vector<std::string> former_cells_;
  const std::unique_ptr<const EngineOptions> backbone_options_;  // without keys and tags
  Instant started_;                                              // when the agent got its cell
  Instant delayed_until_ = started_ + start_delay;
  Rng rng_;
  member::Timer tick_, update_role_;
  member::CallbackHandle backbone_rows_;

  std::map<NameHash, Endpoint> bridges_;
  std::map<Endpoint, Instant> leavers_;  // if this member may move: recent ones, and since when
  Rank last_rank_{};                     // among `bridges_`
  Seeds seeds_;
  std::vector<Contact> contacts_;  // the latest response; its sender's backbone member is first
  std::pair<Endpoint, Instant> outsider_{
      {}, Instant::min()};  // the last bridge of another cell to respond
  // A member of another cell that reaches this cell, until any other cell responds to this bridge.
  std::optional<Endpoint> seeker_;
  // The last target of seek_successor() or seek_seed_outside(), until it responds.
  std::optional<Endpoint> sought_;
  Instant next_request_{};
  std::set<Endpoint> dialed_seeds_;  // see dial_seed()

  std::unique_ptr<member::Runner> runner_;
  member::Member* backbone_ = nullptr;  // that of `runner_`
  member::Tags published_;
  std::string summary_;  // the value of summary_tag
  Instant backbone_started_{}, next_summary_{}, acked_at_{}, whole_at_{};
  std::map<std::string, Endpoint> siblings_;  // the live backbone members with this cell's name
  std::map<std::string, Endpoint> lost_directories_;  // failed or left
  std::map<std::string, std::string> unsucceeded_;    // by cell, a failure that is its last change
  std::map<NameHash, Instant> failed_at_;             // of the failed rows of the backbone
  std::vector<Endpoint> requesters_;  // of contacts, the latest ones while is_joining()
  Instant founds_at_{};               // when the agent takes its backbone for the only one
  Instant cells_awaited_until_{};     // see confirm_table()
  std::optional<std::uint32_t> minority_;
  Link link_ = Link::off;
  OtherCells other_cells_ = OtherCells::unseen;
  CellTable cell_table_ = CellTable::found;
  Merge merge_ = Merge::idle;
  unsigned silent_ticks_ = 0;      // since the last ack on the backbone
  unsigned cell_ticks_ = 0;        // since the last ack of a successor
  bool dialing_ = false;           // see ping_cell()
  bool has_serf_members_ = false;  // as of the last summarize()
  bool warned_of_leave_ = false;
  bool relieved_ = false;  // see delays_leave()
  Instant relief_ping_at_{};
  Instant needed_at_{};            // when the agent last had a role on the backbone
  std::set<std::string> joining_;  // the peers of the joins in progress
  Instant join_started_{};         // of the latest join
  Instant reached_at_ = started_;  // see tenure()
};

}  // namespace starling::fleet
