// What clients may ask of an agent, and what they are told: plain values, without a protocol.
//
// RPC is one way in which they travel (agent/rpc/messages.h). Control thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/members/info.h"

namespace starling::agent {

struct EventRequest {
  std::string name;
  std::optional<std::string> payload;
  bool coalesce = false;
  std::string gossip = {};  // by which rule it travels; empty: as the agent's configuration says
};

// An ordered event: docs/guides/ordered-events.md.
struct PublishRequest {
  std::string name;
  std::optional<std::string> payload;
  std::string topic;
  std::string order;   // "fifo", "causal", "time" or "total"
  std::string gossip;  // as EventRequest::gossip
  std::int64_t timeout_ns = 0;
  bool fallback = false;  // in order of its sender when no sequencer answers
  bool early = false;     // total: shown as tentative until a sequencer has given it its place
};
struct Published {
  std::uint64_t id = 0;
  std::string order;  // as it was sent
  bool verified = false;
};
struct FollowRequest {
  static constexpr std::uint64_t all = 1;
  std::string topic;        // empty: all
  std::uint64_t after = 0;  // what is still known behind this id comes first; 0: nothing
  bool early = false;       // with what is tentative or void
};
struct TopicsRequest {
  std::optional<std::string> skip;  // a topic that is to go on without what it waits for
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
  std::string advertise;  // ip or ip:port; empty: as the agent's own
  std::uint64_t pid = 0;  // the process that it stands for, and fails with; 0: none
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
  std::string name;          // of an event; empty: the newest ones, as this agent knows them
  std::uint64_t sample = 0;  // members to ask, or events to list
};

// What one member has seen and done of an event. Counts stop at 255.
struct MemberDelivery {
  std::string member;  // empty: nobody here knows who is at that address
  bool has = false;    // the event; otherwise nothing else is known
  std::int64_t age_us = 0;
  std::uint64_t within_us = 0;  // how far the age may be wrong
  std::string source;           // how it came: "sent" there, "told", "asked" for, "push/pull"
  std::uint8_t hops = 0, copies = 0, ids = 0;
  std::uint8_t answers = 0;  // times that the member sent it to who asked
  std::uint8_t sent = 0;     // messages about it that nobody had asked for
};
struct TracedEvent {
  std::string name;
  std::uint64_t time = 0, payload_bytes = 0;
  std::string gossip;  // its rule
  MemberDelivery own;  // of this agent
};
struct EventTrace {
  std::vector<TracedEvent> events;      // one, or the newest first
  std::uint64_t members = 0;            // living starlings, with this one
  std::uint64_t asked = 0;              // of them, without this one
  std::vector<MemberDelivery> reports;  // of those who answered
};

// About the map of keys and values that all members share.
struct KvRequest {
  std::string operation;  // "get", "set" or "delete" a key, "list" or "sum" all that begin so
  std::string key;
  std::string value = {};  // for set
};
struct KvEntry {
  std::string key;
  std::string value;
  std::string writer;    // the member
  std::uint64_t id = 0;  // its time in microseconds since 1970, made unique; later ones are greater
};
struct KvAnswer {
  std::vector<KvEntry> entries;
  // Of sum: all values that are whole numbers, how many they are, and how many are not.
  std::int64_t total = 0;
  std::uint64_t numbers = 0, others = 0;
};
// An entry is new or gone.
struct KvChange {
  std::string key;
  std::string value;
  std::string writer;
  std::uint64_t id = 0;
  bool deleted = false;
};

// What the members said to a change of keys or to list-keys; sent beside an error, too.
struct KeyOutcome {
  std::optional<std::map<std::string, std::uint64_t>> keys;  // base64 -> members; list-keys only
  Tags messages;                                             // by member
  std::uint64_t num_err = 0, num_nodes = 0, num_resp = 0;
};

// Sections of keys and texts.
using Stats = std::map<std::string, Tags>;

}  // namespace starling::agent
