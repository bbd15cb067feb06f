#include "lib/c/tag_filters.h"

namespace starling::capi {

member::TagCompiler default_tag_compiler() {
  return member::compile_simple_expression;
}

}  // namespace starling::capi
