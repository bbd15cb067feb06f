// Backend: the protocol-independent interface to the agent's client operations.
//
// The RPC and HTTP servers call it and know nothing about the engine. AgentBackend implements it.
// Servers receive events separately, through EventRouter::listen. Control thread only.
//
// Every `done` callback is called exactly once, during the call or later. An empty error means
// success.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/api/bench_requests.h"
#include "agent/base/chunk_source.h"
#include "agent/base/log/log.h"
#include "agent/handlers/backlog.h"
#include "agent/handlers/event.h"
#include "agent/host/requests.h"
#include "agent/status/explain_response.h"
#include "node/incidents/incident.h"
#include "node/member/commands/event_sender.h"
#include "node/member/keys/key_change.h"
#include "node/member/mirror/mirror.h"
#include "node/member/query/query_manager.h"
#include "node/order/ordering.h"
#include "wire/ping_payload.h"

namespace starling::agent {

class Backend {
 public:
  using Done = std::function<void(const Error& error)>;
  using JoinDone = std::function<void(const JoinResponseBody&, const Error& error)>;
  using MaintenanceDone = std::function<void(const MaintenanceResponse&, const Error& error)>;
  using TokenDone = std::function<void(const JoinTokenResponse&, const Error& error)>;
  using StatsDone = std::function<void(const Stats&)>;
  using CoordinateDone = std::function<void(const std::optional<Coordinate>& known)>;
  using ExplainDone = std::function<void(const ExplainResponse&, const std::string& error)>;
  using TraceEventDone = std::function<void(const EventTrace&, const std::string& error)>;
  using KvDone = std::function<void(const KvResponse&, const Error& error)>;
  using BenchDone = std::function<void(const BenchResponse&, const std::string& error)>;
  using CellsDone = std::function<void(const CellsResponse&, const std::string& error)>;
  using IncidentsDone = std::function<void(const incidents::Report&, const std::string& error)>;
  // The outcome is valid even when there is an error.
  using KeysDone = std::function<void(const KeyOutcome&, const Error& error)>;

  virtual ~Backend() = default;

  // Local state, available without a request to the engine.
  virtual MembersMirror& members() = 0;
  // like members(), without the members of other cells
  virtual MembersMirror& cell_members() { return members(); }
  // true for a hosted member, false for the local one
  virtual bool hosts(std::string_view name) const = 0;
  // true for a failed member that stale discovery still serves
  virtual bool retains(std::string_view /*name*/) const { return false; }
  virtual Log& log() = 0;
  virtual void count(std::string_view metric, std::uint64_t times) = 0;  // increments a counter
  virtual BacklogPool& backlogs() = 0;

  // Cells. remote_members() returns the body of an RPC response from a directory, or null if
  // members() has all matching members.
  virtual std::unique_ptr<ChunkSource> remote_members(const MembersFilteredRequest&) {
    return nullptr;
  }
  virtual void cells(const CellsRequest&, CellsDone done) { done({}, ""); }

  // User events. submit_event() copies the event. A batch of calls must end with flush_events().
  virtual EventAdmission submit_event(const EventView& event,
                                      const std::shared_ptr<EventSender>& sender) = 0;
  virtual void flush_events() = 0;
  // See EventQueue::permit_large_request.
  virtual std::shared_ptr<void> permit_large_request(
      const std::shared_ptr<EventSender>& sender) = 0;

  // Ordered events.
  virtual order::Ordering& ordering() = 0;
  // Calls `callback` once, when Ordering::has_space() is true again and the callbacks that were
  // registered earlier have run. Call only after has_space() has returned false.
  virtual void on_ordering_space(std::function<void()> callback) = 0;

  // Cluster operations.
  virtual void join(const JoinRequest& request, JoinDone done) = 0;
  virtual void leave(const LeaveRequest&, Done done) = 0;  // the agent exits after `done` returns
  virtual void force_leave(const ForceLeaveRequest& request, Done done) = 0;
  virtual void change_keys(KeyChange change, const std::string& base64_key, KeysDone done) = 0;
  // Fails if list_keys() without a proof would be refused.
  virtual void join_token(const JoinTokenRequest& request, TokenDone done) = 0;
  // `base64_proof` is the signed empty payload, or "".
  virtual void list_keys(const std::string& base64_proof, KeysDone done) = 0;

  // Queries. `callbacks` are called only after `done` has reported success.
  virtual QueryTicket send_query(const QueryRequest& request, QueryCallbacks callbacks,
                                 Done done) = 0;
  virtual void forget_query(QueryTicket ticket) = 0;  // cancels the query's callbacks
  // Responds to an incoming query. `query` is the id in HandlerEvent::query.
  virtual void respond_to_query(std::uint64_t query, std::string payload, Done done) = 0;

  // The local member and hosted members.
  virtual void change_tags(const TagsRequest& request, Done done) = 0;
  // Fails unless the id names a local TTL check.
  virtual void update_check(const CheckUpdateRequest& request, Done done) = 0;
  virtual void maintenance(const MaintenanceRequest& request, MaintenanceDone done) = 0;
  virtual void host_member(const HostMemberRequest& request, Done done) = 0;
  virtual void unhost_member(const UnhostMemberRequest& request, Done done) = 0;
  virtual void change_member_tags(const MemberTagsRequest& request, Done done) = 0;

  // Introspection.
  virtual void stats(StatsDone done) = 0;
  virtual void list_incidents(const IncidentsRequest&, IncidentsDone done) {
    done({}, "this agent locates no faults");
  }
  virtual void coordinate(const CoordinateRequest& request, CoordinateDone done) = 0;
  // Explains why a member is in its current state. Fails for an unknown name.
  virtual void explain(const ExplainRequest& request, ExplainDone done) = 0;
  // Reports how an event reached the members. Fails if the event is no longer recorded.
  virtual void trace_event(const TraceEventRequest& request, TraceEventDone done) = 0;
  // Executes one operation of a benchmark run (docs/reference/bench.md).
  virtual void bench(const BenchRequest& request, BenchDone done) = 0;

  // The KV store. `done` is called during the call.
  virtual void kv(const KvRequest& request, KvDone done) = 0;
};

}  // namespace starling::agent
