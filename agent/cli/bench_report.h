// The output of `starling bench`: a table, JSON or a page (docs/reference/bench.md). Any thread.
#pragma once

#include "agent/bench/result.h"
#include "agent/cli/command.h"

namespace starling::agent::cli {

// The runs of one mode, size and number of senders, at different rates.
struct BenchSeries {
  BenchLoad load;  // without a rate
  std::size_t senders = 1;
  std::vector<BenchResult> runs;
  std::string refusal;  // the agent's error for a refused event, which ends the series
  bool budget_spent = false;

  // Returns "log", the stop rule or the order.
  std::string mode() const { return load.plain() ? "log" : load.gossip + load.order; }
  // "mode=log size=64 senders=1"
  std::string label() const;
};

struct BenchComparison {
  std::vector<BenchSeries> series;
  std::uint64_t members = 0, sampled = 0;
  bool searched = false;  // the rates come from -find
  std::string stopped;    // why the command ended early; empty if it did not
};

void print_comparison(const BenchComparison& all, const Console& console);
nlohmann::ordered_json comparison_json(const BenchComparison& all);
std::string comparison_html(const BenchComparison& all);

}  // namespace starling::agent::cli
