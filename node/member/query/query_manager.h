// Sends queries and responses for the application and for the other components.
//
// See protocol/serf sections 10 and 11. The engine sends queries, collects acks and responses, and
// reports incoming queries. This class dispatches each of those events to its callback. The engine
// has no regex library, so this class also evaluates the tag filters of incoming queries, and acks
// those that match. With many hosted members the evaluation is slow, so it runs in batches and
// returns from Member::poll() between them.
//
// Names that start with `_serf_` are internal. Such queries go to the registered responder, never
// to the Host. Owned by Member; all methods and callbacks run on the control thread.
//
// Bounded by the engine's CapacityOptions::open_queries_max and answerable_queries_max. This class
// holds one entry per open query, and at most pending_queries_max incoming queries that await
// filter evaluation. Further ones are dropped.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/member/commands/context.h"
#include "node/member/commands/timer.h"
#include "node/member/mirror/info.h"
#include "node/member/mirror/mirror.h"
#include "node/member/query/pending_responses.h"
#include "node/member/query/query_filters.h"

namespace starling::member {

inline constexpr std::string_view internal_query_prefix = "_serf_";
inline constexpr std::string_view ping_query = "_serf_ping";  // members only ack it

// Parameters of an outgoing query.
struct QueryParams {
  std::string name;
  std::string payload;
  std::vector<std::string> nodes;  // target members; empty means all
  Tags tags;                       // only members whose tags match these expressions
  Duration timeout{};              // zero: use Serf's formula, see core/query/protocol.h
  bool want_acks = false;
  std::uint8_t relay_factor = 0;
  // From the last response to the end. Serf's client discards the responses that it has not yet
  // printed if the end follows them at once.
  Duration end_delay = std::chrono::milliseconds(200);
  std::string sender = {};  // see commands::Query::sender
  std::uint32_t id = 0;     // see commands::Query::id
};

// Callbacks for the results of a query; each may be empty. on_done is called once and last, when
// all members that can respond have done so or the deadline has passed. If the query is rejected,
// no callback is called.
struct QueryCallbacks {
  std::function<void(std::string_view from)> on_ack;
  std::function<void(std::string_view from, std::string_view payload)> on_response;
  std::function<void()> on_done;
  // In a fleet, reports a cell whose results are missing or truncated.
  std::function<void(std::string_view cell, std::string_view reason)> on_incomplete = {};
  // In a large fleet, reports how many acks of a cell were counted instead of passed to on_ack.
  // Without this callback, such a cell is incomplete.
  std::function<void(std::string_view cell, std::uint64_t acks)> on_counted_acks = {};
  std::size_t named_ack_bytes_max = 16u << 20;  // the other cells share it equally
};

// Identifies an open query. Zero means none.
using QueryTicket = std::uint64_t;

class QueryManager {
 public:
  using Done = std::function<void(const Error& error)>;  // empty: success
  // As many as the engine keeps answerable by default.
  static constexpr std::size_t pending_queries_max = 1024;

  // Responds to one incoming query. Copyable; must not be used after the QueryManager is destroyed.
  class Responder {
   public:
    Responder(QueryManager& manager, const SeenQuery& query)
        : manager_(&manager), number_(query.number), time_(query.time), id_(query.id) {}
    // Sends the response; at most once per query, and before its deadline. `done` may be empty. It
    // receives Serf's error, e.g. "failed to respond to key query: response already sent".
    void operator()(std::string payload, Done done = {}) const;
    // Sends `payload` from the local member and from each hosted member, for queries whose sender
    // counts members. Errors are not reported.
    void for_all_members(const std::string& payload) const;
    // Sends `payload` from each hosted member except `but`. Errors are not reported.
    void for_hosted(const std::string& payload, std::string_view but = {}) const;
    // Returns true if a response with this payload size is within the size limit for every member
    // on this node.
    bool fits(std::size_t payload_bytes) const;

   private:
    QueryManager* manager_;
    std::uint64_t number_;
    LamportTime time_;
    std::uint32_t id_;
  };
  using InternalResponder = std::function<void(const SeenQuery&, Responder)>;

