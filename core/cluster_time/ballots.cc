#include "core/cluster_time/ballots.h"

#include <algorithm>
#include <array>

namespace starling {

namespace {

using BallotLeads = std::array<TimeLead, time_voters_max + 1>;

// Both hosts reach the same result, although each sees an older uptime of the other.
bool prevails(const Ballot& one, const Ballot& other) {
  constexpr std::int64_t uptime_error_s = 2;
  if (one.has_peers != other.has_peers) return one.has_peers;
  const std::int64_t longer_s = std::int64_t{one.uptime_s} - other.uptime_s;
  return std::abs(longer_s) > uptime_error_s ? longer_s > 0 : one.cluster > other.cluster;
}

}  // namespace

std::optional<TimeLead> majority_of_clocks(const Electorate& electorate) {
  BallotLeads storage;
  std::size_t count = 0;
  for (const Ballot& ballot : electorate.ballots) {
    if (ballot.wall) storage[count++] = *ballot.wall;
  }
  const std::span<TimeLead> clocks = std::span(storage).first(count);
  std::ranges::sort(clocks);
  std::span<TimeLead> largest;
  for (auto first = clocks.begin(); first != clocks.end(); ++first) {
    const std::span group(first, std::ranges::upper_bound(clocks, *first + clock_tolerance));
    if (group.size() > largest.size()) largest = group;
  }
  const std::size_t hosts = count + electorate.silent;
  if (2 * largest.size() <= hosts || (electorate.sampled && 3 * largest.size() < 2 * hosts))
    return std::nullopt;
  return largest[largest.size() / 2];
}

std::optional<TimeLead> median_of_times(const Electorate& electorate) {
  const std::span<const Ballot> ballots = electorate.ballots;
  if (ballots.size() <= electorate.silent) return std::nullopt;
  if (ballots.size() == 2 && electorate.silent == 0 && !electorate.sampled)
    return ballots[prevails(ballots[1], ballots[0]) ? 1 : 0].cluster;
  BallotLeads storage;
  const std::span<TimeLead> times = std::span(storage).first(ballots.size());
  std::ranges::transform(ballots, times.begin(), &Ballot::cluster);
  std::ranges::sort(times);
  return std::clamp(ballots[0].cluster, times[(times.size() - 1) / 2], times[times.size() / 2]);
}

}  // namespace starling
