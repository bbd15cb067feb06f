// Ordered events: sans-I/O FIFO, causal and total order broadcast.
#pragma once

#include "member/services/order_service.h"
