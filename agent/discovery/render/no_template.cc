// Stub for builds without mustache.
#include "agent/discovery/render/template.h"

namespace starling::agent {

std::expected<std::string, std::string> render_template(const std::string& /*text*/,
                                                        const ServedServices& /*services*/,
                                                        bool /*stale*/) {
  return std::unexpected("this starling was built without templates (libkainjow-mustache-dev)");
}

}  // namespace starling::agent
