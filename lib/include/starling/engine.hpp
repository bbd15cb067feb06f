// The sans-I/O gossip engine: starling::Engine with its options, commands and events.
//
// The C++ headers need C++23 and the static library. They have no stable ABI.
#pragma once

#include "core/api/explanation.h"
#include "core/engine/engine.h"
#include "io/environment.h"
