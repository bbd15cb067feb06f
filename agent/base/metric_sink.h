// MetricSink: receives the measurements of the components, and formats them for Prometheus (text
// format 0.0.4) and for `starling info`. A plain value.
#pragma once

#include <initializer_list>
#include <map>
#include <string>
#include <string_view>

#include <fmt/format.h>

namespace starling::agent {

class MetricSink {
 public:
  // Names and values. A value may be untrusted.
  using Labels = std::initializer_list<std::pair<std::string_view, std::string_view>>;

  // Adds a metric with one sample. Its key in stats() lacks "starling_" and "_total". A boolean is
  // "true" or "false" there.
  void add(std::string_view name, auto value, std::string_view help) {
    family(name, help).sample({}, value);
    name.remove_prefix(name.starts_with("starling_") ? name.find('_') + 1 : 0);
    detail(name.substr(0, name.rfind("_total")), value);
  }
  // Starts a metric that only page() has. By default, it is a counter if its name ends in "_total",
  // and otherwise a gauge.
  MetricSink& family(std::string_view name, std::string_view help, std::string_view type = {});
  // Adds a sample to the latest family. `suffix` extends its name, as in "_sum".
  MetricSink& sample(Labels labels, auto value, std::string_view suffix = {}) {
    append_sample(labels, fmt::to_string(+value), suffix);
    return *this;
  }
  void summary(std::string_view name, double sum, std::uint64_t count, std::string_view help) {
    family(name, help, "summary").sample({}, sum, "_sum").sample({}, count, "_count");
  }
  // Adds a value that only stats() has.
  void detail(std::string_view key, const auto& value) {
    stats_[std::string(key)] = fmt::format("{}", value);
  }

  const std::string& page() const { return page_; }
  const std::map<std::string, std::string>& stats() const { return stats_; }

 private:
  void append_sample(Labels labels, std::string_view value, std::string_view suffix);

  std::string page_, family_;
  std::map<std::string, std::string> stats_;
};

}  // namespace starling::agent
