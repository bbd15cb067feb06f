// One-way latency between members, from a range or from measurements.
//
// A small value type whose copies share the measured table. Any thread may sample it with its own
// Random.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/api/options.h"
#include "sim/world/random.h"

namespace starling::sim::lab {

class Latency {
 public:
  // Uniformly distributed between `low` and `high`, sampled per message.
  static Latency between(Duration low, Duration high);
  // lan: 0.1 to 0.5 ms, as in a data center. wan: 20 to 120 ms, as between continents.
  static Latency of(Profile profile);
  // Parses measured round-trip times in milliseconds; a message takes half of one. The text is
  // either a square table with one line per site, to which members are assigned round-robin, or a
  // list that is sampled per message. Spaces, commas or semicolons separate the numbers. Words,
  // such as site names, and text after a # are ignored. Errors name the line where there is one.
  static std::expected<Latency, std::string> measured(std::string_view text);

  static constexpr std::size_t measured_max = 4u << 20;  // values: a table of 2048 sites

  Duration low() const { return low_; }
  Duration high() const { return high_; }
  Duration mean() const { return mean_; }
  std::size_t sites() const { return sites_; }  // number of sites; 0: no table

  Duration sample(std::uint32_t from, std::uint32_t to, Random& random) const {
    if (one_way_us_ == nullptr) return random.between(low_, high_);
    const std::size_t at = sites_ > 0 ? from % sites_ * sites_ + to % sites_
                                      : static_cast<std::size_t>(random.below(one_way_us_->size()));
    return std::chrono::microseconds((*one_way_us_)[at]);
  }

 private:
  Duration low_{}, high_{}, mean_{};
  std::size_t sites_ = 0;
  std::shared_ptr<const std::vector<std::uint32_t>> one_way_us_;  // null without measurements
};

}  // namespace starling::sim::lab
