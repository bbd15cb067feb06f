#include "sim/scenarios/matrix/output.h"

#include <cinttypes>
#include <cmath>
#include <cstdio>
#include <map>
#include <tuple>

#include "sim/scenarios/matrix/totals.h"

namespace starling::sim::matrix {

namespace {

// The largest size in each range of the summary.
constexpr std::array<std::size_t, 4> size_range_ends{4, 16, 128, size_max};

std::string fixed_point(double value, int decimals) {
  char text[48];
  std::snprintf(text, sizeof text, "%.*f", decimals, value);
  return text;
}

std::string known_text(double known_s) {
  return std::isinf(known_s) ? "never" : fixed_point(known_s, 3);
}

struct SummaryRow {
  Totals totals;
  std::size_t smallest = size_max;
  std::size_t largest = 0;
};

}  // namespace

std::string to_text(std::string_view scenario, const Setup& setup) {
  return "scenario=" + std::string(scenario) + " mode=" + std::string(to_text(setup.mode)) +
         " size=" + std::to_string(setup.size) + " shards=" + std::to_string(setup.shards) +
         " seed=" + std::to_string(setup.seed);
}

std::string to_line(const Result& result) {
  const auto& [scenario, setup, measures] = result;
  char line[320];
  std::snprintf(line, sizeof line,
                "%-17s %-6s size %4zu shards %u seed %" PRIu64 " false %4" PRIu64
                " hours %7.3f known %7s peak %5" PRIu64 " probe %5" PRIu64 " mean %6.1f",
                scenario.c_str(), std::string(to_text(setup.mode)).c_str(), setup.size,
                setup.shards, setup.seed, measures.false_failures, measures.member_hours,
                measures.known_s ? known_text(*measures.known_s).c_str() : "-", measures.peak,
                measures.probe_peak, measures.mean_per_s);
  return line;
}

std::string to_json(const Options& options, std::span<const Result> results) {
  std::string json =
      "{\"within_s\": " + fixed_point(std::chrono::duration<double>(options.within).count(), 3) +
      ", \"serf_share\": " + fixed_point(options.serf_share, 3) + ", \"runs\": [";
  const auto field = [&](const char* name, const std::string& value) {
    json += ", \"" + std::string(name) + "\": " + value;
  };
  for (const Result& result : results) {
    const auto& [scenario, setup, measures] = result;
    json += &result == results.data() ? "\n" : ",\n";
    json += "  {\"scenario\": \"" + scenario + "\"";
    field("mode", "\"" + std::string(to_text(setup.mode)) + "\"");
    field("size", std::to_string(setup.size));
    field("shards", std::to_string(setup.shards));
    field("seed", std::to_string(setup.seed));
    field("false_failures", std::to_string(measures.false_failures));
    field("member_hours", fixed_point(measures.member_hours, 6));
    field("victims", std::to_string(measures.victims));
    field("known_s", !measures.known_s               ? "null"
                     : std::isinf(*measures.known_s) ? "-1"
                                                     : fixed_point(*measures.known_s, 6));
    field("peak", std::to_string(measures.peak));
    field("probe_peak", std::to_string(measures.probe_peak));
    field("mean_per_s", fixed_point(measures.mean_per_s, 3));
    json += "}";
  }
  return json + "\n]}\n";
}

std::string to_markdown(std::span<const Result> results) {
  std::vector<std::string> scenarios;  // in order of appearance
  std::map<std::tuple<std::size_t, std::size_t, Mode>, SummaryRow> rows;
  for (const auto& [scenario, setup, measures] : results) {
    const auto number =
        static_cast<std::size_t>(std::ranges::find(scenarios, scenario) - scenarios.begin());
    if (number == scenarios.size()) scenarios.push_back(scenario);
    const auto range = static_cast<std::size_t>(
        std::ranges::lower_bound(size_range_ends, setup.size) - size_range_ends.begin());
    SummaryRow& row = rows[{number, range, setup.mode}];
    row.totals.add(measures);
    row.smallest = std::min(row.smallest, setup.size);
    row.largest = std::max(row.largest, setup.size);
  }
  std::string table =
      "| scenario | nodes | mode | runs | false failures | member-hours | known to all, s: median "
      "(max) | peak datagrams/s | peak probe datagrams/s | mean datagrams/s |\n"
      "|---|---|---|---|---|---|---|---|---|---|\n";
  for (const auto& [key, row] : rows) {
    const Totals& totals = row.totals;
    std::string sizes = std::to_string(row.smallest);
    if (row.largest > row.smallest) sizes += " to " + std::to_string(row.largest);
    const std::string known =
        known_text(totals.known_s_median()) + " (" + known_text(totals.known_s_max()) + ")";
    for (const std::string& cell :
         {scenarios[std::get<0>(key)], sizes, std::string(to_text(std::get<Mode>(key))),
          std::to_string(totals.runs), std::to_string(totals.false_failures),
          fixed_point(totals.member_hours, 2), totals.known_s.empty() ? "-" : known,
          std::to_string(totals.peak), std::to_string(totals.probe_peak),
          fixed_point(totals.mean_per_s, 1)}) {
      table += "| " + cell + " ";
    }
    table += "|\n";
  }
  return table;
}

}  // namespace starling::sim::matrix
