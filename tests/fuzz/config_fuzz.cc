// Fuzzes the configuration parser. The result must be the same with and without error locations,
// and a parsed configuration must be safe to merge and validate.
#include <algorithm>

#include "agent/config/changes.h"
#include "agent/config/file.h"
#include "agent/config/line_numbers.h"
#include "tests/fuzz/fuzz.h"

namespace starling {
namespace {

void check_config(Bytes input) {
  const std::string_view text = as_text(input);
  const auto read = agent::decode_config(text);
  const auto named = agent::decode_config(text, "F");
  CHECK(read.has_value() == named.has_value());
  const agent::JsonLineNumbers lines = agent::json_line_numbers(text);
  const auto lines_max = static_cast<std::size_t>(std::ranges::count(text, '\n')) + 1;
  for (const auto& [key_path, line] : lines) CHECK(line >= 1 && line <= lines_max);
  if (!read) {
    CHECK(!read.error().empty());
    CHECK(named.error().starts_with(read.error()));
    return;
  }
  agent::Config config;
  agent::merge(config, *read);
  std::vector<std::string> warnings;
  static_cast<void>(agent::check(config, warnings));
  // Merging the same file again may change only these keys.
  agent::Config again = config;
  agent::merge(again, *read);
  for (const agent::ConfigChange& change : agent::config_changes(config, again)) {
    CHECK(change.key == "start_join" || change.key == "retry_join" ||
          change.key == "event_handlers" || change.key == "tags" ||
          change.key == "broadcast_timeout" || change.key == "retry_interval");
  }
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(config, starling::check_config)
