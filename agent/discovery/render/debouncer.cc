#include "agent/discovery/render/debouncer.h"

#include "agent/base/member_names.h"
#include "node/member/base/durations.h"

namespace starling::agent {

std::expected<DebounceTimes, std::string> DebounceTimes::from(std::string_view text) {
  const std::size_t colon = std::min(text.find(':'), text.size());
  const auto quiet = parse_duration(text.substr(0, colon));
  const auto wait_max = parse_duration(text.substr(std::min(colon + 1, text.size())));
  if (!quiet || !wait_max || *quiet < Duration::zero() || *wait_max < *quiet) {
    return std::unexpected("expected MIN:MAX durations with MIN <= MAX, such as 2s:10s, but got: " +
                           std::string(text));
  }
  return DebounceTimes{.quiet = *quiet, .wait_max = *wait_max};
}

}  // namespace starling::agent
