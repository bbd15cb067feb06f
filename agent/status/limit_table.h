// The table of the limits at which the agent drops, evicts or refuses work.
//
// A row yields a warning, a sample of starling_limit_reached_total and, through
// scripts/checks/limits.py, a row of docs/reference/limits.md. Constant; any thread.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "core/api/counters.h"

namespace starling::agent {

// The totals that components keep themselves, named like their metrics.
struct LimitInputs : Counters {
  std::uint64_t broadcasts_dropped = 0;
  std::uint64_t kv_tombstones_evicted = 0;
  std::uint64_t kv_writes_refused = 0;
  std::uint64_t metric_names_dropped = 0;
  std::uint64_t storage_errors = 0;
};

struct LimitRow {
  std::string_view name;
  std::string_view bound;   // the default size
  std::string_view policy;  // the agent's action at the limit
  // nullptr if the component calls Log::count_limit() instead.
  std::uint64_t LimitInputs::*counter = nullptr;
  std::string_view option = {};  // the configuration key to raise; empty if the size is fixed
  bool unready = false;          // node::TableLimit makes the node unready
};

std::span<const LimitRow> limit_table();

}  // namespace starling::agent