  struct Options {
    std::string own_name;
    int protocol = 5;  // Serf protocol version; queries need at least 4
    // The engine's limits, used by Responder::fits and to reject input too large for any command.
    std::size_t query_bytes_max = 1024;
    std::size_t response_bytes_max = 1024;
  };
  // Host::on_query() receives every non-internal query that matches the local member. Tags are
  // looked up in `members`.
  QueryManager(Context& context, const MembersMirror& members, Options options);
  ~QueryManager();
  QueryManager(const QueryManager&) = delete;
  QueryManager& operator=(const QueryManager&) = delete;

  // Sends a query. `asked` is called once, before any callback and possibly during this call, with
  // Serf's error or "". Internal names are allowed, so check a client's query with
  // validate_query_name first.
  QueryTicket send_query(QueryParams params, QueryCallbacks callbacks, Done asked = {});
  // Cancels all further callbacks of the query. Unknown tickets are ignored.
  void forget(QueryTicket ticket);
  // Returns the number of open queries.
  std::size_t open() const { return open_.size(); }

  // Responds to the incoming query `number` on behalf of `member`, or of the local member if
  // `member` is empty.
  void respond(std::uint64_t number, std::string payload, Done done, std::string member = {});

  // Registers the responder for an internal query name, e.g. "_serf_list-keys". It may keep the
  // Responder and use it later.
  void on_internal(std::string name, InternalResponder responder);

  // Engine events: an incoming query, and the results of outgoing queries.
  void on_event(const events::Query& event, std::string_view signer = {});
  void on_event(const events::QueryAck& event);
  void on_event(const events::QueryResponse& event);
  void on_event(const events::QueryDone& event);
  // Call after the mirror has applied a member event. `lived` is true if the member was live before
  // it.
  void on_member(std::string_view name, bool lived);

 private:
  struct Open {
    QueryCallbacks callbacks;
    PendingResponses awaited;
    // Gossip can miss a member, so the query is offered to those that have not replied.
    std::vector<std::string> nodes;
    Duration offer_interval{}, end_delay{};
    std::unique_ptr<Timer> offer = {};  // null after the last round
    std::uint32_t offer_rounds = 0;
    MembersMirror::Walk offer_walk = {};
    CountedSet<NameHash> replied = {};
    std::optional<QueryFilters> filters = {};  // if it has tag filters and names no members
    std::vector<Endpoint> silent = {};         // the targets that `offer_walk` has found
  };
  void offer_to_silent_members(QueryTicket ticket);
  bool is_silent(const Open& query, const MemberView& member) const;
  // Continues the search for the targets of a query that names none. Returns false at its end.
  bool find_silent_targets(Open& query) const;
  PendingResponses awaited_by(const QueryParams& params) const;
  void record_reply(QueryTicket ticket, Open& query, PendingResponses::Kind& awaited,
                    std::string_view from);
  void end_if_complete(QueryTicket ticket, Open& query);
  // An incoming query whose filters are being evaluated, one member at a time.
  struct PendingQuery {
    SeenQuery query;
    std::string raw_filters;
    std::size_t filter_count;
    // Both are set on reaching the front of the queue.
    std::optional<QueryFilters> filters = {};
    // Members left to evaluate, taken from the back. The local member is evaluated first.
    std::vector<std::string> members = {};
  };
  void filter_batch();
  void filter_next_member();
  // Returns true if the filters match `member`, and then sends its ack if one was requested.
  bool match_and_ack(const PendingQuery& pending, const std::string& member);
  // Passes the query to on_query or to its internal responder.
  void dispatch(SeenQuery query);

  Context& context_;
  const MembersMirror& members_;
  Options options_;
  std::map<QueryTicket, Open> open_;
  std::deque<PendingQuery> pending_;
  Duration filter_time_{};       // time spent in this poll
  Timers::Id filter_timer_ = 0;  // resumes in the next poll
  std::map<std::string, InternalResponder, std::less<>> internal_;
};

// Replaces the payload with the signed one. Receivers can verify a name filter only beside a tag
// filter, so this may add a tag filter that matches all members.
void sign_query(const CommandSigner& signer, QueryParams& params);

// Validates a client's query. Returns "Queries cannot contain the '_serf_' prefix" for an internal
// name, otherwise an empty string. The only internal query allowed is `_serf_ping` without a
// payload.
std::string validate_query_name(const QueryParams& params);

}  // namespace starling::member
