// An event as handlers see it, and the environment and standard input passed to a script.
//
// protocol/serf section 16.4. The types own their data, so an event can be queued. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/member_names.h"
#include "core/base/time.h"
#include "core/serf/member_event.h"
#include "node/member/mirror/info.h"
#include "node/order/api.h"

namespace starling::agent {

// The local member's name and tags at the time of the event.
struct HandlerSelf {
  std::string name;
  Tags tags;
};

// The position of an ordered event in its topic.
struct EventPosition {
  std::string topic;
  std::string order;   // "fifo" and so on
  std::string sender;  // member name
  // The event's id, or the end of a total order gap. Empty for other gaps and for progress.
  std::string id;
  std::string after;   // total order gap only: the last id before the gap
  std::string cursor;  // where the consumer resumes after this event; empty if equal to `id`
  std::uint64_t timestamp = 0;     // microseconds since 1970
  std::uint64_t tentative_id = 0;  // the event's tentative id, or 0 if it never was tentative
  std::uint64_t missed = 0;        // gap only: an upper bound on the missing events; 0 if unknown
  bool late = false;               // time order only: a later event was delivered first
  // The event was already delivered as a plain user event, so only `ordered` filters match it now.
  bool already_delivered = false;
  bool verified = false;  // the sequencer's token was verified
};

struct HandlerEvent {
  // A gap represents events that cannot be recovered. For ordered events it has a position, and
  // only `ordered` filters match it. For other events, `missed` is set. With
  // optimistic delivery, an event that awaits its sequencer is delivered as tentative and may
  // become void; only `optimistic` filters match those two kinds. Progress is not an event: it
  // reports only a consumer's new cursor.
  enum class Kind : std::uint8_t {
    member,
    user,
    query,
    gap,
    incident,
    tentative,
    voided,
    progress
  };
  Kind kind = Kind::member;

  // member
  MemberEventKind change = MemberEventKind::join;
  std::vector<MemberInfo> members;
  // Nonzero when the event is repeated for delayed handlers, such as `member-failed+30s`. Only
  // handlers with exactly this delay match.
  Duration delay{};

  // user, query
  std::string name;
  LamportTime time{};
  std::string payload;
  std::string signer = {};  // the name of the signing key in the policy; empty if unsigned

  // A gap without a position: the number of missing events, and their kind. `name` is their sender,
  // if known. `missed_by` is the command of a handler that was too slow for them.
  std::uint64_t missed = 0;
  Kind missed_kind = Kind::user;
  std::string missed_by = {};
  bool past = false;        // an earlier run may have delivered it; see events::User::past
  std::uint64_t place = 0;  // see events::User::place

  // set for ordered user events, their gaps, and tentative and void events
  std::optional<EventPosition> position;

  // query: the agent's id for responding, and the response deadline
  std::uint64_t query = 0;
  Instant deadline{};

  // incident: `name` is its kind, and `payload` its JSON
  std::string subject = {};
  bool ended = false;

  // Returns Serf's name ("member-join", "user", "query", ...), or the name of another kind.
  std::string_view kind_text() const;
  // Returns "member", "user" or "query".
  std::string_view missed_kind_text() const {
    return missed_kind == Kind::member ? "member" : missed_kind == Kind::user ? "user" : "query";
  }
  // True for FIFO, causal and time order.
  bool is_unsequenced() const { return position && position->order != "total"; }
  bool is_optimistic() const { return kind == Kind::tentative || kind == Kind::voided; }
};

// Reads both clocks for order::Ordering.
order::Now order_now();

// Overwrites `out` with `delivery`, reusing its buffers. `consumer` is the consumer that has just
// returned the delivery, or nullptr; it provides the cursor.
void assign(const order::Delivery& delivery, const order::Consumer* consumer, HandlerEvent& out);

// Returns the NAME=VALUE entries to add to the agent's environment.
std::vector<std::string> handler_environment(const HandlerEvent& event, const HandlerSelf& self);

// Returns the script's standard input: one line per member, or the payload. A newline is appended
// to a non-empty payload that does not end with one.
std::string handler_input(const HandlerEvent& event);

}  // namespace starling::agent
