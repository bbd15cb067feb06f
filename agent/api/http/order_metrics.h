// The Prometheus series of ordered events: the sequencer, its journal, publishers and consumers.
//
// Labels contain topic lists, handler filters and the names of durable consumers, but no member
// names and no commands.
#pragma once

#include <string>

#include "agent/base/metric_sink.h"
#include "agent/handlers/ordered_handlers.h"
#include "node/order/api.h"

namespace starling::agent {

void collect_ordering(MetricSink& sink, const order::OrderStatus& status,
                      const HandlerLags& handlers);

}  // namespace starling::agent
