// starling's managed node.
#include "bench/libraries/c_api.h"

namespace starling::bench {
namespace {

struct Managed final : CApi {
  explicit Managed(Place place) : CApi(place) { check(starling_start(config_, &node_)); }
  void receive(int timeout_ms) override { read_events(timeout_ms); }
};

}  // namespace

std::unique_ptr<Library> open_library(Place place) {
  return std::make_unique<Managed>(place);
}

}  // namespace starling::bench
