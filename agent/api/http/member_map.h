// The stream topic `map`: one byte per member, followed by changes. The web page uses it to render
// a million members without holding a member list.
//
//   event: map          {"rows": 9, "by": "zone", "tags": ["role", "zone"], "groups": ["eu", "us"]}
//   event: map-rows     "CQkRGQ=="                base64: one byte per mirror row, in order
//   event: map-changes  [[17, 9, "web-17"], ...]  row, new byte, optional name
//
// The low three bits of a byte hold the status: 0 for a free row, 5 for a suspected member, and
// otherwise the MemberStatus value. The high five bits hold the group, which is determined by the
// member's value of the tag `by`. The largest groups have an index in "groups"; all other members
// get the index after the last. For small tables, "names" lists the name in every row. Without
// `&by=TAG`, the topic picks a tag that distinguishes locations or roles. In cells, "cursor" is the
// value of `from` in /v1/members that selects row 0 of this table.
//
// One instance per client, owned by its stream; control thread only. Bounds: a few numbers per row
// that changes while the client is not reading, and values_max tag values during counting.
#pragma once

#include <array>
#include <bitset>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "agent/api/http/event_stream.h"
#include "agent/api/http/routes.h"
#include "agent/base/event_loop.h"
#include "agent/status/history.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent {

// Returns the names of the members that are currently suspected.
using SuspectedNames = std::function<std::vector<std::string>()>;
// Reads at most 1,024 names from `history`, which must outlive the result.
SuspectedNames suspected_in(const MemberHistory& history);

class MemberMap : public StreamTopic {
 public:
  static constexpr std::uint8_t suspected = 5;  // follows the values of MemberStatus
  static constexpr std::size_t groups_max = 31;
  static constexpr std::size_t values_max = 2048;
  static constexpr std::size_t named_rows_max = 512;
  static constexpr Duration interval = std::chrono::milliseconds(250);

  // All dependencies must outlive the topic.
  struct Parts {
    EventLoop& loop;
    MembersMirror& members;
    SuspectedNames suspected;
  };
  MemberMap(const Parts& parts, const HttpRequest& request, StreamOutput& out);
  ~MemberMap() override { parts_.loop.cancel(timer_); }
  MemberMap(const MemberMap&) = delete;
  MemberMap& operator=(const MemberMap&) = delete;

  bool send_initial_batch() override;

 private:
  enum class Phase : std::uint8_t { sampling, counting, sending, following };

  void sample_tags();   // samples members to find the tags that can form groups
  void choose_tag();    // used if the client specified no tag
  void count_groups();  // processes one batch
  void send_header();
  void send_rows();  // sends one batch
  void queue_change(std::uint32_t row);
  void refresh_suspicions();
  void send_changes();
  std::uint8_t byte_of(std::uint32_t row, const MemberView& member) const;

  const Parts parts_;
  StreamOutput& out_;
  const std::uint64_t cursor_base_;
  Phase phase_ = Phase::sampling;
  std::optional<std::string> by_;  // empty: no groups
  MembersMirror::Walk walk_;
  std::map<std::string, std::set<std::string>, std::less<>> seen_;  // sampled values of each tag
  std::map<std::string, std::uint32_t, std::less<>> sizes_;         // member count per tag value
  std::map<std::string, std::uint8_t, std::less<>> groups_;
  std::uint32_t rows_ = 0;  // row count when the header was sent

  std::vector<std::uint32_t> changed_;  // changed rows that have not been sent yet
  std::vector<bool> queued_;            // per row: whether it is in changed_
  std::unordered_set<std::uint32_t> suspected_;
  EventLoop::TimerId timer_ = 0;
  CallbackHandle subscription_;
};

// Adds GET /, which serves the web page, and the topic `map`.
void add_web_page(HttpRoutes& routes, EventStreams& streams, const MemberMap::Parts& parts);

}  // namespace starling::agent
