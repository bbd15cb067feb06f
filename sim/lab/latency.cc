#include "sim/lab/latency.h"

#include <algorithm>
#include <charconv>
#include <numeric>
#include <optional>

namespace starling::sim::lab {
namespace {

constexpr std::string_view number_separators = " \t\r,;";
constexpr double round_trip_ms_max = 100'000;

struct Line {
  std::vector<double> numbers;
  std::optional<std::string> error_text;
};

Line numbers_of(std::string_view text) {
  Line line;
  text = text.substr(0, text.find('#'));
  while (true) {
    text.remove_prefix(std::min(text.find_first_not_of(number_separators), text.size()));
    if (text.empty()) return line;
    const std::string_view word = text.substr(0, text.find_first_of(number_separators));
    text.remove_prefix(word.size());
    double number = 0;
    const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), number);
    if (error != std::errc() || end != word.data() + word.size()) continue;  // a site name
    if (!(number >= 0 && number <= round_trip_ms_max)) {
      line.error_text = std::string(word) + " is not a valid round-trip time in milliseconds";
      return line;
    }
    line.numbers.push_back(number);
  }
}

}  // namespace

Latency Latency::between(Duration low, Duration high) {
  Latency latency;
  latency.low_ = low;
  latency.high_ = std::max(low, high);
  latency.mean_ = (latency.low_ + latency.high_) / 2;
  return latency;
}

Latency Latency::of(Profile profile) {
  using std::chrono::microseconds;
  using std::chrono::milliseconds;
  if (profile == Profile::wan) return between(milliseconds(20), milliseconds(120));
  return between(microseconds(100), microseconds(500));
}

std::expected<Latency, std::string> Latency::measured(std::string_view text) {
  std::vector<std::uint32_t> one_way_us;
  std::size_t rows = 0;
  std::size_t columns = 0;
  for (std::size_t number = 1; !text.empty(); ++number) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    const Line line = numbers_of(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
    const auto refuse = [&](const std::string& why) {
      return std::unexpected("line " + std::to_string(number) + ": " + why);
    };
    if (line.error_text) return refuse(*line.error_text);
    if (line.numbers.empty()) continue;
    if (rows > 0 && line.numbers.size() != columns) {
      return refuse("expected " + std::to_string(columns) +
                    " values as in the previous lines, found " +
                    std::to_string(line.numbers.size()));
    }
    columns = line.numbers.size();
    ++rows;
    for (const double round_trip : line.numbers) {
      one_way_us.push_back(static_cast<std::uint32_t>(round_trip * 1000 / 2));
    }
    if (one_way_us.size() > measured_max) return refuse("more than 2048 sites");
  }
  if (rows == 0) return std::unexpected("no round-trip times found");
  if (columns > 1 && rows > 1 && rows != columns) {
    return std::unexpected("the table must be square, but has " + std::to_string(rows) +
                           " lines and " + std::to_string(columns) + " columns");
  }

  const auto [low, high] = std::ranges::minmax(one_way_us);
  const auto sum = std::accumulate(one_way_us.begin(), one_way_us.end(), 0ull);
  Latency latency;
  if (rows == columns) latency.sites_ = rows;
  latency.low_ = std::chrono::microseconds(low);
  latency.high_ = std::chrono::microseconds(high);
  latency.mean_ = std::chrono::microseconds(sum / one_way_us.size());
  latency.one_way_us_ = std::make_shared<const std::vector<std::uint32_t>>(std::move(one_way_us));
  return latency;
}

}  // namespace starling::sim::lab
