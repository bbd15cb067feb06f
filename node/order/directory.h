// A member's view of the sequencers in the cluster, and the rules for choosing among them.
//
// A sequencer advertises a list of topic prefixes, or `all`, in its `sequencer` tag. A topic
// belongs to the sequencers with the longest matching prefix. If different lists contain that
// prefix, the list that sorts first wins. A sequencer can take over only from one with an identical
// list, because each list has its own sequence of events.
//
// A failed sequencer keeps its topics, because it may only be partitioned. A sequencer that leaves
// gives them up here, but stays reserved in other journals; see Sequencer. The view holds one entry
// per member with the tag. Single-threaded.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/api/events.h"
#include "core/base/time.h"
#include "node/order/cursor.h"

namespace starling::order {

// Sorted topic prefixes. An empty list stands for all topics.
using TopicList = std::vector<std::string>;
// Parses the `sequencer` tag or option.
TopicList parse_topic_list(std::string_view text);
std::string list_text(const TopicList& topics);
// Returns whether the lists have a prefix in common, or both stand for all topics.
bool share_topics(const TopicList& one, const TopicList& other);
// The length of the longest prefix in `topics` that matches `topic`, or nullopt if none does.
std::optional<std::size_t> matched_prefix_length(const TopicList& topics, std::string_view topic);

class Directory {
 public:
  // How long a restarted sequencer may take to set its tag again.
  static constexpr Duration tag_grace_time = std::chrono::seconds(10);

  struct Change {
    bool added = false;     // the member has just become a live sequencer
    bool removed = false;   // the sequencer failed, left or lost the tag
    TopicList topics = {};  // the member's topic prefixes
  };
  Change learn(const events::Member& member, Instant now);

  // Whether sequencers with this list may order the topic, that is, no other list takes precedence.
  bool may_order(const TopicList& topics, std::string_view topic, Instant now) const;
  // Returns the group that owns the topic, if any. Its sequencers may have failed.
  std::optional<GroupId> owner(std::string_view topic, Instant now) const;
  // Returns the topic lists of all known sequencers.
  std::map<GroupId, TopicList> groups(Instant now) const;
  bool is_alive(std::string_view name) const;
  bool has_failed(std::string_view name) const;

  // A member that intends to sequence topics with a local journal.
  struct Candidate {
    TopicList topics;
    std::string_view name;
    std::uint64_t since = 0;  // 0: not active yet
    // The members that wrote this journal before. If one of them has failed, it does not count as a
    // competitor, nor does any failed sequencer that started before it.
    std::vector<std::string> predecessors = {};
  };
  struct Competitor {
    std::uint64_t since = 0;  // 0: uses a shared journal
    std::string_view name;
    bool alive = false;
    bool reported = false;  // known only from peers' reports
  };
  // Returns the sequencer to which the candidate must yield: the oldest other one that shares a
  // prefix with the candidate and started before it. A live sequencer is returned in preference to
  // a failed one.
  std::optional<Competitor> competitor(const Candidate& candidate, Instant now) const;

  // How long a peer's report of a failed sequencer stays valid. Reports also cover sequencers that
  // have restarted but not yet set their tag.
  static constexpr Duration report_ttl = std::chrono::seconds(60);
  static constexpr std::size_t reports_max = 64;
  struct Failed {
    std::string name;
    std::string topics;  // the value of its tag
    std::uint64_t since = 0;
    // The value of `since` for a sequencer that has restarted, and so deposes no active one.
    static constexpr std::uint64_t restarted = UINT64_MAX;

    static constexpr const char* label = "failed_sequencer";
    static void fields(auto& self, auto&& field) {
      field("name", self.name, field::Sized{.max = sender_bytes_max});
      field("topics", self.topics, field::Sized{.max = topic_list_bytes_max});
      field("since", self.since);
    }
  };
  // Failed sequencers that this member has observed itself and that share a prefix with `topics`.
  std::vector<Failed> failed(const TopicList& topics, Instant now) const;
  void add_failure_report(const Failed& other, Instant now);
  // Whether this member is alive and has a different list that shares a prefix with `topics`.
  bool overlaps(std::string_view name, const TopicList& topics) const;

 private:
  struct SequencerEntry {
    TopicList topics;
    GroupId group{};
    std::uint64_t since = 0;
    bool alive = false;
    bool reported = false;
    Instant forget = Instant::max();
    bool failed() const {
      return !alive && (reported ? since != Failed::restarted : forget == Instant::max());
    }
  };
  const SequencerEntry* first_for(std::string_view topic, Instant now) const;
  std::map<std::string, SequencerEntry, std::less<>> all_;
};

}  // namespace starling::order
