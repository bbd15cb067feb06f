// Where queries are asked and answered: by RPC clients, by handlers, by the agent itself.
//
// protocol/serf sections 10 and 11. The engine sends queries, collects acks and responses and
// reports the queries that are for this node; the desk brings each report to whoever waits for it.
// Tag filters are judged here, where RE2 is: the engine asks, and acks go out from here then. That
// takes time where many members are hosted, so it is done in portions between which the loop turns.
//
// Names that start with `_serf_` are the cluster's own: they go to the responder registered for
// them, and never to handlers or clients. Owned by the agent; everything is called on the control
// thread, callbacks included. Bounds: the engine's (CapacityOptions::open_queries_max,
// answerable_queries_max); the desk holds one entry for each open query, and of seen ones only
// judging_max whose filters are being judged: more are not answered.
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

#include "agent/cluster/awaited_answers.h"
#include "agent/cluster/engine_runner.h"
#include "agent/cluster/query_filters.h"
#include "agent/log/log.h"
#include "agent/members/info.h"
#include "agent/members/mirror.h"

namespace starling::agent {

inline constexpr std::string_view internal_query_prefix = "_serf_";

// A question to the cluster.
struct QueryParams {
  std::string name;
  std::string payload;
  std::vector<std::string> nodes;  // only these; empty: everybody
  Tags tags;                       // only members whose tags match these expressions
  Duration timeout{};              // zero: by Serf's formula, see core/shard/queries.h
  bool want_acks = false;
  std::uint8_t relay_factor = 0;
};

// What comes back. Any may be empty. on_done is called once, when everybody who can answer has or
// the deadline has passed, and is the last call; unless the query was refused: then none is called.
struct QueryCallbacks {
  std::function<void(std::string_view from)> on_ack;
  std::function<void(std::string_view from, std::string_view payload)> on_response;
  std::function<void()> on_done;
};

// Names an open query. Zero is none.
using QueryTicket = std::uint64_t;

// A query that has reached this node and is for it.
struct SeenQuery {
  std::uint64_t number = 0;  // what the engine knows it by
  LamportTime time{};
  std::uint32_t id = 0;
  Instant deadline{};
  std::string name;
  std::string payload;
  std::uint32_t flags = 0;  // Query::flag_*
};

class QueryManager {
 public:
  using Done = std::function<void(const std::string& error)>;  // empty: success
  static constexpr std::size_t judging_max = 64;

  // Answers one seen query. A copyable value; must not be used after the desk has gone.
  class Responder {
   public:
    Responder(QueryManager& desk, const SeenQuery& query)
        : desk_(&desk), number_(query.number), time_(query.time), id_(query.id) {}
    // At most one answer for each query, before its deadline. `done` may be empty; its error is
    // Serf's, e.g. "failed to respond to key query: response already sent".
    void operator()(std::string payload, Done done = {}) const;
    // The same answer from every member hosted here, each in its own name: for queries in which
    // the asker counts members. What goes wrong is not told.
    void for_everybody(const std::string& payload) const;
    // The same without the agent's own member, and without the one called `but`.
    void for_hosted(const std::string& payload, std::string_view but = {}) const;
    // True when an answer with so many bytes is within the response size limit, whoever of the
    // members hosted here gives it.
    bool fits(std::size_t payload_bytes) const;

   private:
    QueryManager* desk_;
    std::uint64_t number_;
    LamportTime time_;
    std::uint32_t id_;
  };
  using InternalResponder = std::function<void(const SeenQuery&, Responder)>;

  struct Options {
    std::string own_name;
    int protocol = 5;  // Serf's; queries need 4
    // The engine's own limits, for Responder::fits and for what is longer than any command.
    std::size_t query_bytes_max = 1024;
    std::size_t response_bytes_max = 1024;
    // Names of the members that the engine hosts besides the agent's own. May be empty.
    std::function<std::vector<std::string>()> hosted;
  };
  // `on_query` gets every query that is for this node, but for the internal ones. Tags are looked
  // up in `members`.
  QueryManager(EngineRunner& engine, const MembersMirror& members, Log& log, Options options,
               std::function<void(SeenQuery)> on_query);
  ~QueryManager();
  QueryManager(const QueryManager&) = delete;
  QueryManager& operator=(const QueryManager&) = delete;

  // Asks. `asked` is called first, once, with Serf's error or none, perhaps within this call.
  // Internal names are allowed here; clients go through problem_with_name first.
  QueryTicket ask(QueryParams params, QueryCallbacks callbacks, Done asked = {});
  // Nobody waits any longer: no callback of the query is called again. Unknown tickets are ignored.
  void forget(QueryTicket ticket);
  // How many queries are open.
  std::size_t open() const { return open_.size(); }

  // Answers the seen query `number`; what a Responder does. `member`: in whose name; empty: the
  // agent's own.
  void respond(std::uint64_t number, std::string payload, Done done, std::string member = {});

  // Sets what answers the queries of an internal name, e.g. "_serf_list-keys". The responder may
  // keep the Responder and use it later.
  void on_internal(std::string name, InternalResponder responder);

  // What the engine says of queries: one that was seen, and what comes back to ours.
  void on_event(const events::Query& event);
  void on_event(const events::QueryAck& event);
  void on_event(const events::QueryResponse& event);
  void on_event(const events::QueryDone& event);
  // After `members` has taken an event of this member, which lived before it or not.
  void on_member(std::string_view name, bool lived);

 private:
  struct Open {
    QueryCallbacks callbacks;
    AwaitedAnswers awaited;
  };
  AwaitedAnswers awaited_by(const QueryParams& params) const;
  void note_answer(QueryTicket ticket, Open& query, AwaitedAnswers::Kind& awaited,
                   std::string_view from);
  void end_if_complete(QueryTicket ticket, Open& query);
  std::vector<std::string> hosted() const;
  // A query whose filters are judged for one member after the other.
  struct Judging {
    SeenQuery query;
    std::string raw_filters;
    std::size_t filter_count;
    std::optional<QueryFilters> filters;  // compiled when it is its turn
    std::vector<std::string> members;     // still to be judged, from the back: our own is first
  };
  void judge_some();
  void judge_one();
  // Sends the ack that depends on tags; true when the filters let the member answer.
  bool judge(const Judging& judging, const std::string& member);
  // To whom it is for.
  void hand_over(SeenQuery query);

  EngineRunner& engine_;
  const MembersMirror& members_;
  Log& log_;
  Options options_;
  std::function<void(SeenQuery)> on_query_;
  std::map<QueryTicket, Open> open_;
  std::deque<Judging> judging_;
  Duration judged_for_{};                 // in this turn of the loop
  EventLoop::TimerId judging_timer_ = 0;  // begins the next turn
  std::map<std::string, InternalResponder, std::less<>> internal_;
};

// What a client may not ask: "Queries cannot contain the '_serf_' prefix"; empty when it may. The
// one internal query it may ask is a ping without a payload.
std::string problem_with_name(const QueryParams& params);

}  // namespace starling::agent
