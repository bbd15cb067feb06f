#include "node/member/join/auto_rejoin.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "core/base/backoff.h"
#include "core/base/endpoint.h"
#include "node/member/base/address_text.h"

namespace starling::member {
namespace {

// In one attempt, an isolated member tries up to this many configured targets, this many former
// members, and this many addresses per resolved name. That is enough for members that start
// simultaneously to form one cluster in their first attempt.
constexpr std::size_t tries_alone = 3;
constexpr Duration partition_check_interval_max = std::chrono::minutes(5);
constexpr Duration pause_per_member = std::chrono::seconds(1);

template <class T>
void shuffle_targets(std::vector<T>& list, Rng& rng) {
  for (std::size_t left = list.size(); left > 1; --left) {
    std::swap(list[left - 1], list[rng.below(left)]);
  }
}

Endpoint unmapped_endpoint(const Endpoint& endpoint) {
  return {unmapped(endpoint.address), endpoint.port};
}

}  // namespace

AutoRejoin::AutoRejoin(Context& context, const MembersMirror& members, Options options,
                       std::function<void()> found)
    : context_(context),
      members_(members),
      options_(std::move(options)),
      found_(std::move(found)),
      rng_(options_.seed),
      configured_(options_.configured),
      had_peers_(!options_.earlier.empty()) {
  std::ranges::sort(configured_);
  const auto repeats = std::ranges::unique(configured_);
  configured_.erase(repeats.begin(), repeats.end());
  shuffle_targets(configured_, rng_);
}

Duration AutoRejoin::pause_max(std::size_t others, std::size_t missing) const {
  if (others == 0) return options_.pause_alone_max;
  const Duration usual = missing > others ? options_.pause_alone_max : partition_check_interval_max;
  return std::max(usual, pause_per_member * static_cast<std::int64_t>(others));
}

void AutoRejoin::tick(Instant now, std::size_t others) {
  if (stopped_) return;
  if (!std::exchange(began_, true)) {
    load_snapshot_members(now);
    set_pause(now, options_.pause_min);
  }
  const bool alone = others == 0;
  if (alone != std::exchange(alone_, alone)) set_pause(now, options_.pause_min);
  if (!alone && std::exchange(tried_alone_, false)) {
    context_.log.routine("auto-rejoin").info("agent: No longer isolated: {} live peers", others);
    if (found_) found_();
  }
  had_peers_ = had_peers_ || !alone;
  if (now < next_ || dials_ > 0) return;
  forget_found(now);
  begin(others);
  set_pause(now, Backoff{.max = pause_max(others, remembered_.size())}.after(pause_));
}

void AutoRejoin::load_snapshot_members(Instant now) {
  for (const Endpoint& endpoint : options_.earlier) {
    if (remembered_.size() == remembered_max) break;
    remembered_.push_back({endpoint, now + options_.remembered_for});
  }
  shuffle_targets(remembered_, rng_);
}

// Waits between 50% and 100% of `pause`, so that members isolated together do not retry together.
void AutoRejoin::set_pause(Instant now, Duration pause) {
  pause_ = pause;
  next_ = now + pause / 2 + Duration(rng_.below(pause.count() / 2 + 1));
}

// Removes former members that are alive again and, unless the member is isolated, those that have
// expired. If a removed member later fails and is reaped, remember() adds it again.
void AutoRejoin::forget_found(Instant now) {
  std::vector<Endpoint> targets;
  for (const Remembered& each : remembered_) targets.push_back(each.target);
  const std::vector<Endpoint> missing = without_live_members(std::move(targets));
  std::erase_if(remembered_, [&](const Remembered& each) {
    const bool outdated = !alone_ && each.until < now;
    return outdated || !std::ranges::binary_search(missing, unmapped_endpoint(each.target));
  });
}

void AutoRejoin::begin(std::size_t others) {
  std::size_t configured = std::min(tries_alone, configured_.size());
  std::size_t remembered = std::min(tries_alone, remembered_.size());
  if (configured + remembered == 0) return;
  if (others == 0) {
    if (!std::exchange(tried_alone_, true)) {
      context_.log.routine("auto-rejoin")
          .info("agent: No live peers, trying to rejoin: addresses={}",
                configured_.size() + remembered_.size());
    }
  } else {
    try_remembered_ = !try_remembered_;
    const bool use_remembered = remembered > 0 && (try_remembered_ || configured == 0);
    configured = use_remembered ? 0 : 1;
    remembered = use_remembered ? 1 : 0;
  }
  for (; configured > 0; --configured) {
    resolve_and_dial(configured_[next_configured_++ % configured_.size()],
                     others == 0 ? tries_alone : 1);
  }
  for (; remembered > 0; --remembered) {
    dial(remembered_[next_remembered_++ % remembered_.size()].target);
  }
}

void AutoRejoin::resolve_and_dial(const std::string& target, std::size_t dials_max) {
  if (!lookups_.insert(target).second) return;
  const auto resolved = [this, target, dials_max](const Lookup::Answer& answer) {
    lookups_.erase(target);
    if (stopped_) return;
    if (!answer) {
      return context_.log.routine("auto-rejoin")
          .debug("agent: Failed to rejoin through {}: {}", target, answer.error());
    }
    std::vector<Endpoint> endpoints = without_live_members(answer->endpoints);
    shuffle_targets(endpoints, rng_);
    if (endpoints.size() > dials_max) endpoints.resize(dials_max);
    for (const Endpoint& endpoint : endpoints) dial(endpoint);
  };
  context_.host.resolve({.target = target,
                         .default_port = options_.default_port,
                         .background = true,
                         .done = resolved});
}

void AutoRejoin::dial(const Endpoint& endpoint) {
  if (options_.is_own(endpoint)) return;
  ++dials_;
  // As in a first join, a member that was never in the cluster ignores older events.
  const commands::Join join{.at = endpoint, .ignore_old = !had_peers_ && !options_.replay};
  context_.commands.send(join, [this, endpoint](const events::Done& answer) {
    --dials_;
    context_.log.routine("auto-rejoin")
        .debug("agent: Partition check of {}: {}", format_endpoint(endpoint),
               to_text(answer.result));
  });
}

// Returns the endpoints at which no live member is known, sorted, with IPv4-mapped addresses
// converted to IPv4. This scans all members, which takes a few milliseconds for a million; in a
// cluster of that size it is rarely called.
std::vector<Endpoint> AutoRejoin::without_live_members(std::vector<Endpoint> endpoints) const {
  for (Endpoint& endpoint : endpoints) endpoint = unmapped_endpoint(endpoint);
  std::ranges::sort(endpoints);
  endpoints.erase(std::ranges::unique(endpoints).begin(), endpoints.end());
  std::vector<bool> living(endpoints.size());
  MembersMirror::Walk walk;
  static_cast<void>(
      members_.visit_more(walk, std::numeric_limits<std::size_t>::max(), [&](const MemberView& m) {
        if (m.status != MemberStatus::alive && m.status != MemberStatus::leaving) return;
        const Endpoint target = unmapped_endpoint(m.endpoint);
        const auto at = std::ranges::lower_bound(endpoints, target);
        if (at == endpoints.end() || *at != target) return;
        living[static_cast<std::size_t>(at - endpoints.begin())] = true;
      }));
  std::vector<Endpoint> others;
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    if (!living[i]) others.push_back(endpoints[i]);
  }
  return others;
}

void AutoRejoin::remember(Instant now, const Endpoint& endpoint) {
  const Remembered fresh{endpoint, now + options_.remembered_for};
  if (remembered_.size() < remembered_max) {
    remembered_.push_back(fresh);
  } else {
    remembered_[rng_.below(remembered_.size())] = fresh;
  }
}

}  // namespace starling::member
