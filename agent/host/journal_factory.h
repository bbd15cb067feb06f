// Creates a sequencer's journal from the agent's options.
#pragma once

#include <functional>
#include <memory>

#include "agent/base/event_loop.h"
#include "agent/base/log/log.h"
#include "agent/config/options.h"
#include "node/order/journal.h"

namespace starling::agent {

// The components CLUSTER and GROUP of an etcd journal's keys. Neither contains a slash.
std::string journal_cluster_key(const Config& config);
std::string journal_group_key(const Config& config);

// Returns the closed journal of a validated configuration, or null if the agent is not a sequencer.
// Its callbacks run on `loop`, and `after_callback` follows each. `loop` and `log` must outlive it.
std::unique_ptr<order::Journal> make_journal(const Config& config, const Keyring& keyring,
                                             EventLoop& loop, Log& log,
                                             std::function<void()> after_callback);

}  // namespace starling::agent
