// Converts a Report to JSON, to Prometheus metrics and to a list of changes.
//
// No I/O; any thread. Results contain untrusted text, which the caller must escape for a terminal.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/inspect/decode/values.h"
#include "agent/inspect/report.h"

namespace starling::agent::inspect {

using decode::Json;

// Returns an object with one of the keys "tags", "json", "text" and "hex", or {} for no metadata.
Json metadata_json(std::string_view meta);
// Returns "key=value,key=value" for Serf's tags, other text unchanged, or "0x" and hex digits.
std::string metadata_text(std::string_view meta);
// Returns "host:port", or "-" if the address is unknown.
std::string address_of(const Record& record);

// docs/guides/inspect.md describes the fields and the series.
Json record_json(const Report& report, const std::string& name, const Record& record);
Json problem_json(const Problem& problem);
std::string report_json(const Report& report);  // one line
std::string report_metrics(const Report& report);

struct Change {
  std::string event;  // joined, updated, removed, a state name, problem or cleared
  std::string subject, detail;
};

class ChangeTracker {
 public:
  // Returns the changes since the report of the previous call.
  std::vector<Change> update(const Report& report);

 private:
  Table members_;
  std::vector<Problem> problems_;
};

}  // namespace starling::agent::inspect
