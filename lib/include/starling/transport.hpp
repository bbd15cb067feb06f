// I/O for an engine: the Transport interface, its implementation on kernel sockets, memory
// mapping, and the run_shard() loop.
#pragma once

#include "io/address.h"
#include "io/clock.h"
#include "io/mapped_memory.h"
#include "io/sockets/transport.h"
#include "io/thread/run_shard.h"
