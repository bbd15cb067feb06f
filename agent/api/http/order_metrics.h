// The Prometheus series of ordered events: the sequencer, its journal, publishers and consumers.
//
// Labels contain topic lists, handler filters and the names of durable consumers, but no member
// names and no commands. A pure function.
#pragma once

#include <string>

#include "agent/handlers/ordered_handlers.h"
#include "node/order/api.h"

namespace starling::agent {

std::string order_metrics(const order::OrderStatus& status, const HandlerLags& handlers);

}  // namespace starling::agent
