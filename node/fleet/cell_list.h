// CellList: supplies the list of all cells on demand.
//
// A member of the backbone reads its table, and any other agent calls a bridge of its cell. No
// agent keeps the list, so its memory does not depend on the number of cells. Control thread only.
#pragma once

#include <expected>

#include "node/fleet/view.h"

namespace starling::fleet {

class CellList {
 public:
  using Result = std::expected<std::vector<CellInfo>, std::string>;
  using Done = std::function<void(const Result&)>;

  // The arguments must outlive the list.
  CellList(Topology& topology, Channels& channels, const Roster& roster, const View& view);

  // Calls `done` once, never during this call. Concurrent requests share one result. Fails if no
  // bridge of the cell is connected to the backbone within a few seconds.
  void fetch(Done done);
  // Like fetch(), but the counts of a cell without bridges omit the members that have since left or
  // moved, if a directory responds within two seconds.
  void fetch_counts(Done done);
  std::size_t waiting() const { return waiting_.size(); }

 private:
  bool is_outdated() const;  // the bridges have changed since `call_` began
  std::vector<CellInfo> recount(std::vector<CellInfo> cells) const;
  void start();
  void finish(const Result& result);

  Topology& topology_;
  Channels& channels_;
  const Roster& roster_;
  const View& view_;
  CallServer server_;
  member::Timer start_;
  std::vector<Done> waiting_;
  std::vector<CellInfo> received_;
  std::unique_ptr<Call> call_;
  std::list<std::optional<Call>> recounts_;
  std::map<NameHash, Endpoint> called_;  // its servers
  bool repeated_ = false;
  member::CallbackHandle bridges_;
};

}  // namespace starling::fleet
