#include "sim/scenarios/operators/features.h"

namespace starling::sim {

std::span<const KnownDefect> known_defects() {
  static const std::vector<KnownDefect> defects{};
  return defects;
}

}  // namespace starling::sim
