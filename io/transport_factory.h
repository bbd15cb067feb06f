// TransportFactory: opens transports that belong together, such as those of one in-memory network.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <string>

#include "io/transport.h"
#include "io/transport_options.h"

namespace starling::io {

// Each call opens one transport with the given options. It returns the transport, which the caller
// owns, or an error message. See open_memory_network() in open.h.
using TransportFactory =
    std::function<std::expected<std::unique_ptr<Transport>, std::string>(const TransportOptions&)>;

}  // namespace starling::io
