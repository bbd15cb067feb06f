// The command `starling lab`, which only the program starling-lab contains.
#pragma once

#include "agent/cli/lab_program.h"

namespace starling::agent::cli {

Command lab_command();

}  // namespace starling::agent::cli
