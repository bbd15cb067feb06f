// Protocol-independent requests to an agent, and their responses.
//
// agent/api/rpc/messages.h defines their RPC encoding. Control thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/member_names.h"
#include "node/incidents/incident.h"
#include "node/member/keys/key_change.h"
#include "node/member/mirror/info.h"

namespace starling::agent {

struct EventRequest {
  std::string name;
  std::optional<std::string> payload;
  bool coalesce = false;
  std::string gossip = {};     // the stop rule; empty uses the agent's configured rule
  bool starling_only = false;  // accept an event that is too large for Serf members
  bool benchmark = false;      // test load, which no stream or handler receives
  bool cell_only = false;      // do not send it to other cells
};
// An EventRequest that does not own its bytes.
struct EventView {
  std::string_view name, payload;
  bool coalesce = false;
  std::string_view gossip = {};
  bool starling_only = false, benchmark = false, cell_only = false;
};
inline EventView view_of(const EventRequest& request) {
  return {.name = request.name,
          .payload = request.payload ? std::string_view(*request.payload) : std::string_view(),
          .coalesce = request.coalesce,
          .gossip = request.gossip,
          .starling_only = request.starling_only,
          .benchmark = request.benchmark,
          .cell_only = request.cell_only};
}

struct ForceLeaveRequest {
  std::string node;
  bool prune = false;
};

struct LeaveRequest {};
struct CellsRequest {
  using Response = struct CellsResponse;
};
struct IncidentsRequest {
  using Response = incidents::Report;
};

struct JoinResponseBody {
  std::uint64_t count = 0;  // number of addresses reached
};
struct JoinRequest {
  using Response = JoinResponseBody;
  std::vector<std::string> existing;
  bool replay = false;
};

struct JoinTokenResponse {
  std::string token;
};
struct JoinTokenRequest {
  using Response = JoinTokenResponse;
  std::vector<std::string> seeds;  // empty: the agent chooses them
};

// With this status filter and an exact name, a subscriber also finds a member that only it lists.
inline constexpr const char* departed_statuses = "failed|left";

struct MembersFilteredRequest {
  std::string name;
  std::string status;
  Tags tags;
  bool cell_only = false;  // list only the agent's own cell
};

struct CellStatus {
  std::string name, zone;
  std::uint64_t alive = 0, failed = 0;  // members; up to a minute old
  std::uint64_t bridges = 0;            // 0: the cell is unreachable
};
struct CellsResponse {
  std::string cell;               // of this agent; empty in a flat cluster
  std::vector<CellStatus> cells;  // sorted by name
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

// The result of a TTL check.
struct CheckUpdateRequest {
  std::string id;      // of a check, or of the instance that has only this TTL check
  std::string status;  // "passing", "warning" or "critical"
  std::string output;  // logged if the state changes
};

struct MaintenanceResponse {
  std::vector<std::string> instances;  // the selected ids, except for the following
  std::vector<std::string> remaining;  // after an end: those that another maintenance covers
  bool stored = false;                 // the decision survives a restart
};
struct MaintenanceRequest {
  using Response = MaintenanceResponse;
  std::string service;  // a selector; see maintenance_key()
  bool enable = false;
  std::string reason = {};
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
  bool cell_only = false;  // do not send it to other cells
};

struct CoordinateRequest {
  std::string node;
};

struct ExplainRequest {
  using Response = struct ExplainResponse;
  std::string node;
};

struct TraceEventRequest {
  using Response = struct EventTrace;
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
  using Response = struct KvResponse;
  // "get", "set" or "delete" a key, or read its "version"; "list" or "sum" a key prefix.
  std::string operation;
  std::string key;
  std::string value = {};   // for set
  std::int64_t ttl_ns = 0;  // for set; 0: the key does not expire
  bool stale = false;       // for reads: read even if the replica is not ready

  bool reads() const {
    return operation == "get" || operation == "version" || operation == "list" ||
           operation == "sum";
  }
};
struct KvEntry {
  std::string key;
  std::string value;
  std::string writer;       // member name
  std::uint64_t id = 0;     // unique, increasing write time in microseconds since 1970
  std::int64_t ttl_ns = 0;  // time until the key expires; 0: never
  std::int64_t ttl_ms() const {
    return (ttl_ns - 1) / 1'000'000 + 1;
  }  // rounded up; for ttl_ns > 0
};
struct KvResponse {
  std::vector<KvEntry> entries;
  // For sum: the total of the integer values, their count, and the count of other values.
  std::int64_t total = 0;
  std::uint64_t numbers = 0, others = 0;
  bool ready = false;  // whether the replica was ready
};
// A record of a watch: an entry exists, or was written, was deleted or has expired.
struct KvChange {
  std::string key;
  std::string value;
  std::string writer;
  std::uint64_t id = 0;
  std::int64_t ttl_ns = 0;
  bool deleted = false;
  // Marks a record without an entry: the earlier records are the content of a ready replica.
  bool live = false;

  static KvChange of(const KvEntry& entry, bool deleted = false) {
    return {entry.key, entry.value, entry.writer, entry.id, entry.ttl_ns, deleted};
  }
  KvEntry entry() const { return {key, value, writer, id, ttl_ns}; }
};

// Sections of string keys and values.
using Stats = std::map<std::string, Tags>;

}  // namespace starling::agent
