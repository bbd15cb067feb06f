// Detects when every member that can respond to a query has done so.
//
// Serf always runs a query until its timeout. starling ends it earlier, once every member that was
// alive when the query was sent has responded, failed or left. Members that join later are not
// awaited. Only the members themselves can evaluate a tag filter, so a query with such a filter
// runs until its timeout, unless it also names its members and all of them respond.
//
// The QueryManager owns one instance per open query; control thread only. Memory: one hash per
// response, and per member that joined, failed or left during the query.
#pragma once

#include <cstdint>
#include <string_view>
#include <unordered_set>

#include "core/base/hash.h"
#include "node/member/base/hash_index.h"

namespace starling::member {

class PendingResponses {
 public:
  // Tracks one kind of reply: acks or responses.
  class Kind {
   public:
    Kind() = default;  // awaits nothing
    explicit Kind(std::size_t members) : awaited_(true), missing_(members), settled_(members) {}
    // Records a reply. The caller ensures that the member is alive. Duplicates are ignored.
    void answered(NameHash name);
    // Stops waiting for a member that need not or cannot reply.
    void exempt(NameHash name) { answered(name); }
    // Ignores a member that joined or rejoined after the query was sent.
    void ignore(NameHash name) { settled_.add(name); }
    bool complete() const { return missing_ == 0; }
    bool awaited() const { return awaited_; }

   private:
    bool awaited_ = false;
    std::size_t missing_ = 0;
    CountedSet<NameHash> settled_;  // the members whose replies no longer count
  };

  Kind acks, responses;
  // Name hashes of the targeted members. Empty means all members.
  std::unordered_set<std::uint64_t> targets;

  void member_joined(std::string_view name);
  void member_gone(std::string_view name);
  bool complete() const {
    return (acks.awaited() || responses.awaited()) && acks.complete() && responses.complete();
  }
};

}  // namespace starling::member
