#include "tools/swarm/step_tracker.h"

#include <algorithm>

#include "wire/base/check.h"

namespace starling::agent::swarm {

StepTracker::StepTracker(const Setting& setting, std::vector<std::uint32_t> subjects)
    : setting_(setting),
      subjects_(std::move(subjects)),
      ordinals_(setting.members, no_ordinal),
      applied_(subjects_.size()),
      suspected_(subjects_.size()),
      reported_(subjects_.size() * setting.engines),
      reported_count_(setting.engines) {
  for (std::uint32_t i = 0; i < subjects_.size(); ++i) {
    CHECK(subjects_[i] < setting.members);
    ordinals_[subjects_[i]] = i;
  }
}

std::uint32_t StepTracker::since_start(Instant now) const {
  const auto us = std::chrono::duration_cast<std::chrono::microseconds>(now - setting_.start);
  return static_cast<std::uint32_t>(
      std::clamp<std::int64_t>(us.count() + 1, 1, std::int64_t{0xffff'ffff}));
}

void StepTracker::applied(std::uint32_t member, Instant now) {
  const std::uint32_t at = ordinal(member);
  if (at == no_ordinal || applied_[at].load(std::memory_order_relaxed) != 0) return;
  applied_[at].store(since_start(now), std::memory_order_relaxed);
  applied_count_.fetch_add(1, std::memory_order_relaxed);
}

void StepTracker::suspected(std::uint32_t member, Instant now) {
  const std::uint32_t at = ordinal(member);
  if (at == no_ordinal) return;
  const std::uint32_t value = since_start(now);
  std::uint32_t seen = suspected_[at].load(std::memory_order_relaxed);
  while ((seen == 0 || value < seen) &&
         !suspected_[at].compare_exchange_weak(seen, value, std::memory_order_relaxed)) {
  }
}

void StepTracker::reported(std::uint32_t engine, std::uint32_t member, MemberEventKind kind,
                           Instant now) {
  if (kind != setting_.expected) return;
  const std::uint32_t at = ordinal(member);
  if (at == no_ordinal) return;
  // A report that precedes the change has a different cause.
  if (applied_[at].load(std::memory_order_relaxed) == 0) return;
  Slot& slot = reported_[std::size_t{engine} * subjects_.size() + at];
  if (slot.load(std::memory_order_relaxed) != 0) return;
  slot.store(since_start(now), std::memory_order_relaxed);
  reported_count_[engine].fetch_add(1, std::memory_order_relaxed);
}

StepTracker::Result StepTracker::result(const std::vector<bool>& required) const {
  Result result;
  const auto us = [](std::uint32_t from, std::uint32_t to) {
    return std::chrono::microseconds(to > from ? to - from : 0);
  };
  std::vector<std::uint32_t> times;
  for (std::size_t at = 0; at < subjects_.size(); ++at) {
    const std::uint32_t began = applied_[at].load(std::memory_order_relaxed);
    if (began == 0) continue;
    ++result.applied;
    const std::uint32_t suspected = suspected_[at].load(std::memory_order_relaxed);
    if (suspected != 0) result.suspicion.record(us(began, suspected));
    times.clear();
    bool all = true;
    for (std::uint32_t engine = 0; engine < setting_.engines; ++engine) {
      const std::uint32_t time =
          reported_[engine * subjects_.size() + at].load(std::memory_order_relaxed);
      if (time != 0) times.push_back(time);
      all = all && (time != 0 || !required[engine]);
    }
    if (times.empty()) {
      ++result.reported_by_none;
      continue;
    }
    std::ranges::sort(times);
    result.detection.record(us(began, times.front()));
    for (std::size_t i = 1; i < times.size(); ++i) {
      result.spread.record(us(times.front(), times[i]));
    }
    if (!all) continue;
    ++result.reported_by_all;
    result.last.record(us(began, times.back()));
  }
  return result;
}

}  // namespace starling::agent::swarm
