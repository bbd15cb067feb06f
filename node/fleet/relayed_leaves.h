// RelayedLeaves: keeps the leaves that a directory may have missed, outside their member's cell.
//
// A cell that has ended has no witness left. A leave that no directory acks, and the leaves that a
// directory lists in a lost cell, therefore travel by calls to the bridges of another cell:
//
//   member ─► its bridges ─► an agent of another cell ─► its bridges ─► their feeds
//      └──────────────────────────►┘
//
// A new bridge copies them from its predecessors, and an agent that leaves passes them on. An agent
// that sees the member return revokes its leave on the same path. Control thread only.
#pragma once

#include "node/fleet/calls.h"
#include "node/fleet/topology.h"

namespace starling::fleet {

class RelayedLeaves {
 public:
  // Beyond this, the older half is dropped. Otherwise a leave is kept for tombstone_timeout.
  static constexpr std::size_t leaves_max = 65'536;
  // Until an unreachable agent is given up.
  static constexpr Duration call_timeout = std::chrono::seconds(1);

  // Receives an encoded LeaveRelay.
  using Send = std::function<void(const std::string&)>;
  // The references must outlive this object. `on_news` receives each change.
  RelayedLeaves(Topology& topology, Channels& channels, Send on_news);

  // Call when this member leaves. Passes on what it keeps, and with `own`, its own leave, each
  // once.
  void hand_over(bool own);
  bool has_own() const { return has_own_; }  // it has been called with `own`
  // Returns true while that continues, for at most twice call_timeout.
  bool is_handing_over() const;

  // On a directory, records that the member has left `age` ago.
  void add(const member::MemberView& row, Duration age);
  // Revokes the leave of a member that its cell lists as alive, unless it may still be leaving.
  void on_alive(const member::MemberView& row);
  // Keeps the leaves of an encoded LeaveRelay from a feed. Returns false for any other message.
  bool receive(Bytes message);

  // Returns true if the member, or its host, has left since it was last listed as live.
  bool has(const MissingRow& row) const;
  bool empty() const { return entries_.empty(); }  // neither a leave nor a revocation
  // Returns false until a member of the backbone has the leaves of its cell's other bridges. The
  // first call with the cell's member table requests them.
  bool is_loaded();
  // Passes every leave and revocation to `send`, in batches, before it returns.
  void send_all(const Send& send) const;

 private:
  using Path = LeaveRelay::Path;
  using Key = std::pair<Endpoint, std::uint64_t>;  // RelayedLeave::process and name
  struct Entry {
    std::uint64_t version = 0;
    bool returned = false;
    Instant at{};
  };

  void serve(Bytes request, Reply& reply);
  void merge(const RelayedLeave& leave, Path path);
  void record(const Key& key, Instant at, bool returned, Path path);
  void revoke(const Key& key, Duration age_min);
  void flush();
  void encode(const std::set<Key>& keys, Path path, const Send& send) const;
  void call(ChannelKind kind, std::vector<Endpoint> servers, std::string request,
            std::function<void(bool)> done);
  // Calls a keeper in this zone, which a partition most likely spares, and one in another, which
  // outlives it. `done` receives whether either has acked.
  void call_keepers(const std::string& request, const std::function<void(bool)>& done);
  // Returns gossip addresses for those two. The bridges of one cell agree on their order.
  std::array<std::vector<Endpoint>, 2> keepers();
  void ask_keeper();
  void revoke_returned();
  void send_to_bridge(const Endpoint& bridge, const std::string& batch);
  void inform_bridges();  // that are new, or have missed a call
  void expire();

  Topology& topology_;
  Channels& channels_;
  member::Context& context_;
  const Send on_news_;
  std::map<Key, Entry> entries_;
  Instant horizon_ = Instant::min();  // earlier leaves have been dropped, and must not circulate
  std::map<Path, std::set<Key>> unsent_;  // by the path on which they have arrived
  std::list<Call> calls_;
  std::optional<std::size_t> copies_;  // the open calls of is_loaded(), once it has begun
  std::optional<Instant> leaves_at_;   // see hand_over()
  std::set<Endpoint> informed_;        // the bridges that have been sent all entries
  bool has_own_ = false, has_asked_keeper_ = false;
  CallServer server_;
  // An agent that leaves could pass the leaves back to a caller that does not take them again. It
  // refuses the channel, because the caller drops its other attempts for the first that accepts.
  CallServer keeper_server_;
  member::Timer flush_, inform_, expire_;
  member::CallbackHandle rows_, roles_, backbone_;
};

}  // namespace starling::fleet
