#include "sim/lab/cli/lab.h"

#include <thread>

#include <nlohmann/json.hpp>

#include "agent/base/container_limits.h"
#include "io/clock.h"
#include "io/storage/text_file.h"
#include "sim/lab/cli/check.h"
#include "sim/lab/cli/report.h"
#include "sim/lab/cli/runs.h"
#include "sim/lab/cli/table.h"

namespace starling::agent::lab {
namespace {

constexpr double min_progress_for_estimate =
    0.02;  // progress needed before the remaining time is estimated

// Redraws a progress bar on one terminal line.
class ProgressLine {
 public:
  explicit ProgressLine(const LabConsole& console) : console_(console) {}
  ~ProgressLine() {
    if (console_.shows_progress) console_.progress << "\r\x1b[K" << std::flush;
  }
  ProgressLine(const ProgressLine&) = delete;
  ProgressLine& operator=(const ProgressLine&) = delete;

  void show(const Progress& progress) const {
    if (!console_.shows_progress) return;
    std::optional<Duration> left;
    if (progress.share > min_progress_for_estimate) {
      const Duration taken = io::MonotonicClock::now() - begin_;
      left = Duration(static_cast<Duration::rep>(static_cast<double>(taken.count()) *
                                                 (1 / progress.share - 1)));
    }
    console_.progress << "\r" << progress_line(progress, left, console_.columns - 1) << std::flush;
  }

 private:
  const LabConsole& console_;
  Instant begin_ = io::MonotonicClock::now();
};

unsigned requested_threads(const LabOptions& options) {
  if (options.threads > 0) return options.threads;
  return worth_of(std::thread::hardware_concurrency(), container_limits());
}

std::vector<Series> run_with_progress(std::span<const Experiment> experiments, const RunPlan& plan,
                                      const LabConsole& console) {
  const ProgressLine line(console);
  return run_all(experiments, plan, [&](const Progress& progress) { line.show(progress); });
}

bool run_check(const LabOptions& options, unsigned threads, const LabConsole& console) {
  const std::vector<Experiment> all = experiments(options);
  RunPlan plan{
      .runs = options.runs, .seed = options.seed, .threads = threads, .keep = Keep::arrivals};
  const std::vector<Series> model = run_with_progress(all, plan, console);
  const std::vector<Series> theory = run_with_progress(theory_experiments(), plan, console);
  plan.engines = true;
  const std::vector<Series> engines = run_with_progress(all, plan, console);

  std::vector<Comparison> compared = compare_with_engines(model, engines, options.seed);
  const std::vector<Comparison> more = compare_with_theory(theory);
  compared.insert(compared.end(), more.begin(), more.end());
  if (console.json) {
    console.out << check_json(compared).dump(1) << "\n" << std::flush;
  } else {
    console.out << check_table(compared, runs_text(options), console.colored) << std::flush;
  }
  return check_passed(compared);
}

}  // namespace

std::expected<bool, std::string> run_lab(const LabOptions& options, const LabConsole& console) {
  auto json_file = open_results(options.json_path);
  if (!json_file) return std::unexpected(json_file.error());
  auto html_file = open_results(options.html_path);
  if (!html_file) return std::unexpected(html_file.error());
  auto csv_file = open_results(options.csv_path);
  if (!csv_file) return std::unexpected(csv_file.error());
  const std::vector<Experiment> all = experiments(options);
  const bool engines = options.engines || options.check;
  const auto threads = threads_for(all, engines, requested_threads(options), memory_available());
  if (!threads) return std::unexpected(threads.error());
  if (options.check) return run_check(options, *threads, console);

  const bool needs_json = console.json || json_file->has_value();
  const std::vector<Series> results =
      run_with_progress(all,
                        {.runs = options.runs,
                         .seed = options.seed,
                         .threads = *threads,
                         .keep = needs_json || *html_file ? Keep::curves : Keep::summary,
                         .engines = options.engines},
                        console);
  const std::string json = needs_json ? report_json(results, options).dump(1) + "\n" : "";
  console.out << (console.json ? json : table(results, options, console.colored)) << std::flush;
  std::expected<void, std::string> written;
  if (*json_file) written = (*json_file)->write(json);
  if (*html_file && written) written = (*html_file)->write(page(results, options));
  if (*csv_file && written) written = (*csv_file)->write(report_csv(results, options));
  if (!written) return std::unexpected(written.error());
  return true;
}

}  // namespace starling::agent::lab
