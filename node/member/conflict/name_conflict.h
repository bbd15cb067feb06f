// Resolves name conflicts by a cluster-wide vote. See protocol/serf section 12.
//
// When another node claims the local member's name, the member sends a `_serf_conflict` query with
// that name. Each member responds with its own record of the name. Unless a majority of the
// responses contain this node's address, the member has lost. If no member responds, an established
// member keeps its name, and any other loses as in Serf. The member responds to such queries with
// the record in its MembersMirror. A member does not vote on its own name.
//
// Voters may list a forged address, or one whose failure is not detected yet. A node that is
// outvoted therefore pings the claimant, and keeps the name if no member of that name responds.
//
// Hosted members vote and are voted on in the same way. A hosted member that loses is removed, and
// the node keeps running. At most one vote per name and votes_max in total run at a time. Further
// conflicts are ignored until the other node repeats its claim. Owned by Member; control thread
// only. The QueryManager and the mirror must outlive the resolver.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>

#include "node/member/mirror/mirror.h"
#include "node/member/query/query_manager.h"

namespace starling::member {

// Encodes the response to a vote on `name`: the mirror's row, or nil if there is none.
std::string encode_conflict_vote(const MembersMirror& members, std::string_view name);

// Tallies the responses to one vote.
class VoteCount {
 public:
  explicit VoteCount(const Endpoint& own) : own_(own) {}
  // Counts a response. Returns an error, without counting, if it is malformed.
  std::expected<void, std::string> add(std::string_view payload);
  std::size_t responses() const { return responses_; }
  std::size_t matching() const { return matching_; }
  bool won() const { return matching_ >= responses_ / 2 + 1; }

 private:
  Endpoint own_;
  std::size_t responses_ = 0;
  std::size_t matching_ = 0;
};

class NameConflictResolver {
 public:
  struct Options {
    std::string own_name;
    Endpoint own;  // the advertised endpoint
    // whether to start votes; the member always responds to other members' votes
    bool enabled = true;
  };
  static constexpr std::size_t votes_max = 16;
  // A member is established this long after it has seen its first peer. A newcomer receives its
  // first peers and the conflicting claim in one push/pull.
  static constexpr Duration established_after = std::chrono::seconds(2);
  // Registers with the QueryManager.
  NameConflictResolver(Context& context, QueryManager& query_manager, const MembersMirror& members,
                       Options options);
  NameConflictResolver(const NameConflictResolver&) = delete;
  NameConflictResolver& operator=(const NameConflictResolver&) = delete;

  // Starts a vote if the conflict concerns the local member or a hosted member.
  // `at` is Event::at.
  void on_conflict(Instant at, const events::Conflict& event);
  void on_member(Instant at, const events::Member& event);
  // Returns Options::enabled.
  bool enabled() const { return options_.enabled; }

 private:
  bool is_local(std::string_view name) const;
  void count(const std::string& name, const Endpoint& claimant, const VoteCount& votes,
             bool established);
  void give_up(const std::string& name, const VoteCount& votes);
  void cast_vote(const SeenQuery& query, const QueryManager::Responder& respond);

  Context& context_;
  QueryManager& query_manager_;
  const MembersMirror& members_;
  Options options_;
  Instant established_at_ = Instant::max();
  std::set<std::string, std::less<>> running_;  // names with a vote in progress
};

}  // namespace starling::member
