#include "tools/swarm/scenario_step.h"

#include <algorithm>
#include <deque>

#include <fmt/format.h>

#include "core/serf/tags.h"
#include "io/clock.h"
#include "member/base/durations.h"

namespace starling::agent::swarm {
namespace {

using WaitResult = SwarmController::WaitResult;

// Encodes metadata with the single tag "generation".
std::string meta_of_generation(std::uint64_t generation) {
  const std::string value = std::to_string(generation);
  std::array<Tag, 1> tags{Tag{.key = "generation", .value = value}};
  std::array<std::byte, meta_bytes_max> buffer;
  const auto meta = write_tags(tags, 5, buffer);
  CHECK(meta);
  return std::string(as_text(*meta));
}

void await_reports(SwarmController& controller, StepResult& result, const StepTracker& tracker) {
  const auto count = static_cast<std::uint32_t>(tracker.subjects().size());
  const Instant began = io::MonotonicClock::now();
  const std::vector<bool>& required = controller.running();
  const auto min_reported = [&] {
    std::uint32_t fewest = tracker.applied_count();
    for (std::uint32_t engine = 0; engine < required.size(); ++engine) {
      if (required[engine]) fewest = std::min(fewest, tracker.reported_count(engine));
    }
    return fewest;
  };
  const auto all = [&] {
    result.views_max = std::max(result.views_max, controller.agreement().views);
    return tracker.applied_count() == count && min_reported() == count &&
           controller.agreed_since(began);
  };
  const WaitResult waited = controller.wait(
      {result.step.text, result.bound, [&] { return static_cast<double>(min_reported()) / count; }},
      all);
  result.times = tracker.result(required);
  const auto engines = std::ranges::count(required, true);
  result.passed = waited == WaitResult::done;
  result.verdict =
      result.passed
          ? fmt::format("all {} reported by all {} engines after {:.2f} s", count, engines,
                        in_seconds(result.times.last.max()))
          : fmt::format("{} of {} reported by all {} engines, {} by none; {} distinct views",
                        result.times.reported_by_all, count, engines, result.times.reported_by_none,
                        controller.agreement().views);
}

// Sets the `detect` tag on members that are about to be killed, and waits until their observers
// have started heartbeats.
void announce_detection(SwarmController& controller, const std::vector<std::uint32_t>& members) {
  const auto tracker = controller.track(MemberEventKind::update, members);
  const std::string value = detect_tag_value(controller.plan().options.detect);
  std::array<Tag, 1> tags{Tag{.key = detect_tag, .value = value}};
  std::array<std::byte, meta_bytes_max> buffer;
  const auto meta = write_tags(tags, 5, buffer);
  CHECK(meta);
  for (const std::uint32_t member : members) {
    controller.submit(controller.population().engine_of(member),
                      {.kind = SwarmCommand::Kind::set_meta,
                       .member = member,
                       .meta = std::string(as_text(*meta))});
  }
  const auto count = static_cast<std::uint32_t>(members.size());
  const auto all_reported = [&] {
    for (std::uint32_t engine = 0; engine < controller.running().size(); ++engine) {
      if (controller.running()[engine] && tracker->reported_count(engine) < count) return false;
    }
    return true;
  };
  controller.wait({"announcing detection times", controller.plan().bounds.spread(count)},
                  all_reported);
  // Observers refresh their ring successors every second, or less often in large clusters.
  const Duration refresh_time =
      std::chrono::seconds(3) + std::chrono::microseconds(20) * controller.plan().options.members;
  controller.wait({"waiting for heartbeats to start", refresh_time}, [] { return false; });
}

void end_members(SwarmController& controller, StepResult& result) {
  const bool leaves = result.step.kind == StepKind::leave;
  std::vector<std::uint32_t> subjects = controller.choose_living(result.step.count);
  result.subjects = static_cast<std::uint32_t>(subjects.size());
  const SerfOptions& serf = controller.plan().serf;
  const Bounds& bounds = controller.plan().bounds;
  if (leaves) {
    // An engine processes 32 leaves at a time. Each takes two broadcasts and the propagate delay.
    const std::int64_t waves = result.subjects / (32 * controller.population().engines()) + 1;
    const Duration wave = 2 * serf.broadcast_timeout + serf.leave_propagate_delay;
    result.bound = bounds.spread(result.subjects) + (waves + 1) * wave;
    result.expected =
        "every engine reports every leave, within the gossip time plus the leave broadcasts";
  } else {
    result.bound = bounds.detection(result.subjects);
    result.expected =
        "every engine reports every killed member as failed, within probe sweep + longest "
        "suspicion + gossip";
  }
  if (!leaves && controller.plan().options.detect) announce_detection(controller, subjects);
  for (const std::uint32_t member : subjects) {
    controller.population().excuse(member, true);
    controller.remove_living(member);
  }
  const auto tracker = controller.track(leaves ? MemberEventKind::leave : MemberEventKind::failed,
                                        std::move(subjects));
  for (const std::uint32_t member : tracker->subjects()) {
    controller.submit(controller.population().engine_of(member),
                      {.kind = leaves ? SwarmCommand::Kind::leave : SwarmCommand::Kind::abandon,
                       .member = member});
  }
  await_reports(controller, result, *tracker);
}

void end_engine(SwarmController& controller, StepResult& result) {
  std::vector<std::uint32_t> running;
  for (std::uint32_t engine = 0; engine < controller.running().size(); ++engine) {
    if (controller.running()[engine]) running.push_back(engine);
  }
  result.engine = running[controller.rng().below(running.size())];
  Population& population = controller.population();
  std::vector<std::uint32_t> subjects;
  for (std::uint32_t member = population.first_of(result.engine);
       member < population.first_of(result.engine + 1); ++member) {
    population.excuse(member, true);
    if (controller.living(member)) subjects.push_back(member);
  }
  result.subjects = static_cast<std::uint32_t>(subjects.size());
  result.bound = controller.plan().bounds.detection(result.subjects);
  result.expected =
      "every other engine reports the killed engine's members as failed, within probe sweep + "
      "longest suspicion + gossip";
  const auto tracker = controller.track(MemberEventKind::failed, std::move(subjects));
  controller.end_engine(result.engine);
  await_reports(controller, result, *tracker);
}

void change_members(SwarmController& controller, StepResult& result) {
  std::vector<std::uint32_t> subjects = controller.choose_living(result.step.count);
  result.subjects = static_cast<std::uint32_t>(subjects.size());
  const std::int64_t waves = result.subjects / (32 * controller.population().engines()) + 1;
  result.bound = controller.plan().bounds.spread(result.subjects) +
                 (waves + 1) * controller.plan().serf.broadcast_timeout;
  result.expected = "every engine reports every update, within the gossip time plus the broadcasts";
  const auto tracker = controller.track(MemberEventKind::update, std::move(subjects));
  const std::string meta = meta_of_generation(static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(controller.elapsed()).count()));
  for (const std::uint32_t member : tracker->subjects()) {
    controller.submit(controller.population().engine_of(member),
                      {.kind = SwarmCommand::Kind::set_meta, .member = member, .meta = meta});
  }
  await_reports(controller, result, *tracker);
}

void wait_and_count_views(SwarmController& controller, StepResult& result,
                          const std::string& activity, Duration length) {
  controller.wait({activity, length}, [&] {
    result.views_max = std::max(result.views_max, controller.agreement().views);
    return false;
  });
}

struct EventCost {
  std::uint64_t copies = 0, ids = 0;
};
EventCost event_cost(SwarmController& controller) {
  EventCost sum;
  for (const Snapshot& engine : controller.engines()) {
    const Counters& counters = engine.stats.counters;
    // A log packet counts as one copy, although it can hold several events.
    sum.copies += counters.user_events_out + counters.log_packets_out + counters.log_packets_served;
    sum.ids += counters.event_ids_out;
  }
  return sum;
}

void send_events(SwarmController& controller, StepResult& result) {
  std::vector<std::uint32_t> senders = controller.choose_living(result.step.count);
  result.subjects = static_cast<std::uint32_t>(senders.size());
  result.bound = controller.plan().bounds.spread(result.subjects);
  result.expected = "every engine reports every event, within the gossip time";
  const auto tracker = controller.track(MemberEventKind::update, std::move(senders));
  const EventCost before = event_cost(controller);
  for (const std::uint32_t member : tracker->subjects()) {
    controller.submit(
        controller.population().engine_of(member),
        {.kind = SwarmCommand::Kind::event, .member = member, .gossip = result.step.gossip});
  }
  await_reports(controller, result, *tracker);
  // Some stop rules keep sending after every engine has the event.
  wait_and_count_views(controller, result, "waiting for event gossip to stop",
                       controller.plan().bounds.gossip);
  const EventCost after = event_cost(controller);
  const double each = static_cast<double>(result.subjects) * controller.agreement().engines;
  result.copies = static_cast<double>(after.copies - before.copies) / each;
  result.ids = static_cast<double>(after.ids - before.ids) / each;
  result.verdict +=
      fmt::format("; {:.2f} copies and {:.1f} ids per engine", result.copies, result.ids);
}

// Waits for agreement after a fault that can affect any member, and records the verdict.
void await_repair(SwarmController& controller, StepResult& result) {
  const Instant began = io::MonotonicClock::now();
  const WaitResult waited =
      controller.await_agreement(result.step.text + ": waiting for agreement", result.bound);
  const Agreement now = controller.agreement();
  result.passed = waited == WaitResult::done;
  result.verdict =
      result.passed
          ? fmt::format("all {} engines agree on {} live members {:.2f} s after the end",
                        now.engines, now.alive, in_seconds(io::MonotonicClock::now() - began))
          : fmt::format("{} distinct views; {} of {} engines have {} live members, expected {}",
                        now.views, now.holders, now.engines, now.alive, controller.living_count());
}

void partition(SwarmController& controller, StepResult& result) {
  result.subjects = controller.living_count();
  result.bound = controller.plan().bounds.repair(controller.living_count());
  result.expected =
      "all views are equal and complete, within 14 reconnect intervals + 2 exchanges + probe sweep "
      "+ longest suspicion + gossip";
  controller.population().excuse_all(true);
  controller.faults().split(controller.population().engines() / 2);
  wait_and_count_views(controller, result, result.step.text, result.step.length);
  controller.faults().split(0);
  await_repair(controller, result);
  controller.population().excuse_all(false);
}

void loss(SwarmController& controller, StepResult& result) {
  const Duration length =
      result.step.length > Duration::zero() ? result.step.length : controller.plan().loss_length;
  result.subjects = controller.living_count();
  result.bound = controller.plan().bounds.detection(0);
  result.expected = "no member is reported as failed, and all views converge";
  controller.faults().lose(result.step.probability);
  wait_and_count_views(controller, result, result.step.text, length);
  controller.faults().lose(0);
  await_repair(controller, result);
}

// Overloaded engines must not declare each other's members dead.
void starve(SwarmController& controller, StepResult& result) {
  result.subjects = controller.living_count();
  result.bound = controller.plan().bounds.detection(0);
  result.expected = "no member is reported as failed, and all views converge";
  const Duration before = controller.pool().starved();
  controller.pool().starve(result.step.probability);
  wait_and_count_views(controller, result, result.step.text, result.step.length);
  controller.pool().starve(0);
  result.starved = controller.pool().starved() - before;
  await_repair(controller, result);
}

// Each chosen member crashes and restarts one probe interval later with new metadata.
void churn(SwarmController& controller, StepResult& result) {
  struct Return {
    Instant due;
    std::uint32_t member;
  };
  std::deque<Return> away;
  const Duration absence = controller.plan().swim.probe_interval;
  const Instant began = io::MonotonicClock::now();
  Population& population = controller.population();
  const std::vector<std::uint32_t> candidates = controller.choose_living(controller.living_count());
  std::size_t next = 0;
  const auto bring_back = [&](Instant now, bool all) {
    for (; !away.empty() && (all || away.front().due <= now); away.pop_front()) {
      const std::uint32_t member = away.front().member;
      controller.submit(population.engine_of(member),
                        {.kind = SwarmCommand::Kind::host,
                         .member = member,
                         .meta = meta_of_generation(result.subjects)});
    }
  };
  controller.wait({result.step.text, result.step.length}, [&] {
    const Instant now = io::MonotonicClock::now();
    const double target_count = result.step.rate * in_seconds(now - began);
    // Choose round-robin, so that no member crashes twice in quick succession.
    while (result.subjects < target_count && away.size() < candidates.size() / 2) {
      const std::uint32_t member = candidates[next++ % candidates.size()];
      population.excuse(member, true);
      controller.submit(population.engine_of(member),
                        {.kind = SwarmCommand::Kind::abandon, .member = member});
      away.push_back({now + absence, member});
      ++result.subjects;
    }
    bring_back(now, false);
    return false;
  });
  bring_back({}, true);
  // Each restart causes two updates, and a suspicion that has started must end.
  result.bound = controller.plan().bounds.detection(2 * result.subjects);
  result.expected =
      "every restarted member is alive in every view, within probe sweep + longest suspicion + "
      "gossip";
  await_repair(controller, result);
  for (std::size_t i = 0; i < std::min(next, candidates.size()); ++i) {
    population.excuse(candidates[i], false);
  }
}

void wait_step(SwarmController& controller, StepResult& result) {
  result.expected = "no member is reported as failed";
  wait_and_count_views(controller, result, result.step.text, result.step.length);
  result.bound = controller.plan().bounds.gossip;
  await_repair(controller, result);
}

void dispatch_step(SwarmController& controller, StepResult& result) {
  switch (result.step.kind) {
    case StepKind::kill:
    case StepKind::leave:
      return end_members(controller, result);
    case StepKind::event:
      return send_events(controller, result);
    case StepKind::kill_engine:
      return end_engine(controller, result);
    case StepKind::partition:
      return partition(controller, result);
    case StepKind::starve:
      return starve(controller, result);
    case StepKind::churn:
      return churn(controller, result);
    case StepKind::loss:
      return loss(controller, result);
    case StepKind::update:
      return change_members(controller, result);
    case StepKind::wait:
      return wait_step(controller, result);
  }
}

}  // namespace

std::string detect_tag_value(const DetectTime& time) {
  return format_duration(time.within) + (time.dry_run ? ",dry-run" : "");
}

StepResult run_step(SwarmController& controller, const ScenarioStep& step) {
  StepResult result{.step = step};
  const Sample before = controller.result().timeline.newest();
  const auto suspicions = [&] {
    std::uint64_t sum = 0;
    for (const Snapshot& engine : controller.engines()) sum += engine.event_counts.suspected;
    return sum;
  };
  const std::uint64_t suspected = suspicions();
  result.began = controller.elapsed();
  dispatch_step(controller, result);
  controller.untrack();
  result.took = controller.elapsed() - result.began;
  const Sample& after = controller.result().timeline.newest();
  result.failures = after.failures - before.failures;
  result.false_failures = after.false_failures - before.false_failures;
  result.refutations = after.refutations - before.refutations;
  result.suspicions = suspicions() - suspected;
  if (controller.interrupted()) {
    result.passed = false;
    result.verdict = "interrupted";
  } else if (result.false_failures > 0) {
    result.passed = false;
    result.verdict += fmt::format("; {} false positives", result.false_failures);
  }
  return result;
}

}  // namespace starling::agent::swarm
