// Sequencers: the members that give total order, as far as this agent knows.
//
// They say so by their tags: `sequencer` has how the topics begin that they order, or `all`. Of
// those that name a part of a topic's name, the ones that name most have the topic. Only those with
// the same list replace each other, since each list has an order of its own: where lists overlap
// the first one counts. One that has failed keeps its topics, as it may only be cut off; one that
// has left has given them up. Owned by TotalOrder, control thread only; a row for each member with
// the tag.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/api/events.h"
#include "core/base/time.h"

namespace starling::agent {

inline constexpr const char* sequencer_tag = "sequencer";
// Since when one with a journal of its own has been one, in microseconds since 1970.
inline constexpr const char* since_tag = "sequencer_since";

// A list with commas.
std::vector<std::string> parts_of_list(std::string_view text);
// How the topics begin that a tag or the option `sequencer` names, sorted. Empty: all of them.
std::vector<std::string> topics_of_sequencer(std::string_view text);
// What those with the same list are called in a journal that they share.
std::string journal_group(const std::vector<std::string>& topics);
// Whether both name a topic in the same way, so that neither has it rather than the other.
bool share_topics(const std::vector<std::string>& one, const std::vector<std::string>& other);
// How much of the topic's name a sequencer of these topics names; nothing: it does not order it.
std::optional<std::size_t> named_part(const std::vector<std::string>& topics,
                                      std::string_view topic);

class Sequencers {
 public:
  // One that is back, but without its tag, may set it so much later.
  static constexpr Duration tag_time = std::chrono::seconds(10);

  struct Change {
    bool is_one = false;                   // it lives and has the tag
    bool came = false;                     // and that is new
    bool went = false;                     // it was one, and has failed, left, or lost the tag
    std::vector<std::string> topics = {};  // of one that went
  };
  Change learn(const events::Member& member, Instant now);

  // Whether the cluster has none, not even one that has failed.
  bool empty() const { return all_.empty(); }
  // Whether nobody has the topic rather than those with this list.
  bool may_order(const std::vector<std::string>& topics, std::string_view topic, Instant now) const;
  // One of those that have the topic and live; with each attempt another. Empty: there is none.
  std::string_view find(std::string_view topic, std::uint32_t attempt, Instant now) const;
  // Whether this member is one of them.
  bool has(std::string_view name, std::string_view topic, Instant now) const;

  // Who would order topics with a journal of its own.
  struct Candidate {
    std::vector<std::string> topics;
    std::string_view name;
    std::uint64_t since = 0;  // 0: it has not begun
    // Who had its journal before. Should one of them have failed, it minds neither that nor those
    // that had failed before.
    std::vector<std::string> predecessors = {};
  };
  struct Competitor {
    std::uint64_t since = 0;  // 0: its journal is shared by several
    std::string_view name;
    bool alive = false;
    bool told = false;  // only others have seen it
  };
  // Of the others that name one of these topics in the same way, and have begun before this one,
  // the first; those that have failed come after those that live.
  std::optional<Competitor> competitor(const Candidate& candidate, Instant now) const;

  // One that has failed, or is back and has not said yet that it goes on. What others tell of it
  // counts for so long.
  static constexpr Duration told_time = std::chrono::seconds(60);
  static constexpr std::size_t told_max = 64;
  struct Failed {
    std::string name;
    std::string topics;  // as its tag says
    std::uint64_t since = 0;
  };
  // Of those that this member has seen itself, and that name one of these topics in the same way.
  std::vector<Failed> failed(const std::vector<std::string>& topics, Instant now) const;
  void hear_of(const Failed& other, Instant now);
  // Whether this member lives and has another list that names one of these topics in the same way.
  bool overlaps(std::string_view name, const std::vector<std::string>& topics) const;

 private:
  struct Able {
    std::vector<std::string> topics;
    std::uint64_t since = 0;
    bool alive = false;
    bool told = false;
    Instant forget = Instant::max();
    bool failed() const { return !alive && (told || forget == Instant::max()); }
  };
  const Able* first_for(std::string_view topic, Instant now) const;
  std::map<std::string, Able, std::less<>> all_;
};

}  // namespace starling::agent
