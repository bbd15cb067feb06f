#include "agent/config/shard_choice.h"

#include <algorithm>

#include "core/state/node_view.h"
#include "wire/base/number.h"

namespace starling::agent {

std::optional<std::uint32_t> shard_count(std::string_view text, unsigned cores) {
  if (text == "auto") return std::clamp(cores, 1u, shards_max);
  const auto count = number_from<std::uint32_t>(text);
  if (!count || *count < 1 || *count > shards_max) return std::nullopt;
  return count;
}

std::optional<Duration> wait_mode_from(std::string_view text, io::TransportChoice transport) {
  if (text == "auto") text = transport == io::TransportChoice::dpdk ? "busy" : "block";
  if (text == "block") return Duration::zero();
  if (text == "adaptive") return std::chrono::microseconds(50);
  if (text == "busy") return Duration::max();
  return std::nullopt;
}

}  // namespace starling::agent
