// CellAssignment: resolves `-cell auto` to the name of a cell.
//
// The cell determines the engine's label, so the node asks its seeds before that engine starts. It
// borrows the backbone's engine to do so. The result is the choice of the first seed that responds.
// A node without other seeds takes the first cell of its zone. So does a seed whose peers do not
// respond, because all seeds may be starting. Retries as -retry-join does. Sans-I/O; control thread
// only.
#pragma once

#include "node/cell.h"

namespace starling::node {

class CellAssignment {
 public:
  using Result = std::expected<std::string, std::string>;
  // `options` and `member` must outlive this object, and `member` must not be polled afterwards.
  struct Parts {
    const Options& options;
    int retries_max = 0;  // 0: unlimited
    fleet::FleetOptions roles;
    member::Member& member;
    IsOwn is_own;
    std::uint16_t default_port = 0;
    std::function<void(const std::string&)> warn;
    std::function<void(const Result&)> done;  // called later, during a poll of `member`
  };
  explicit CellAssignment(Parts parts);

 private:
  void resolve_seeds();
  void ask_seeds();
  void finish(const Result& cell);

  const Parts parts_;
  std::vector<std::string> targets_;
  fleet::Channels channels_;
  member::Timer attempt_{channels_.context(), [this] { resolve_seeds(); }};
  std::vector<Endpoint> seeds_;
  std::size_t lookups_ = 0;
  int retries_ = 0;
  std::unique_ptr<fleet::Call> call_;
};

}  // namespace starling::node
