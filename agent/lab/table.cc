#include "agent/lab/table.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "agent/base/humanize.h"
#include "agent/lab/colorizer.h"

namespace starling::agent::lab {
namespace {

constexpr std::size_t bar_columns = 20;
constexpr double runs_in_time = 0.95;

std::string percent(double share) {
  return fmt::format("{:g} %", std::round(share * 1e6) / 1e4);
}

std::string title_of(const Experiment& experiment, const LabOptions& options) {
  std::string text =
      fmt::format("{} members, loss {}, {}, an event of {} bytes", grouped(experiment.members),
                  percent(experiment.loss), options.network, grouped(experiment.event_bytes));
  if (experiment.serf_share > 0) text += fmt::format(", {} Serf", percent(experiment.serf_share));
  if (experiment.churn > 0) text += fmt::format(", churn {:g}/s", experiment.churn);
  if (options.fanout > 0) text += fmt::format(", fanout {}", options.fanout);
  if (options.interval) text += fmt::format(", gossip every {}", time_text(*options.interval));
  if (experiment.busy) text += ", busy";
  if (!options.repair) text += ", no repair";
  if (options.engines) text += ", production engines";
  return text + fmt::format("; {} runs, seed {}", options.runs, options.seed);
}

std::string when(std::optional<Duration> time) {
  return time ? time_text(*time) : "–";
}

// The time within which 95 % of the runs reached 99.9 % of the members.
std::optional<Duration> kept_to(const Series& series) {
  return series.time(&RunFigures::p999, runs_in_time);
}

bool in_time(const Series& series, const LabOptions& options) {
  const auto time = kept_to(series);
  return time && options.within && *time <= *options.within;
}

std::string sent_text(double each) {
  if (each < 0.005) return "–";
  return fmt::format("{:.{}f}", each, each < 9.95 ? 2 : 1);
}

std::string line_of(const Series& series, double most_bytes, const LabOptions& options,
                    const Colorizer& pencil) {
  const double bytes = series.mean(&RunFigures::bytes);
  const std::string rule = fitted(to_text(series.experiment.rule), 13);
  const bool good = in_time(series, options);
  std::string line = good ? pencil.green("✓ " + rule) : (options.within ? "  " : "") + rule;
  line += at_right(reached_text(series.missed()), 9);
  line += at_right(when(series.time(&RunFigures::p50)), 9);
  line += at_right(when(series.time(&RunFigures::p999)), 9);
  if (options.within) line += at_right(when(kept_to(series)), 12);
  line += at_right(when(series.time(&RunFigures::last)), 9);
  line += at_right(sent_text(series.mean(&RunFigures::copies)), 9);
  line += at_right(sent_text(series.mean(&RunFigures::ids)), 7);
  line += at_right(grouped(static_cast<std::uint64_t>(std::llround(bytes))), 9);
  std::string bar_text = bar(most_bytes > 0 ? bytes / most_bytes : 0, bar_columns);
  bar_text.erase(bar_text.find_last_not_of(' ') + 1);
  return line + "  " + pencil.blue(bar_text) + "\n";
}

std::string head_of(const LabOptions& options, const Colorizer& pencil) {
  std::string head = options.within ? "  " : "";
  head += fitted("rule", 13) + at_right("reached", 9) + at_right("50 %", 9) + at_right("99.9 %", 9);
  if (options.within) head += at_right("p95 of runs", 12);
  head += at_right("last", 9) + at_right("copies", 9) + at_right("ids", 7) + at_right("bytes", 9);
  return pencil.grey(head + "  sent by each member") + "\n";
}

std::string advice(std::span<const Series* const> rows, const LabOptions& options,
                   const Colorizer& pencil) {
  const Series& first = *rows.front();
  const std::string limit = time_text(*options.within);
  if (in_time(first, options)) {
    return fmt::format("{} is the cheapest rule that finishes within {}.\n",
                       pencil.bold(to_text(first.experiment.rule)), limit);
  }
  const std::string rule = pencil.bold(to_text(first.experiment.rule));
  if (kept_to(first)) {
    return fmt::format("No rule finishes within {}; {} is the fastest.\n", limit, rule);
  }
  return fmt::format("No rule reaches 99.9 % in 95 % of the runs; {} misses the fewest members.\n",
                     rule);
}

std::string block(std::span<const Series> cluster, const LabOptions& options,
                  const Colorizer& pencil) {
  std::vector<const Series*> rows;
  double most_bytes = 0;
  for (const Series& series : cluster) {
    rows.push_back(&series);
    most_bytes = std::max(most_bytes, series.mean(&RunFigures::bytes));
  }
  if (options.within) {
    std::ranges::stable_sort(rows, [&](const Series* a, const Series* b) {
      const bool a_good = in_time(*a, options);
      if (a_good != in_time(*b, options)) return a_good;
      if (a_good) return a->mean(&RunFigures::bytes) < b->mean(&RunFigures::bytes);
      const Duration a_time = kept_to(*a).value_or(Duration::max());
      const Duration b_time = kept_to(*b).value_or(Duration::max());
      return a_time != b_time ? a_time < b_time : a->missed() < b->missed();
    });
  }
  std::string text = pencil.bold(title_of(cluster.front().experiment, options)) + "\n\n";
  text += head_of(options, pencil);
  for (const Series* series : rows) text += line_of(*series, most_bytes, options, pencil);
  if (options.within) text += "\n" + advice(rows, options, pencil);
  return text;
}

}  // namespace

std::string reached_text(double missed) {
  if (missed <= 0) return "100 %";
  // Show two significant digits of the missed share. Truncate instead of rounding.
  const int digits = std::clamp(1 - static_cast<int>(std::floor(std::log10(100 * missed))), 1, 4);
  const double scale = std::pow(10, digits);
  return fmt::format("{:.{}f} %", std::floor(100 * (1 - missed) * scale + 1e-6) / scale, digits);
}

std::string table(std::span<const Series> all, const LabOptions& options, bool coloured) {
  const Colorizer pencil(coloured);
  std::string text;
  for (std::size_t at = 0; at < all.size(); at += options.rules.size()) {
    if (at > 0) text += "\n";
    text += block(all.subspan(at, options.rules.size()), options, pencil);
  }
  return text;
}

std::string runs_text(const LabOptions& options) {
  return fmt::format("{} events each, {}, seed {}", options.runs, options.network, options.seed);
}

std::string progress_line(const Progress& progress, std::optional<Duration> left,
                          std::size_t columns) {
  std::string line = fmt::format("{} {:3.0f} %  {}, {} members", bar(progress.share, bar_columns),
                                 100 * progress.share, to_text(progress.newest->rule),
                                 grouped(progress.newest->members));
  if (left) line += fmt::format(", {} left", time_text(*left));
  return fitted(line, columns);
}

}  // namespace starling::agent::lab
