#include "tools/swarm/view.h"

#include <fmt/format.h>

#include "agent/base/humanize.h"

namespace starling::agent::swarm {
namespace {

constexpr Duration line_interval = std::chrono::seconds(5);

std::string clock_text(Duration time) {
  const auto whole = std::chrono::duration_cast<std::chrono::seconds>(time).count();
  return fmt::format("{:02}:{:02}:{:02}", whole / 3600, whole / 60 % 60, whole % 60);
}

}  // namespace

std::string progress_line(const RunStatus& status) {
  const Sample& now = status.result->timeline.newest();
  return fmt::format(
      "{}  {}: {:.1f} %, {} to {} members known, {:.0f} packets/s, {} suspicions, {:.2f} cores, {}",
      clock_text(status.elapsed), status.activity, 100 * status.progress, now.known_min,
      now.known_max, now.packets, now.suspicions, now.cpu_cores,
      bytes_text(static_cast<double>(now.resident_bytes)));
}

void View::show(const RunStatus& status, Instant now) {
  const std::vector<StepResult>& steps = status.result->steps;
  for (; steps_shown_ < steps.size(); ++steps_shown_) {
    const StepResult& outcome = steps[steps_shown_];
    out_ << fmt::format("{}  {} {}: {}\n", clock_text(status.elapsed),
                        outcome.passed ? "passed" : "FAILED", outcome.step.text, outcome.verdict);
  }
  if (status.activity == last_activity_ && now < next_) return;
  last_activity_ = status.activity;
  next_ = now + line_interval;
  out_ << progress_line(status) << "\n" << std::flush;
}

}  // namespace starling::agent::swarm
