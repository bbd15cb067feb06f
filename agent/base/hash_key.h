// The key of a table of the agent into which strangers' names go: see HashKey in core/base/hash.h.
#pragma once

#include "agent/base/random_seed.h"
#include "core/base/hash.h"

namespace starling::agent {

// Another one each time.
inline HashKey random_place_key() {
  return HashKey(random_seed());
}

}  // namespace starling::agent
