// CellAssignment: resolves `-cell auto` to the name of a cell.
//
// The cell determines the engine's label, so the agent asks its seeds before that engine starts. It
// borrows the backbone's engine to do so. The result is the choice of the first seed that responds.
// An agent without other seeds takes the first cell of its zone. So does a seed whose peers do not
// respond, because all seeds may be starting. Retries as -retry-join does. Control thread only.
#pragma once

#include "agent/cells.h"

namespace starling::agent {

class CellAssignment {
 public:
  using Result = std::expected<std::string, std::string>;
  // `config` and `engine` must outlive this object, and `engine` must not be polled afterwards.
  struct Parts {
    const Config& config;
    EngineRunner& engine;
    OwnAddresses own;
    std::function<void(const std::string&)> warn;
    std::function<void(const Result&)>
        done;  // called later; may destroy this object and the engine
  };
  explicit CellAssignment(Parts parts);

 private:
  void resolve_seeds();
  void ask_seeds();
  void finish(const Result& cell);

  const Parts parts_;
  std::vector<std::string> targets_;
  fleet::Channels channels_;
  Timer attempt_{channels_.context(), [this] { resolve_seeds(); }};
  std::vector<Endpoint> seeds_;
  std::size_t lookups_ = 0;
  int retries_ = 0;
  std::unique_ptr<fleet::Call> call_;
};

}  // namespace starling::agent
