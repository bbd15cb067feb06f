// Uses the exported C++ headers beside an application's macros that have the names of internal
// ones.
#define CHECK(value) (value + 1)
#define DCHECK(value) (value + 2)
#define COUNTER 3

#include <starling/engine.hpp>
#include <starling/kv.hpp>
#include <starling/member.hpp>
#include <starling/ordering.hpp>
#include <starling/tags.hpp>
#include <starling/transport.hpp>

static_assert(CHECK(0) == 1 && DCHECK(0) == 2 && COUNTER == 3);

int main() {
  starling::EngineOptions options;
  options.name = "embedded";
  options.advertise = {starling::IpAddress::v4(10, 0, 0, 1), 7946};
  return starling::Engine::footprint(options) > 0 ? 0 : 1;
}
