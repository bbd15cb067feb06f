// The results of `starling inspect`: the views of several members, merged and compared.
//
// Values and pure functions; any thread. Names, metadata and errors are untrusted text.
#pragma once

#include <array>
#include <expected>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/time.h"
#include "wire/base/types.h"

namespace starling::agent::inspect {

// One member in a view. Serf retains a failed or left member for longer than memberlist does. Such
// a member has only a state.
struct Record {
  MemberState state = MemberState::dead;
  Incarnation incarnation{};
  Endpoint endpoint = {};
  std::string meta = {};
  std::optional<Versions> versions = {};

  bool live() const { return state <= MemberState::suspect; }
  friend bool operator==(const Record&, const Record&) = default;
};
using Table = std::map<std::string, Record>;  // by member name

// Indexed by MemberState.
inline constexpr std::array<std::string_view, 4> state_names{"alive", "suspect", "failed", "left"};
inline std::string state_name(MemberState state) {
  return std::string(state_names.at(static_cast<std::size_t>(state)));
}

// The member table of one peer.
struct View {
  std::string address;
  Table table = {};
  std::string error = {};      // if not empty, the table could not be read
  bool maybe_sampled = false;  // the table is near the size at which starling sends only a sample
};

// A round-trip time, or the reason why there was no ack.
using PingResult = std::expected<Duration, std::string>;
struct Reachability {
  PingResult udp, tcp;
};

struct Problem {
  std::string kind;     // one of problem_kinds
  std::string subject;  // a member name; for the kind "view", an address
  std::string detail;
  friend auto operator<=>(const Problem&, const Problem&) = default;
};
inline constexpr std::array<std::string_view, 4> problem_kinds{"view", "disagreement", "udp",
                                                               "tcp"};

struct Report {
  std::vector<View> views;
  Table members;  // merged from the latest views that could be read
  std::map<Endpoint, Reachability> pings;

  // Replaces the views and merges them as SWIM does: the highest incarnation wins, then the most
  // severe state. Keeps `members` if no view could be read.
  void set_views(std::vector<View> latest);
  std::size_t views_read() const;
  std::size_t count(MemberState state) const;
  // Returns nullptr if the member is not live or has not been pinged.
  const Reachability* pings_of(const Record& member) const;
  // Returns the problems in sorted order.
  std::vector<Problem> problems() const;
};

}  // namespace starling::agent::inspect
