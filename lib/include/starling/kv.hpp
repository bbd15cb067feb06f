// The KV store: a sans-I/O replica of a last-writer-wins map.
#pragma once

#include "node/member/services/kv_service.h"
