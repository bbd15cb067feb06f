// The topic `map` of the stream: a byte for each member, and then what changes. The web page paints
// a million members from it without holding a list of them.
//
//   event: map          {"rows": 9, "by": "zone", "tags": ["role", "zone"], "groups": ["eu", "us"]}
//   event: map-rows     "CQkRGQ=="               base64: a byte for each row of the mirror, in
//   order event: map-changes  [[17, 9, "web-17"], ...]    a row, its new byte, and perhaps a name
//
// Three bits of a byte say the status: 0 for a free row, else as MemberStatus numbers it, or 5 for
// a member that is suspected. Five bits say the group, by the value that the member has of the tag
// `by`: the largest groups have a place in "groups", everybody else is in the one behind them. When
// there are few rows, "names" has the names of all. Without `&by=TAG` a tag is chosen that tells
// places or roles apart.
//
// One for each client, owned by its stream; control thread only. Bounds: a few numbers for each row
// that changes while the client does not read, values_max values of the tag while they are counted.
#pragma once

#include <array>
#include <bitset>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "agent/http/event_stream.h"
#include "agent/loop/event_loop.h"
#include "agent/members/history.h"
#include "agent/members/mirror.h"

namespace starling::agent {

class MemberMap : public StreamTopic {
 public:
  static constexpr std::uint8_t suspected = 5;  // beside those of MemberStatus
  static constexpr std::size_t groups_max = 31;
  static constexpr std::size_t values_max = 2048;
  static constexpr std::size_t named_rows_max = 512;
  static constexpr Duration interval = std::chrono::milliseconds(250);

  // What the topic needs; all outlive it.
  struct Parts {
    EventLoop& loop;
    MembersMirror& members;
    const MemberHistory& history;
  };
  MemberMap(const Parts& parts, const HttpRequest& request, StreamOutput& out);
  ~MemberMap() override { parts_.loop.cancel(timer_); }
  MemberMap(const MemberMap&) = delete;
  MemberMap& operator=(const MemberMap&) = delete;

  bool begin_more() override;

 private:
  enum class Phase : std::uint8_t { looking, counting, telling, following };

  void look_at_tags();  // of some members: by which they can be grouped
  void choose_tag();    // if the client did not
  void count_groups();  // a portion
  void tell_head();
  void tell_rows();  // a portion
  void note(std::uint32_t row);
  void look_at_suspicions();
  void tell_changes();
  std::uint8_t byte_of(std::uint32_t row, const MemberView& member) const;

  const Parts parts_;
  StreamOutput& out_;
  Phase phase_ = Phase::looking;
  std::optional<std::string> by_;  // empty: no groups
  MembersMirror::Walk walk_;
  std::map<std::string, std::set<std::string>, std::less<>> seen_;  // tags and some of their values
  std::map<std::string, std::uint32_t, std::less<>> sizes_;         // members by value of the tag
  std::map<std::string, std::uint8_t, std::less<>> groups_;
  std::uint32_t rows_ = 0;  // when the head was told

  std::vector<std::uint32_t> changed_;  // rows to be told
  std::vector<bool> noted_;             // which rows are among them
  std::unordered_set<std::uint32_t> suspected_;
  EventLoop::TimerId timer_ = 0;
  CallbackHandle seat_;
};

}  // namespace starling::agent
