// JSON output of `members`, `info` and `query`. It matches Serf's: two-space indentation, Go's
// escapes and the same key order.
#pragma once

#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "agent/api/rpc/messages.h"

namespace starling::agent::cli {

// Writes a member list incrementally, one member at a time.
class MembersJson {
 public:
  explicit MembersJson(std::ostream& out) : out_(out) {}
  void add(const MemberInfo& member);
  // Closes the document. If the list is incomplete, `error` is added under the key "error".
  void finish(std::string_view error = {});

 private:
  std::ostream& out_;
  bool started_ = false;
};

std::string stats_json(const Stats& stats);

// Converts a stream record to a JSON object, with binary fields as strings. Returns nullopt if the
// record is not a map.
std::optional<nlohmann::ordered_json> record_json(std::string_view body);

// The results of a query. Acks are in order of arrival.
struct QueryResults {
  std::vector<std::string> acks;
  Tags responses;                // payload by member name
  std::size_t counted_acks = 0;  // in addition to `acks`
};
std::string query_json(const QueryResults& results);

}  // namespace starling::agent::cli
