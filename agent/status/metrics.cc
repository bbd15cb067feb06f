#include "agent/status/metrics.h"

#include <algorithm>
#include <cmath>
#include <ctime>
#include <utility>

#include <fmt/format.h>

#include "agent/base/member_names.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::string_view prefix = "serf-agent.";

// Formats a time as Go does.
std::string wall_text(Metrics::Wall at) {
  const std::time_t seconds = std::chrono::system_clock::to_time_t(at);
  std::tm utc{};
  gmtime_r(&seconds, &utc);
  return fmt::format("{:04}-{:02}-{:02} {:02}:{:02}:{:02} +0000 UTC", utc.tm_year + 1900,
                     utc.tm_mon + 1, utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec);
}

}  // namespace

void Metrics::Aggregate::add(Sum values, Wall now) {
  const auto times = static_cast<double>(values.times);
  const double mean = values.sum / times;
  min = count == 0 ? mean : std::min(min, mean);
  max = count == 0 ? mean : std::max(max, mean);
  count += values.times;
  sum += values.sum;
  sum_of_squares += times * mean * mean;
  updated = now;
}

std::string Metrics::text_of(const Aggregate& a) {
  const auto n = static_cast<double>(a.count);
  const double numerator = n * a.sum_of_squares - a.sum * a.sum;
  const double denominator = n * (n - 1);
  const double deviation =
      denominator > 0 && numerator > 0 ? std::sqrt(numerator / denominator) : 0;
  if (deviation == 0) {
    return fmt::format("Count: {} Sum: {:.3f} LastUpdated: {}", a.count, a.sum,
                       wall_text(a.updated));
  }
  return fmt::format(
      "Count: {} Min: {:.3f} Mean: {:.3f} Max: {:.3f} Stddev: {:.3f} Sum: {:.3f} LastUpdated: {}",
      a.count, a.min, a.sum / n, a.max, deviation, a.sum, wall_text(a.updated));
}

void Metrics::add_sink(Sink sink, std::string_view host) {
  sinks_.push_back(std::move(sink));
  host_ = host;
}

Metrics::Interval& Metrics::current() {
  const Wall now = clock_();
  const auto since = now.time_since_epoch();
  const Wall start(since - since % interval);
  if (intervals_.empty() || intervals_.back().start != start) {
    intervals_.push_back({.start = start, .gauges = {}, .counters = {}, .samples = {}});
    // Keep the current interval and intervals_max completed ones.
    if (intervals_.size() > intervals_max + 1) intervals_.pop_front();
  }
  return intervals_.back();
}

template <class Map>
auto* Metrics::find_or_insert(Map& map, const std::string& name) {
  const auto at = map.find(name);
  if (at != map.end()) return &at->second;
  if (map.size() >= names_max) {
    ++dropped_;
    return static_cast<typename Map::mapped_type*>(nullptr);
  }
  return &map[name];
}

void Metrics::emit(std::string_view name, double value, std::string_view kind,
                   std::uint64_t lines) {
  if (sinks_.empty()) return;
  std::string flat(name);
  std::ranges::replace_if(
      flat, [](char c) { return c == ':' || c == ' ' || c == '\n'; }, '_');
  const std::string line = fmt::format("{}:{:f}|{}\n", flat, value, kind);
  for (const Sink& sink : sinks_) {
    for (std::uint64_t i = 0; i < lines; ++i) sink(line);
  }
}

void Metrics::count(std::string_view name, Sum by) {
  if (by.times == 0) return;
  const std::string full = std::string(prefix) + std::string(name);
  Interval& now = current();
  if (Aggregate* at = find_or_insert(now.counters, full)) at->add(by, clock_());
  // Totals never expire, and HTTP clients can read them without a token. They therefore exclude
  // event and query names, which remote members choose and which could fill the table.
  const bool remote_name = name.starts_with("serf.events.") || name.starts_with("serf.queries.");
  if (totals_ && !remote_name) {
    if (Aggregate* at = find_or_insert(totals_->counters, full)) at->add(by, {});
  }
  emit(full, by.sum, "c");
}

void Metrics::gauge(std::string_view name, double value) {
  std::string full(prefix);
  if (!host_.empty()) full += host_ + ".";
  full += name;
  Interval& now = current();
  if (double* at = find_or_insert(now.gauges, full)) *at = value;
  if (totals_) {
    if (double* at = find_or_insert(totals_->gauges, full)) *at = value;
  }
  emit(full, value, "g");
}

void Metrics::sample(std::string_view name, Sum values) {
  if (values.times == 0) return;
  const std::string full = std::string(prefix) + std::string(name);
  Interval& now = current();
  if (Aggregate* at = find_or_insert(now.samples, full)) at->add(values, clock_());
  if (totals_) {
    if (Aggregate* at = find_or_insert(totals_->samples, full)) at->add(values, {});
  }
  const double mean = values.sum / static_cast<double>(values.times);
  if (values.times <= sample_lines_max) return emit(full, mean, "ms", values.times);
  // Collectors do not accept an exponent in the sample rate.
  const double rate = static_cast<double>(sample_lines_max) / static_cast<double>(values.times);
  emit(full, mean, fmt::format("ms|@{:.12f}", rate), sample_lines_max);
}

void Metrics::visit_totals(const std::function<void(const Total&)>& visit) const {
  if (!totals_) return;
  for (const auto& [name, total] : totals_->counters) {
    visit({.name = name, .kind = Total::Kind::counter, .value = {total.sum, total.count}});
  }
  for (const auto& [name, value] : totals_->gauges) {
    visit({.name = name, .kind = Total::Kind::gauge, .value = {value, 1}});
  }
  for (const auto& [name, total] : totals_->samples) {
    visit({.name = name, .kind = Total::Kind::sample, .value = {total.sum, total.count}});
  }
}

std::string Metrics::dump() {
  static_cast<void>(current());
  std::string out;
  for (std::size_t i = 0; i + 1 < intervals_.size(); ++i) {
    const Interval& each = intervals_[i];
    const std::string start = wall_text(each.start);
    for (const auto& [name, value] : each.gauges) {
      out += fmt::format("[{}][G] '{}': {:.3f}\n", start, printable(name), value);
    }
    for (const auto& [name, aggregate] : each.counters) {
      out += fmt::format("[{}][C] '{}': {}\n", start, printable(name), text_of(aggregate));
    }
    for (const auto& [name, aggregate] : each.samples) {
      out += fmt::format("[{}][S] '{}': {}\n", start, printable(name), text_of(aggregate));
    }
  }
  return out;
}

}  // namespace starling::agent
