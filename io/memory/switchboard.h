// Switchboard: who is where in a network of memory ports.
//
// Shared by all its ports; one lock guards everything that more than one of them touches, because a
// network in memory is for tests, drills and swarms, where simple is worth more than fast.
#pragma once

#include <map>
#include <mutex>

#include "wire/base/types.h"

namespace starling::io {

class MemoryTransport;

struct Switchboard {
  std::mutex mutex;
  std::map<Endpoint, MemoryTransport*> transport;  // addresses in the form that unmapped() gives

  // Only while holding the lock. nullptr when nobody is there.
  MemoryTransport* find(const Endpoint& endpoint) const;
};

}  // namespace starling::io
