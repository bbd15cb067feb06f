// The KV store: a sans-I/O replica of a last-writer-wins map.
#pragma once

#include "member/services/kv_service.h"
