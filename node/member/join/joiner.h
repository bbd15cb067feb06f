// Runs joins one at a time, trying the targets of each in order. See protocol/serf section 8.
//
// A target can resolve to several addresses; each is tried and counted separately. A join succeeds
// if at least one address is reached; the member then broadcasts a join intent. Joins are
// serialized, as in Serf. Owned by Member; control thread only.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "node/member/base/serial_queue.h"
#include "node/member/commands/context.h"

namespace starling::member {

class Joiner {
 public:
  // `count` is the number of addresses reached. `error` is empty if at least one address was
  // reached, or if there were no targets.
  using Done = std::function<void(std::size_t count, const Error& error)>;

  Joiner(Context& context, std::uint16_t default_port)
      : context_(context), default_port_(default_port) {}
  Joiner(const Joiner&) = delete;
  Joiner& operator=(const Joiner&) = delete;

  // `done` is called during this call if no target needs a lookup or a connection. It may call
  // join() again.
  void join(std::vector<std::string> targets, bool replay, Done done);
  // Sets a callback for each successful join. Its argument is true if no target failed.
  void on_success(std::function<void(bool)> callback) { on_success_ = std::move(callback); }

 private:
  struct Attempt {
    std::vector<std::string> targets;
    bool replay = false;
    Done done;
    std::size_t next_target = 0;
    std::vector<Endpoint> endpoints;  // of the current target
    std::string node_name;
    std::size_t next_endpoint = 0;
    std::size_t reached = 0;
    std::vector<std::string> errors;
    bool timed_out = false;
    bool refused = false;  // the member has left, so it cannot join
  };
  void advance();
  void try_endpoint();
  void finish();

  Context& context_;
  std::uint16_t default_port_;
  std::function<void(bool)> on_success_;
  SerialQueue<Attempt> attempts_{[this](Attempt&) { advance(); }};
};

// Formats errors like Go's multierror: "1 error occurred:\n\t* ...\n\n".
std::string join_errors(const std::vector<std::string>& errors);

}  // namespace starling::member
