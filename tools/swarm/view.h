// View: displays a running swarm, either full-screen on a terminal or as plain lines.
//
// frame() is a pure function of the run's status. View redraws at most five times per second and
// restores the terminal on destruction. Only the controller's thread uses it.
#pragma once

#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "tools/swarm/run_result.h"

namespace starling::agent::swarm {

struct FrameSize {
  std::size_t columns = 80;
  std::size_t rows = 24;
};
// Returns at most `rows` lines, each exactly `columns` wide.
std::vector<std::string> frame(const RunStatus& status, const FrameSize& size, bool colored);
// Returns one line of progress.
std::string progress_line(const RunStatus& status);

class View {
 public:
  struct Options {
    bool page = false;     // redraw a full-screen page instead of printing lines
    bool colored = false;  // use ANSI colors on the page
    int descriptor = 1;    // the terminal's file descriptor, used to query its size
  };
  View(std::ostream& out, const Options& options);
  ~View() { close(); }
  View(const View&) = delete;
  View& operator=(const View&) = delete;

  void show(const RunStatus& status, Instant now);
  // Leaves the terminal's alternate screen.
  void close();

 private:
  void show_page(const RunStatus& status);
  void show_lines(const RunStatus& status, Instant now);

  std::ostream& out_;
  Options options_;
  bool open_ = false;
  Instant next_{};
  std::string last_activity_;
  std::size_t steps_shown_ = 0;
};

}  // namespace starling::agent::swarm
