// TransportFactory: whatever opens ports that belong together, such as those of one network in
// memory.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <string>

#include "io/transport.h"
#include "io/transport_options.h"

namespace starling::io {

using TransportFactory =
    std::function<std::expected<std::unique_ptr<Transport>, std::string>(const TransportOptions&)>;

}  // namespace starling::io
