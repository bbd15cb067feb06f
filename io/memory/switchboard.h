// Switchboard: the address table that all transports of a MemoryNetwork share.
//
// One mutex guards all state that several transports access. In-memory networks serve tests and
// swarms, where simplicity matters more than speed.
#pragma once

#include <map>
#include <mutex>

#include "wire/base/types.h"

namespace starling::io {

class MemoryTransport;

struct Switchboard {
  std::mutex mutex;
  std::map<Endpoint, MemoryTransport*> transport;  // not owned; keyed by unmapped() address

  // Returns the transport bound to `endpoint`, or nullptr if there is none. The caller must hold
  // `mutex` during the call and while it uses the result.
  MemoryTransport* find(const Endpoint& endpoint) const;
};

}  // namespace starling::io
