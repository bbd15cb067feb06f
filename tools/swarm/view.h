// View: prints the progress of a running swarm. Only the controller's thread uses it.
#pragma once

#include <ostream>
#include <string>

#include "tools/swarm/run_result.h"

namespace starling::agent::swarm {

// Returns one line of progress.
std::string progress_line(const RunStatus& status);

class View {
 public:
  explicit View(std::ostream& out) : out_(out) {}

  // Prints each new step result, and a progress line for each activity and every five seconds.
  void show(const RunStatus& status, Instant now);

 private:
  std::ostream& out_;
  Instant next_{};
  std::string last_activity_;
  std::size_t steps_shown_ = 0;
};

}  // namespace starling::agent::swarm
