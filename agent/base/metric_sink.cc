#include "agent/base/metric_sink.h"

#include <utility>

#include "node/member/base/go_text.h"

namespace starling::agent {

MetricSink& MetricSink::family(std::string_view name, std::string_view help,
                               std::string_view type) {
  if (type.empty()) type = name.ends_with("_total") ? "counter" : "gauge";
  family_ = name;
  page_ += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name, help, type);
  return *this;
}

void MetricSink::append_sample(Labels labels, std::string_view value, std::string_view suffix) {
  page_.append(family_).append(suffix);
  for (char separator = '{'; const auto& [label, text] : labels) {
    page_ += fmt::format("{}{}=\"", std::exchange(separator, ','), label);
    // Prometheus would reject the whole page for invalid UTF-8.
    const std::string quoted = member::go_quote(text);
    for (const char character : std::string_view(quoted).substr(1, quoted.size() - 2)) {
      if (character == '"' || character == '\\') page_ += '\\';
      page_ += character;
    }
    page_ += '"';
  }
  page_ += fmt::format("{} {}\n", labels.size() > 0 ? "}" : "", value);
}

}  // namespace starling::agent
