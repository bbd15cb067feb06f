// Random keys for agent hash tables that store untrusted names. See HashKey in core/base/hash.h.
#pragma once

#include "agent/base/random_seed.h"
#include "core/base/hash.h"

namespace starling::agent {

// Returns a new random key on each call.
inline HashKey random_hash_key() {
  return HashKey(random_seed());
}

}  // namespace starling::agent
