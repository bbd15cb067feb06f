// An event as handlers see it, and what a script is given: environment and standard input.
//
// protocol/serf section 16.4. Owning values, so that an event can wait for its turn; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/members/info.h"
#include "core/base/time.h"
#include "core/serf/member_event.h"

namespace starling::agent {

// Our own name and tags at the time of the event.
struct HandlerSelf {
  std::string name;
  Tags tags;
};

// Where an ordered event stands among others.
struct EventPosition {
  std::string topic;
  std::string order;   // "fifo" and so on
  std::string sender;  // a member
  std::uint64_t id = 0;
  std::uint64_t after = 0;  // of a gap: the last id before it; 0: there was none
  std::uint64_t early = 0;  // the id under which it was tentative; 0: it was not
  bool late = false;        // order by time: a later one was told before
  bool told = false;        // as an event without a place; only who asked for its topic is told now
  bool verified = false;    // a sequencer's token was checked
};

struct HandlerEvent {
  // A gap stands for ordered events that nobody has any more. Only who asked for its topic is told.
  // An event that waits for its sequencer may be told early, as tentative, and then be void
  // (order/optimistic.h). Only who asked for that is told.
  enum class Kind : std::uint8_t { member, user, query, gap, tentative, voided };
  Kind kind = Kind::member;

  // member
  MemberEventKind change = MemberEventKind::join;
  std::vector<MemberInfo> members;
  // Since everybody was told; then this is for handlers with this delay alone.
  Duration delay{};

  // user, query
  std::string name;
  LamportTime time{};
  std::string payload;

  std::optional<EventPosition> place;  // user: of an ordered one; and all that only starling has

  // query: how the agent finds it again to answer it, and until when it may
  std::uint64_t query = 0;
  Instant deadline{};

  // Serf's word: "member-join" and so on, "user" or "query"; or "gap", "tentative" and "void".
  std::string_view kind_text() const;
  bool is_early() const { return kind == Kind::tentative || kind == Kind::voided; }
};

// NAME=VALUE texts to add to the agent's own environment.
std::vector<std::string> handler_environment(const HandlerEvent& event, const HandlerSelf& self);

// What the script reads: a line per member, or the payload.
std::string handler_input(const HandlerEvent& event);

}  // namespace starling::agent
