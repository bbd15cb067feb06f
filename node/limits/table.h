// The table of the limits at which a member drops, evicts or refuses work.
//
// A row yields a warning, a sample of starling_limit_reached_total and, through
// scripts/checks/limits.py, a row of docs/reference/limits.md. Constant; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "core/api/counters.h"

namespace starling::node {

// The totals that components keep themselves, named like their metrics.
struct LimitInputs : Counters {
  std::uint64_t broadcasts_dropped = 0;
  std::uint64_t kv_tombstones_evicted = 0;
  std::uint64_t kv_writes_refused = 0;
  std::uint64_t metric_names_dropped = 0;
  std::uint64_t storage_errors = 0;
};

// The totals of the rows without a counter, by their static names.
struct LimitCount {
  std::uint64_t times = 0;
  std::string detail;  // the latest "key=value", or ""
};
using LimitCounts = std::map<std::string_view, LimitCount>;

struct LimitRow {
  std::string_view name;
  std::string_view bound;   // the default size
  std::string_view policy;  // the agent's action at the limit
  // nullptr if its total is in LimitCounts.
  std::uint64_t LimitInputs::*counter = nullptr;
  std::string_view option = {};  // the configuration key to raise; empty if the size is fixed
  bool unready = false;          // node::TableLimit makes the node unready
};

std::span<const LimitRow> limit_table();

}  // namespace starling::node
