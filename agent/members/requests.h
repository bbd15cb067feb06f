// Protocol-independent requests to an agent, and their responses.
//
// agent/rpc/messages.h defines their RPC encoding. Control thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/members/info.h"

namespace starling::agent {

struct EventRequest {
  std::string name;
  std::optional<std::string> payload;
  bool coalesce = false;
  std::string gossip = {};     // the stop rule; empty uses the agent's configured rule
  bool starling_only = false;  // accept an event that is too large for Serf members
  bool benchmark = false;      // test load, which no stream or handler receives
};
// An EventRequest that does not own its bytes.
struct EventView {
  std::string_view name, payload;
  bool coalesce = false;
  std::string_view gossip = {};
  bool starling_only = false, benchmark = false;
};
inline EventView view_of(const EventRequest& request) {
  return {.name = request.name,
          .payload = request.payload ? std::string_view(*request.payload) : std::string_view(),
          .coalesce = request.coalesce,
          .gossip = request.gossip,
          .starling_only = request.starling_only,
          .benchmark = request.benchmark};
}

// An ordered event: docs/guides/ordered-events.md.
struct PublishRequest {
  std::string name;
  std::optional<std::string> payload;
  std::string topic;
  std::string order;   // "fifo", "causal", "time" or "total"
  std::string gossip;  // as EventRequest::gossip
  std::int64_t timeout_ns = 0;
  bool fallback = false;    // fall back to FIFO order if no sequencer responds
  bool optimistic = false;  // total order: deliver as tentative until the event is sequenced
};
struct Published {
  std::uint64_t id = 0;
  std::string order;  // the order actually used
  bool verified = false;
};
struct FollowRequest {
  static constexpr std::uint64_t all = 1;
  std::string topic;        // empty: all
  std::uint64_t after = 0;  // first replay retained events after this id; 0: no replay
  bool optimistic = false;  // include tentative and void events
};
struct TopicsRequest {
  std::optional<std::string> skip;  // a topic that should skip the events it is waiting for
};

struct ForceLeaveRequest {
  std::string node;
  bool prune = false;
};

struct JoinRequest {
  std::vector<std::string> existing;
  bool replay = false;
};

struct MembersFilteredRequest {
  std::string name;
  std::string status;
  Tags tags;
};

struct TagsRequest {
  Tags tags;
  std::vector<std::string> delete_tags;
};

struct HostMemberRequest {
  std::string name;
  Tags tags;
  std::string advertise;  // ip or ip:port; empty: the agent's address
  std::uint64_t pid = 0;  // the member fails when this process exits; 0: none
};

struct UnhostMemberRequest {
  std::string name;
};

struct MemberTagsRequest {
  std::string member;
  Tags tags;
  std::vector<std::string> delete_tags;
};

struct QueryRequest {
  std::string name;
  std::optional<std::string> payload;
  std::vector<std::string> nodes;
  std::optional<Tags> tags;
  std::int64_t timeout_ns = 0;
  std::uint8_t relay_factor = 0;
  bool want_acks = false;
};

struct CoordinateRequest {
  std::string node;
};

struct ExplainRequest {
  std::string node;
};

struct TraceEventRequest {
  std::string name;          // event name; empty lists the newest events on this agent
  std::uint64_t sample = 0;  // number of members to query, or of events to list
};

// How one member received and forwarded an event. Counts saturate at 255.
struct MemberDelivery {
  std::string member;     // empty if no known member has the responding address
  bool received = false;  // whether the event was received; if not, the other fields are unset
  std::int64_t age_us = 0;
  std::uint64_t within_us = 0;  // uncertainty of the age
  // how it arrived: "sent" (originated here), "push", "asked", "push/pull" or "repair"
  std::string source;
  std::uint8_t hops = 0, copies = 0, ids = 0;
  std::uint8_t served = 0;  // times the member sent the event on request
  std::uint8_t sent = 0;    // unsolicited messages sent about the event
};
struct TracedEvent {
  std::string name;
  std::uint64_t time = 0, payload_bytes = 0;
  std::string gossip;  // the stop rule
  MemberDelivery own;  // this agent's own report
};
struct EventTrace {
  std::vector<TracedEvent> events;      // the traced event, or a list with the newest first
  std::uint64_t members = 0;            // live starling members, including this agent
  std::uint64_t asked = 0;              // members queried, excluding this agent
  std::vector<MemberDelivery> reports;  // one per member that responded
};

// A request to the KV store.
struct KvRequest {
  std::string operation;  // "get", "set" or "delete" a key; "list" or "sum" a key prefix
  std::string key;
  std::string value = {};  // for set
};
struct KvEntry {
  std::string key;
  std::string value;
  std::string writer;    // member name
  std::uint64_t id = 0;  // unique, increasing write time in microseconds since 1970
};
struct KvResponse {
  std::vector<KvEntry> entries;
  // For sum: the total of the integer values, their count, and the count of other values.
  std::int64_t total = 0;
  std::uint64_t numbers = 0, others = 0;
};
// An entry was written or deleted.
struct KvChange {
  std::string key;
  std::string value;
  std::string writer;
  std::uint64_t id = 0;
  bool deleted = false;
};

// The members' responses to a key change or list-keys. Valid even if the request reports an error.
struct KeyOutcome {
  // for list-keys only: each base64 key, and the number of members that have it
  std::optional<std::map<std::string, std::uint64_t>> keys;
  Tags messages;  // by member
  std::uint64_t num_err = 0, num_nodes = 0, num_resp = 0;
};

// Sections of string keys and values.
using Stats = std::map<std::string, Tags>;

}  // namespace starling::agent
