// Error messages for errno values.
#pragma once

#include "core/base/errno_text.h"

namespace starling::io {

using starling::errno_text;

}  // namespace starling::io
