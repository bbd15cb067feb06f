#include "lib/c/tag_filters.h"
#include "node/member/base/bounded_regex.h"

namespace starling::capi {

member::TagCompiler default_tag_compiler() {
  return member::regex_tag_compiler();
}

}  // namespace starling::capi
