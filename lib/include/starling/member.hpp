// The sans-I/O duties of a member above the engine: queries, keys, name conflicts and joins.
#pragma once

#include "node/member/member.h"
