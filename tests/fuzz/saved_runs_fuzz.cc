// Fuzzes the decoder of the file with the queued scripts of an earlier run.
#include "agent/discovery/report_file.h"
#include "agent/handlers/saved_runs.h"
#include "tests/fuzz/round_trip.h"

namespace starling {
namespace {

void check_saved_runs(Bytes input) {
  check_round_trips<agent::SavedRun, agent::SavedRuns, agent::SavedReport, agent::SavedReports>(
      input);
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(saved_runs, starling::check_saved_runs)
