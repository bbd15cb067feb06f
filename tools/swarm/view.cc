#include "tools/swarm/view.h"

#include <sys/ioctl.h>

#include <algorithm>

#include <fmt/format.h>

#include "agent/base/humanize.h"
#include "member/base/durations.h"

namespace starling::agent::swarm {
namespace {

constexpr Duration page_interval = std::chrono::milliseconds(200);
constexpr Duration line_interval = std::chrono::seconds(5);

// The page's colors. Numbers are plain, labels are gray, and only status is colored.
class Palette {
 public:
  explicit Palette(bool colored) : colored_(colored) {}
  std::string gray(std::string_view text) const { return paint("90", text); }
  std::string bold(std::string_view text) const { return paint("1", text); }
  std::string good(std::string_view text) const { return paint("32", text); }
  std::string bad(std::string_view text) const { return paint("31", text); }
  std::string busy(std::string_view text) const { return paint("36", text); }

 private:
  std::string paint(std::string_view code, std::string_view text) const {
    if (!colored_) return std::string(text);
    return fmt::format("\x1b[{}m{}\x1b[0m", code, text);
  }
  bool colored_;
};

std::string clock_text(Duration time) {
  const auto whole = std::chrono::duration_cast<std::chrono::seconds>(time).count();
  return fmt::format("{:02}:{:02}:{:02}", whole / 3600, whole / 60 % 60, whole % 60);
}

std::string between(const std::string& left, const std::string& right, std::size_t columns) {
  const std::size_t used = columns_of(left) + columns_of(right);
  const std::size_t gap = columns > used ? columns - used : 1;
  return left + std::string(gap, ' ') + right;
}

std::string title(const RunStatus& status, const Palette& palette, std::size_t columns) {
  const SwarmPlan& plan = *status.plan;
  const std::string left =
      fmt::format(" {}  {} members {} {} engines", palette.bold("starling swarm"),
                  grouped(plan.options.members), palette.gray("on"), plan.options.engines);
  const std::string right =
      fmt::format("{} {}  {} ", palette.gray("probe interval"),
                  format_duration(plan.probe_interval.interval), clock_text(status.elapsed));
  return between(left, right, columns);
}

std::string agreement_text(const RunStatus& status, const Palette& palette) {
  const Agreement agreement = swarm::agreement(status.result->engines);
  if (agreement.agreed()) {
    return palette.good(fmt::format("all {} engines agree", agreement.engines));
  }
  return fmt::format("{} views; the most common is held by {} of {} engines", agreement.views,
                     agreement.holders, agreement.engines);
}

struct Row {
  std::string label, value, detail;
  std::vector<double> history;
};

std::string text_of(const Row& row, const Palette& palette, std::size_t columns) {
  std::string line = " " + palette.gray(fit_to_width(row.label, 13));
  line += std::string(columns_of(row.value) < 14 ? 14 - columns_of(row.value) : 0, ' ') +
          row.value + "  ";
  if (row.history.empty()) return line + row.detail;
  // Limit the sparkline to the right edge of the page.
  const std::size_t used = columns_of(line) + 26;
  const std::size_t space = columns > used ? std::min<std::size_t>(columns - used - 1, 60) : 0;
  return line + fit_to_width(row.detail, 26) + palette.busy(sparkline(row.history, space));
}

std::vector<double> history(const Timeline& timeline, double Sample::*value) {
  constexpr std::size_t samples_shown = 60;
  std::vector<double> values;
  const auto& samples = timeline.samples();
  for (std::size_t i = samples.size() - std::min(samples_shown, samples.size()); i < samples.size();
       ++i) {
    values.push_back(samples[i].*value);
  }
  return values;
}

std::vector<Row> rows_of(const RunStatus& status, const Palette& palette) {
  const Timeline& timeline = status.result->timeline;
  const Sample& now = timeline.newest();
  const SwarmPlan& plan = *status.plan;
  const double rows = static_cast<double>(plan.options.members) * plan.options.engines;
  const auto rate = [](double value) { return grouped(static_cast<std::uint64_t>(value)) + "/s"; };
  const auto alarm = [&](std::uint64_t count) {
    return count == 0 ? grouped(count) : palette.bad(grouped(count));
  };
  return {
      {"known",
       grouped(static_cast<std::uint64_t>(now.known_mean)),
       fmt::format("{} {} {} {}", grouped(now.known_min), palette.gray("to"),
                   grouped(now.known_max), palette.gray("members per engine")),
       {}},
      {"views", "", agreement_text(status, palette), {}},
      {},
      {"probes", rate(now.probes), "", history(timeline, &Sample::probes)},
      {"packets", rate(now.packets), "", history(timeline, &Sample::packets)},
      {"traffic", bytes_text(now.bytes) + "/s", "", history(timeline, &Sample::bytes)},
      {"CPU", fmt::format("{:.2f}", now.cpu_cores),
       palette.gray(fmt::format("of {} cores", plan.threads)),
       history(timeline, &Sample::cpu_cores)},
      {"memory",
       bytes_text(static_cast<double>(now.resident_bytes)),
       fmt::format("{:.0f} {}", static_cast<double>(now.resident_bytes) / rows,
                   palette.gray("bytes per member per engine")),
       {}},
      {},
      {"queued", grouped(now.queued), palette.gray("updates to gossip"), {}},
      {"suspicions",
       grouped(now.suspicions),
       fmt::format("{} {}", grouped(now.refutations), palette.gray("refuted so far")),
       {}},
      {"failures",
       grouped(now.failures),
       fmt::format("{} {}", alarm(now.false_failures), palette.gray("false positives")),
       {}},
  };
}

std::vector<std::string> step_rows(const RunStatus& status, const Palette& palette,
                                   std::size_t rows) {
  std::vector<std::string> lines;
  const auto& steps = status.plan->options.steps;
  const auto& done = status.result->steps;
  // Show the most recent steps, then as many upcoming steps as fit.
  const std::size_t first = done.size() + 1 > rows ? done.size() + 1 - rows : 0;
  for (std::size_t i = first; i < steps.size() && lines.size() < rows; ++i) {
    const std::string name = fit_to_width(steps[i].text, 20);
    if (i < done.size()) {
      lines.push_back(fmt::format(" {} {} {}",
                                  done[i].passed ? palette.good("✓") : palette.bad("✗"), name,
                                  done[i].verdict));
    } else if (i == done.size() && status.result->bootstrap.converged) {
      lines.push_back(fmt::format(" {} {}", palette.busy("▸"), name));
    } else {
      lines.push_back("   " + palette.gray(name));
    }
  }
  return lines;
}

}  // namespace

std::vector<std::string> frame(const RunStatus& status, const FrameSize& size, bool colored) {
  const Palette palette(colored);
  std::vector<std::string> lines;
  lines.push_back(title(status, palette, size.columns));
  lines.emplace_back();
  std::string time = time_text(status.activity_time);
  if (status.bound > Duration::zero())
    time += palette.gray(" of at most ") + time_text(status.bound);
  lines.push_back(between(" " + status.activity, time + " ", size.columns));
  const std::string percent = fmt::format("{:5.1f} %", 100 * status.progress);
  const std::size_t width = size.columns > 12 ? size.columns - 11 : 1;
  lines.push_back(" " + palette.busy(bar(status.progress, width)) + "  " + percent);
  lines.emplace_back();
  for (const Row& row : rows_of(status, palette)) {
    lines.push_back(row.label.empty() ? "" : text_of(row, palette, size.columns));
  }
  lines.emplace_back();
  const std::size_t left = size.rows > lines.size() ? size.rows - lines.size() : 0;
  for (std::string& line : step_rows(status, palette, left)) lines.push_back(std::move(line));
  if (lines.size() > size.rows) lines.resize(size.rows);
  for (std::string& line : lines) line = fit_to_width(line, size.columns);
  return lines;
}

std::string progress_line(const RunStatus& status) {
  const Sample& now = status.result->timeline.newest();
  return fmt::format(
      "{}  {}: {:.1f} %, {} to {} members known, {:.0f} packets/s, {} suspicions, {:.2f} cores, {}",
      clock_text(status.elapsed), status.activity, 100 * status.progress, now.known_min,
      now.known_max, now.packets, now.suspicions, now.cpu_cores,
      bytes_text(static_cast<double>(now.resident_bytes)));
}

View::View(std::ostream& out, const Options& options) : out_(out), options_(options) {}

void View::close() {
  if (!open_) return;
  open_ = false;
  // Leave the alternate screen and show the cursor.
  out_ << "\x1b[?1049l\x1b[?25h" << std::flush;
}

void View::show(const RunStatus& status, Instant now) {
  if (!options_.page) return show_lines(status, now);
  if (now < next_) return;
  next_ = now + page_interval;
  show_page(status);
}

void View::show_page(const RunStatus& status) {
  winsize window{};
  FrameSize size;
  if (::ioctl(options_.descriptor, TIOCGWINSZ, &window) == 0 && window.ws_col > 0) {
    size = {.columns = window.ws_col, .rows = window.ws_row};
  }
  if (!open_) out_ << "\x1b[?1049h\x1b[?25l\x1b[2J";
  open_ = true;
  std::string page = "\x1b[H";
  const std::vector<std::string> lines = frame(status, size, options_.colored);
  for (std::size_t i = 0; i < lines.size(); ++i) {
    page += lines[i];
    if (i + 1 < lines.size()) page += "\r\n";
  }
  // A single write avoids displaying a partial page.
  out_ << page << "\x1b[J" << std::flush;
}

void View::show_lines(const RunStatus& status, Instant now) {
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
