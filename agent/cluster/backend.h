// Backend: what an agent does for its clients, whatever they speak.
//
// Every door stands above it: RPC and HTTP ask it, and know nothing of the engine. The agent's is
// Service. Doors hear of events elsewhere: see EventRouter::listen. Control thread only.
//
// Whoever passes a `done` is answered exactly once, at once or later; an empty error is success.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/cluster/key_change.h"
#include "agent/cluster/query_manager.h"
#include "agent/events/event.h"
#include "agent/log/log.h"
#include "agent/members/mirror.h"
#include "agent/members/requests.h"
#include "wire/ping_payload.h"

namespace starling::agent {

class Backend {
 public:
  using Done = std::function<void(const std::string& error)>;
  using JoinDone = std::function<void(std::size_t reached, const std::string& error)>;
  using StatsDone = std::function<void(const Stats&)>;
  using CoordinateDone = std::function<void(const std::optional<Coordinate>& known)>;
  using ExplainDone = std::function<void(const Stats&, const std::string& error)>;
  using PublishDone = std::function<void(const Published&, const std::string& error)>;
  using TraceEventDone = std::function<void(const EventTrace&, const std::string& error)>;
  using KvDone = std::function<void(const KvAnswer&, const std::string& error)>;
  // What happened to the cluster's keys, beside an error as well.
  using KeysDone = std::function<void(const KeyOutcome&, const std::string& error)>;

  virtual ~Backend() = default;

  // What is there without asking the engine.
  virtual MembersMirror& members() = 0;
  virtual bool hosts(std::string_view name) const = 0;  // besides the agent's own member
  virtual Log& log() = 0;
  virtual void count(std::string_view metric) = 0;  // one more

  // The cluster.
  virtual void join(const JoinRequest& request, JoinDone done) = 0;
  virtual void leave(Done done) = 0;  // the agent ends when `done` has returned
  virtual void force_leave(const ForceLeaveRequest& request, Done done) = 0;
  virtual void send_event(const EventRequest& request, Done done) = 0;
  virtual void publish(const PublishRequest& request, PublishDone done) = 0;
  // Ordered events that were told lately, oldest first.
  virtual std::vector<HandlerEvent> published_lately(const FollowRequest& request) = 0;
  virtual void topics(const TopicsRequest& request, ExplainDone done) = 0;
  virtual void change_keys(KeyChange change, const std::string& base64_key, KeysDone done) = 0;
  virtual void list_keys(KeysDone done) = 0;

  // Queries. The callbacks come after `done` without an error.
  virtual QueryTicket ask(const QueryRequest& request, QueryCallbacks callbacks, Done done) = 0;
  virtual void forget_query(QueryTicket ticket) = 0;  // nobody waits for its answers any longer
  // `query` is HandlerEvent::query.
  virtual void answer_query(std::uint64_t query, std::string payload, Done done) = 0;

  // The agent's own member, and those that it hosts besides.
  virtual void change_tags(const TagsRequest& request, Done done) = 0;
  virtual void host_member(const HostMemberRequest& request, Done done) = 0;
  virtual void unhost_member(const UnhostMemberRequest& request, Done done) = 0;
  virtual void change_member_tags(const MemberTagsRequest& request, Done done) = 0;

  // What is known.
  virtual void stats(StatsDone done) = 0;
  virtual void coordinate(const CoordinateRequest& request, CoordinateDone done) = 0;
  // Why a member is in its state; an error for a name that nobody knows.
  virtual void explain(const ExplainRequest& request, ExplainDone done) = 0;
  // How an event has reached the members; an error for one that is not remembered.
  virtual void trace_event(const TraceEventRequest& request, TraceEventDone done) = 0;

  // The map that all members share.
  virtual void kv(const KvRequest& request, KvDone done) = 0;
};

}  // namespace starling::agent
