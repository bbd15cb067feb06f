#include "agent/render/debouncer.h"

#include "agent/base/durations.h"

namespace starling::agent {

std::expected<SettlingTimes, std::string> SettlingTimes::from(std::string_view text) {
  const std::size_t colon = std::min(text.find(':'), text.size());
  const auto quiet = parse_duration(text.substr(0, colon));
  const auto most = parse_duration(text.substr(std::min(colon + 1, text.size())));
  if (!quiet || !most || *quiet < Duration::zero() || *most < *quiet) {
    return std::unexpected("expected MIN:MAX durations with MIN <= MAX, such as 2s:10s, but got: " +
                           std::string(text));
  }
  return SettlingTimes{.quiet = *quiet, .most = *most};
}

}  // namespace starling::agent
