// The wait() and wake() tests of the conformance suite. Each transport instantiates them.
#pragma once

#include "tests/io/conformance/harness.h"

namespace starling::io {
class WaitConformance : public Conformance {};
}  // namespace starling::io
