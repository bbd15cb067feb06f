#include "node/incidents/localize.h"

#include <algorithm>
#include <cmath>
#include <map>

namespace starling::incidents {
namespace {

// The assumed share of paths that are degraded without a common cause, and the highest share of a
// fault's paths that are reported.
constexpr double background_share = 0.005, reported_share_max = 0.95;
constexpr std::size_t degraded_paths_min = 3;
// A suspect must be e^6, or 400, times as likely as the best of equally many healthy ones.
constexpr double significance = 6;
// If two suspects have the same paths, the earlier one wins.
constexpr std::array suspect_kinds{Kind::host_lossy, Kind::link_lossy, Kind::rack_lossy,
                                   Kind::zone_lossy, Kind::network_lossy};

using Paths = std::vector<Finding::Path>;
// The index in suspect_kinds, and the subject.
using Suspect = std::tuple<std::size_t, std::uint32_t, std::uint32_t>;
using Suspects = std::map<Suspect, std::vector<std::size_t>>;  // with the indexes of their paths

void add_failures(const Evidence& evidence, std::vector<Finding>& findings) {
  std::vector<std::uint32_t> left;
  for (std::uint32_t index = 0; index < evidence.hosts.size(); ++index) {
    if (evidence.hosts[index].failed) left.push_back(index);
  }
  for (const auto& [kind, group_of] :
       {std::pair(Kind::zone_down, &Host::zone), std::pair(Kind::rack_down, &Host::rack)}) {
    std::map<std::uint32_t, Finding> groups;
    for (const std::uint32_t index : std::exchange(left, {}))
      groups[evidence.hosts[index].*group_of].failed.push_back(index);
    for (const Host& host : evidence.hosts) {
      if (const auto group = groups.find(host.*group_of); group != groups.end())
        ++group->second.total;
    }
    for (auto& [number, group] : groups) {
      if (number != 0 && evidence.is_down(group.failed.size(), group.total)) {
        findings.push_back({.kind = kind,
                            .subject = number,
                            .failed = std::move(group.failed),
                            .total = group.total});
      } else {
        left.insert(left.end(), group.failed.begin(), group.failed.end());
      }
    }
  }
  if (!left.empty()) findings.push_back({.kind = Kind::host_down, .failed = std::move(left)});
}

// Returns the degraded paths, followed by the others that the ring implies
// (core/detector/successors.h). Those that drop only large packets go to `narrow`.
Paths known_paths(const Evidence& evidence, Paths& narrow) {
  const auto id_of = [&](std::uint32_t index) { return evidence.hosts[index].id; };
  std::vector<std::uint32_t> ring, observers;
  for (std::uint32_t index = 0; index < evidence.hosts.size(); ++index) {
    if (!evidence.hosts[index].failed) ring.push_back(index);
  }
  std::ranges::sort(ring, {}, id_of);
  Paths paths;
  std::vector<std::uint64_t> degraded;
  for (const auto& [observer, target, state] : evidence.paths) {
    const auto from = std::ranges::equal_range(ring, observer, {}, id_of);
    const auto to = std::ranges::equal_range(ring, target, {}, id_of);
    if (from.size() != 1 || to.size() != 1 || observer == target) continue;
    (state == PathState::healthy ? narrow : paths).push_back({from[0], to[0], state});
    if (state != PathState::healthy) degraded.push_back(sample_key(observer, target));
  }
  std::ranges::sort(degraded);
  // The first lap finds the observers of the first hosts.
  for (std::size_t step = 0; step < 2 * ring.size(); ++step) {
    const std::uint32_t target = ring[step % ring.size()];
    std::erase(observers, target);
    for (const std::uint32_t observer : observers) {
      const std::uint64_t key = sample_key(id_of(observer), id_of(target));
      if (step >= ring.size() && evidence.hosts[target].observed && key <= evidence.key_max &&
          !std::ranges::binary_search(degraded, key))
        paths.push_back({observer, target, PathState::healthy});
    }
    if (evidence.hosts[target].observes) observers.push_back(target);
    if (observers.size() > observers_per_member) observers.erase(observers.begin());
  }
  return paths;
}

// Returns those with a degraded path.
Suspects suspects_of(std::span<const Host> hosts, const Paths& paths) {
  Suspects suspects;
  for (std::size_t index = 0; index < paths.size(); ++index) {
    const auto add = [&](Kind kind, std::uint32_t subject, std::uint32_t other = 0) {
      const Suspect suspect(std::ranges::find(suspect_kinds, kind) - suspect_kinds.begin(), subject,
                            other);
      if (paths[index].state != PathState::healthy || suspects.contains(suspect))
        suspects[suspect].push_back(index);
    };
    const Host &from = hosts[paths[index].observer], &to = hosts[paths[index].target];
    for (const std::uint32_t end : {paths[index].observer, paths[index].target}) {
      add(Kind::host_lossy, end);
      if (from.rack != to.rack && hosts[end].rack != 0) add(Kind::rack_lossy, hosts[end].rack);
      if (from.zone != to.zone && hosts[end].zone != 0) add(Kind::zone_lossy, hosts[end].zone);
    }
    if (const auto [low, high] = std::minmax(from.zone, to.zone); low != 0 && low != high)
      add(Kind::link_lossy, low, high);
    add(Kind::network_lossy, 0);
  }
  return suspects;
}

// Returns the log-likelihood ratio of a common cause.
double gain_of(const Finding& finding) {
  const auto bad = static_cast<double>(finding.degraded.size()),
             all = static_cast<double>(finding.total);
  if (finding.degraded.size() < degraded_paths_min || bad <= background_share * all) return 0;
  const double share = std::min(bad / all, reported_share_max);
  return bad * std::log(share / background_share) +
         (all - bad) * std::log((1 - share) / (1 - background_share));
}

struct Hypothesis {
  std::vector<Finding> findings;
  double score = 0;
};

// Uses only the first `kinds` of suspect_kinds. Each suspect must gain more than `cost`.
Hypothesis search(const Paths& paths, const Suspects& suspects, std::size_t kinds, double cost) {
  Hypothesis result;
  std::vector<bool> explained(paths.size());
  for (;;) {  // each round explains degraded_paths_min paths
    Finding best;
    std::span<const std::size_t> best_paths;
    for (const auto& [suspect, indexes] : suspects) {
      const auto [kind, subject, other] = suspect;
      if (kind >= kinds) break;
      Finding finding{suspect_kinds[kind], subject, other};
      for (const std::size_t index : indexes) {
        finding.total += !explained[index];
        if (!explained[index] && paths[index].state != PathState::healthy)
          finding.degraded.push_back(paths[index]);
      }
      if (gain_of(finding) <= gain_of(best)) continue;
      best = std::move(finding);
      best_paths = indexes;
    }
    if (gain_of(best) <= cost) break;
    result.score += gain_of(best) - cost;
    for (const std::size_t index : best_paths) explained[index] = true;
    const auto lossy = std::ranges::count(best.degraded, PathState::lossy, &Finding::Path::state);
    if (best.kind == Kind::link_lossy &&
        std::cmp_greater(2 * (std::ssize(best.degraded) - lossy), best.total))
      best.kind = Kind::link_down;
    result.findings.push_back(std::move(best));
  }
  Finding rest{Kind::paths};
  for (std::size_t index = 0; index < paths.size(); ++index) {
    if (!explained[index] && paths[index].state != PathState::healthy)
      rest.degraded.push_back(paths[index]);
  }
  if (!rest.degraded.empty()) result.findings.push_back(std::move(rest));
  return result;
}

}  // namespace

std::uint64_t sample_key(HostId observer, HostId target) {
  return (std::uint64_t{observer} << 32 | target) * 0x9e37'79b9'7f4a'7c15;  // Fibonacci hashing
}

std::vector<Finding> localize(const Evidence& evidence) {
  Hypothesis best{.findings = {}, .score = -1};
  if (!evidence.paths.empty()) {
    Finding narrow{Kind::large_packets};
    const Paths paths = known_paths(evidence, narrow.degraded);
    const Suspects suspects = suspects_of(evidence.hosts, paths);
    const double cost = std::log(static_cast<double>(evidence.hosts.size() + 1)) + significance;
    // A single greedy search would take two bad hosts for a mildly bad network.
    for (std::size_t kinds = 1; kinds <= suspect_kinds.size(); ++kinds) {
      Hypothesis next = search(paths, suspects, kinds, cost);
      if (next.score > best.score) best = std::move(next);
    }
    if (!narrow.degraded.empty()) best.findings.push_back(std::move(narrow));
  }
  add_failures(evidence, best.findings);
  return std::move(best.findings);
}

}  // namespace starling::incidents
