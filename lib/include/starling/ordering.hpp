// Ordered events: sans-I/O FIFO, causal and total order broadcast.
#pragma once

#include "node/member/services/order_service.h"
