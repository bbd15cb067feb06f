// View: the members that an agent lists. These are its cell, the members that it subscribes to, and
// on a directory all cells.
//
// A directory has one feed from a bridge of each other cell, and a subscriber has one from a
// directory. Rows keep their last status while their feed is down, except that the live members
// of a cell without bridges become `unreachable`. If two cells list one name, the
// latest live row wins. Received rows are applied in short batches, so that lookups do not wait for
// them. Control thread only.
#pragma once

#include "node/fleet/feed_server.h"
#include "node/fleet/roster.h"

namespace starling::fleet {

class View {
 public:
  // New bridges replace lost ones within this time.
  static constexpr Duration unreachable_after = std::chrono::seconds(5);

  // The arguments must outlive the view. Create it before the first poll of the cell's member.
  View(Topology& topology, Channels& channels, Roster& roster);

  member::MembersMirror& members() { return rows_ ? *rows_ : topology_.cell().mirror(); }
  // Returns true once every reachable feed has supplied a snapshot, unless a row was refused or
  // the directory has lost the backbone.
  bool complete() const { return complete_; }
  // Returns true while most members may be missing.
  bool loading() const { return loading_; }
  // Returns true while a feed is down or reloading.
  bool stale() const { return stale_; }
  // On a directory, returns the cells that have no live bridge.
  std::vector<std::string> unreachable_cells() const;

  // Reports each change to a member of another cell, with its earlier status.
  member::CallbackList<const events::Member&, MemberStatus> remote_changes;

 private:
  struct Feed {
    std::map<std::string, std::optional<Endpoint>, std::less<>> bridges;  // nullopt: failed
    std::shared_ptr<Channel> channel;
    Endpoint server;
    std::uint32_t attempts = 0;
    std::uint32_t failures = 0;  // attempts since the last snapshot
    std::string_view cell;       // its key in feeds_
    Instant retry_at{};
    MemberStatus status = MemberStatus::alive;  // of the cell
    Instant status_at{};              // its last change, or the last time with a live bridge
    bool loaded = false;              // a snapshot has ended at some time
    bool current = false;             // the snapshot of `channel` has ended
    bool refused = false;             // a row of `channel` exceeded FleetOptions::rows_max
    std::vector<std::uint32_t> rows;  // those whose source it is

    std::vector<Endpoint> live_bridges() const;
  };
  // The feed that last supplied a row, and its attempt. A null feed is the agent's own cell.
  struct Source {
    Feed* feed = nullptr;
    std::uint32_t attempt = 0;
    std::uint32_t position = 0;  // in Feed::rows
  };

  // A live row whose name another cell has claimed since. It returns if that claim ends.
  struct HiddenRow {
    Source source;
    std::string row;  // encode_row()
  };

  void on_backbone_member(const events::Member& event);
  void connect_feeds();
  void connect(Feed& feed, const Endpoint& server);
  void disconnect(Feed& feed, Duration retry_delay);
  void on_message(Feed& feed, Bytes message);
  void resume_feeds();
  void apply_message(Feed& feed, Bytes message);
  void set_source(std::uint32_t index, Source source);
  void apply(Source source, member::MemberView row);
  void apply_competing(Source source, const member::MemberView& row, std::uint32_t index);
  void store(Source source, member::MemberView row, std::optional<std::uint32_t> index);
  void update_status();
  // Advances the status of a cell without live bridges. Returns true if it has changed.
  bool expire_cell(Feed& feed);
  // Sets the status of the rows that `feed` supplied before its current attempt.
  void expire_rows(Feed& feed, MemberStatus status);

  Topology& topology_;
  Channels& channels_;
  Roster& roster_;
  member::Context& context_;
  std::unique_ptr<member::MembersMirror> rows_;     // null on an ordinary agent
  std::deque<Source> sources_;                      // by row
  std::map<std::string, Feed, std::less<>> feeds_;  // by cell; a subscriber's has the key ""
  std::map<std::string, std::string, std::less<>> bridge_cells_;
  std::deque<Feed*> waiting_;                                  // the paused feeds
  std::size_t applied_rows_ = 0;                               // since resume_feeds()
  std::multimap<std::string, HiddenRow, std::less<>> hidden_;  // by name
  bool complete_ = true, loading_ = false, stale_ = false;
  std::size_t feeds_loaded_ = 0;  // when the view last had all snapshots
  FeedServer cell_server_;
  std::unique_ptr<FeedServer> directory_server_;
  member::Timer connect_, apply_;
  member::CallbackHandle cell_rows_, backbone_, backbone_rows_;
};

}  // namespace starling::fleet
