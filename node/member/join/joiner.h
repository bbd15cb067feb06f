// Joiner: resolves join targets and dials their addresses. See protocol/serf section 8.
//
// A target can resolve to several addresses; each is tried and counted separately. A join succeeds
// if at least one address is reached; the member then broadcasts a join intent. The lookups and
// dials of a join start in order, each when the previous one has ended or has taken step_delay, as
// in Happy Eyeballs (RFC 8305). Joins run concurrently. Owned by Member; control thread only.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "core/api/options.h"
#include "node/member/join/join_monitor.h"

namespace starling::member {

class Joiner {
 public:
  // `count` is the number of addresses reached. `error` is empty if at least one address was
  // reached, or if there were no targets.
  using Done = std::function<void(std::size_t count, const Error& error)>;

  struct Request {
    std::vector<std::string> targets;
    bool replay = false;   // deliver events from before the first join
    bool partial = false;  // other targets are configured too
    // If set, called once per target, with its index, when all its addresses have been tried.
    std::function<void(std::size_t target, bool reached)> on_target = {};
    Done done;
  };
  static constexpr Duration step_delay = std::chrono::milliseconds(250);

  // `context` and `monitor` must outlive the joiner.
  Joiner(Context& context, JoinMonitor& monitor, const EngineOptions& options);
  Joiner(const Joiner&) = delete;
  Joiner& operator=(const Joiner&) = delete;

  // `done` is called during this call if no target needs a lookup or a connection. It may call
  // join() again.
  void join(Request request);
  void join(std::vector<std::string> targets, bool replay, Done done) {
    join({.targets = std::move(targets), .replay = replay, .done = std::move(done)});
  }
  // Runs one push/pull without an intent or a log line. `done` is called later.
  void dial(const Endpoint& endpoint, bool replay, CommandQueue::OnDone done);

  // After the first join, a dial needs `replay`, or it would skip the events since then.
  bool has_joined() const { return monitor_.has_table(); }
  std::uint16_t default_port() const { return default_port_; }
  // The dials and lookups that run at once. Further ones wait.
  std::size_t steps_max() const { return steps_max_; }

 private:
  struct Attempt;
  using AttemptPtr = std::shared_ptr<Attempt>;
  void start_step(std::function<void()> step);
  void end_step();
  void advance(const AttemptPtr& attempt);
  void resolve(const AttemptPtr& attempt, std::size_t target);
  void try_endpoint(const AttemptPtr& attempt, std::size_t target, const Endpoint& endpoint);
  void on_step_done(const AttemptPtr& attempt, std::size_t target);
  void conclude(const Attempt& attempt);

  Context& context_;
  JoinMonitor& monitor_;
  const std::uint16_t default_port_;
  const std::size_t steps_max_;
  std::size_t steps_ = 0;
  std::list<std::function<void()>> waiting_;
};

// Formats errors like Go's multierror: "1 error occurred:\n\t* ...\n\n".
std::string join_errors(const std::vector<std::string>& errors);

}  // namespace starling::member
