// The agent's metrics: kept in memory for the SIGUSR1 dump, and sent to statsd or statsite.
//
// See protocol/serf section 16.6. Metrics use Serf's names and its prefix "serf-agent.". If there
// is a sink, gauge names have the host name after the prefix. As in Serf, one minute of ten-second
// intervals is kept. Owned by the agent; control thread only. Every user event name creates a
// metric, so an interval holds at most names_max names of each kind (counter, gauge, sample);
// further names are dropped and counted.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace starling::agent {

class Metrics {
 public:
  using Wall = std::chrono::system_clock::time_point;
  static constexpr std::chrono::seconds interval{10};
  static constexpr std::size_t intervals_max = 6;
  static constexpr std::size_t names_max = 4'096;
  // Receives one line of the statsd protocol, including its newline.
  using Sink = std::function<void(std::string_view line)>;
  // A batch of `times` values that add up to `sum`. Each value is treated as equal to their mean.
  struct Sum {
    double sum = 0;
    std::uint64_t times = 0;
  };
  // The maximum number of statsd lines for one Sum of samples. If the Sum has more values, the
  // lines carry a statsd sample rate.
  static constexpr std::uint64_t sample_lines_max = 16;

  explicit Metrics(std::function<Wall()> clock = std::chrono::system_clock::now)
      : clock_(std::move(clock)) {}

  // `host` is the host name to insert into gauge names.
  void add_sink(Sink sink, std::string_view host);

  // Does nothing if `by.times` is zero.
  void count(std::string_view name, Sum by = {1, 1});
  void gauge(std::string_view name, double value);
  void sample(std::string_view name, double value) { sample(name, {value, 1}); }
  void sample(std::string_view name, Sum values);

  // Starts keeping cumulative totals as well, for scrapers such as Prometheus.
  void keep_totals() { totals_ = Interval{}; }
  struct Total {
    std::string_view name;
    enum class Kind : std::uint8_t { counter, gauge, sample } kind;
    Sum value;  // for a gauge, the latest value
  };
  void visit_totals(const std::function<void(const Total&)>& visit) const;

  // Returns the completed intervals, oldest first, with one line per metric:
  // "[2026-01-02 03:04:10 +0000 UTC][C] 'serf-agent.serf.events': Count: 2 Sum: ...".
  std::string dump();
  std::uint64_t dropped() const { return dropped_; }

 private:
  struct Aggregate {
    std::uint64_t count = 0;
    double sum = 0, sum_of_squares = 0, min = 0, max = 0;
    Wall updated{};
    void add(Sum values, Wall now);
  };
  struct Interval {
    Wall start{};
    std::map<std::string, double, std::less<>> gauges;
    std::map<std::string, Aggregate, std::less<>> counters, samples;
  };
  static std::string text_of(const Aggregate& aggregate);

  Interval& current();
  void emit(std::string_view name, double value, std::string_view kind, std::uint64_t lines = 1);
  template <class Map>
  auto* find_or_insert(Map& map, const std::string& name);

  std::function<Wall()> clock_;
  std::deque<Interval> intervals_;
  std::optional<Interval> totals_;
  std::deque<Sink> sinks_;
  std::string host_;  // empty if there is no sink
  std::uint64_t dropped_ = 0;
};

}  // namespace starling::agent
