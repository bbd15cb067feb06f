// The default evaluation of tag filters. lib/meson.build links one of two definitions.
#pragma once

#include "node/member/base/tag_expression.h"

namespace starling::capi {

// Returns the compiler for the filters of one query: RE2 in a shared library that was built with
// it, and otherwise that of the subset. Any thread.
member::TagCompiler default_tag_compiler();

}  // namespace starling::capi
