// The result of resolving a join target.
#pragma once

#include <string>
#include <vector>

#include "wire/base/types.h"

namespace starling::member {

struct JoinTarget {
  std::string text;       // as given
  std::string node_name;  // may be empty
  std::vector<Endpoint> endpoints;
};

}  // namespace starling::member
