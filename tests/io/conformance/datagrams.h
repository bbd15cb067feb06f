// The datagram tests of the conformance suite. Each transport instantiates them.
#pragma once

#include "tests/io/conformance/harness.h"

namespace starling::io {
class DatagramConformance : public Conformance {};
}  // namespace starling::io
