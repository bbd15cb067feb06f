// Requests: runs a client's queries, key requests and forced leaves in all cells.
//
// The agent serves its own cell, and calls one bridge of each other cell
// (node/fleet/request_server.h). A result names every cell that did not complete the request. Like
// a failed member of a flat cluster, a failed cell does not count. Control thread only.
#pragma once

#include "node/fleet/cell_list.h"
#include "node/fleet/request_server.h"
#include "node/fleet/roster.h"

namespace starling::fleet {

class Requests {
 public:
  // The other cells share this many bytes of a query's responses equally.
  static constexpr std::size_t response_bytes_max = 16u << 20;
  using Done = std::function<void(const Error& error)>;

  // The arguments must outlive this object.
  Requests(Topology& topology, Channels& channels, CellList& cells, RollCalls& roll_calls,
           const Roster& roster)
      : topology_(topology),
        channels_(channels),
        cells_(cells),
        roll_calls_(roll_calls),
        roster_(roster),
        rng_(topology.options().seed + 3) {}

  // As in member::QueryManager, except that a callback must not call forget(). A query that is
  // forgotten before `asked` may not be sent, and `asked` may not be called. If this member moves
  // during the query, its former cell is incomplete.
  member::QueryTicket send_query(member::QueryParams params, member::QueryCallbacks callbacks,
                                 Done asked, bool is_cell_only = false);
  void forget(member::QueryTicket ticket);
  // As in member::KeyManager, which omits failed members. Likewise, this omits failed cells.
  void request_keys(const CellKeyRequest& request, member::KeyManager::Done done);
  // Marks a member of any cell as left. With cell_name_prefix, forgets a failed cell.
  // With `is_remembered`, this agent lists the name, so the directories need only pass it on.
  void force_leave(const std::string& name, bool prune, Done done, bool is_remembered = false);
  // Completes a forced leave in this cell. Logs each directory that misses it.
  void force_leave_at_directories(const std::string& name, bool prune);
  // Finds the gossip address of a live starling member of another cell. Asks a directory, or all
  // cells if none responds. Fails with not_found only if the search was complete.
  using Located = std::function<void(const std::expected<Endpoint, Error>& address)>;
  void locate(const std::string& name, const Located& done);
  // Like locate(), but asks only a directory, and also finds a Serf member.
  void locate_listed(const std::string& name, const Located& done);

 private:
  // One request to many cells.
  struct FanOut {
    ChannelKind kind{};
    std::function<void(std::string_view cell, Bytes)> on_response;
    std::function<void(std::string_view cell, std::string_view error)> on_failure;
    std::function<void()> on_done;
    std::function<void()> last_step = {};  // runs after all others, and calls finish_step()
    std::list<Call> calls = {};
    std::list<RollCall> roll_calls = {};
    std::set<std::string> reviewed = {};  // see review_cell()
    std::set<std::string> reached = {};   // the cells that have ended a call
    std::set<std::string> failed = {};    // those that a query has reported as incomplete
    std::size_t pending = 1;              // the calls, and the caller's own steps
    member::QueryTicket local_query = 0;
    std::string local_cell = {};                 // this member's, when it has sent that query
    Duration timeout = std::chrono::minutes(1);  // see Call::Options::response_timeout
  };
  using Id = std::uint64_t;

  void call(Id id, const CellInfo& cell, std::string request);
  void review_cell(Id id, const CellInfo& called, const std::string& request,
                   const std::string& error);
  void call_without_bridges(Id id, const CellInfo& cell, std::string request);
  // Reports the agents that ack a roll call. Without any, the cell may be omitted.
  using Survivors = std::function<void(const std::vector<Endpoint>& present)>;
  void find_survivors(Id id, const CellInfo& cell, Survivors found);
  void omit_if_failed(Id id, const CellInfo& info);
  void call_other_cells(Id id, const std::vector<CellInfo>& cells, const std::string& request);
  // Calls each of the bridges of `cell`, or without it, of the directories.
  void remove_copies(Id id, const std::vector<Endpoint>& servers, const std::string& name,
                     bool prune, const std::string& cell = {});
  void finish_step(Id id);
  void await_named_members(Id id, const member::QueryParams& params,
                           member::QueryCallbacks& callbacks);
  void end_query(Id id);
  void locate_in(const std::vector<CellInfo>& servers, const LocateRequest& request, Located done);
  void query_other_cells(Id id, const member::QueryParams& params, std::size_t ack_bytes_max,
                         const CellList::Result& cells);
  void report_moves(Id id, Instant began, std::vector<CellInfo> cells);
  // By cell, the live members that are never bridges, or UINT64_MAX if one may have moved away.
  using Decliners = std::map<std::string, std::uint64_t>;
  void count_decliners(Instant began, const std::vector<CellInfo>& cells,
                       std::function<void(const Decliners&)> done);
  void request_remote_keys(const CellKeyRequest& request, Instant began,
                           const std::vector<CellInfo>& cells, member::KeyOutcome local,
                           const std::string& local_error, member::KeyManager::Done done);

  Topology& topology_;
  Channels& channels_;
  CellList& cells_;
  RollCalls& roll_calls_;
  const Roster& roster_;
  Rng rng_;
  std::map<Id, FanOut> open_;
  Id last_id_ = Id{1} << 62;  // above the tickets of the QueryManager
};

}  // namespace starling::fleet
