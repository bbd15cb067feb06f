// The web page. At build time, embed.py generates the definitions from page.html.
#pragma once

#include <string_view>

namespace starling::agent {

extern const std::string_view page_html;
// The page's Content-Security-Policy. It allows only the page's own script, and requests only to
// the agent.
extern const std::string_view page_policy;

}  // namespace starling::agent
