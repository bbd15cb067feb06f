#include "tools/swarm/scenario.h"

#include <optional>

#include "agent/base/member_names.h"
#include "agent/config/event_rules.h"
#include "member/base/durations.h"
#include "wire/base/number.h"

namespace starling::agent::swarm {
namespace {

struct Word {
  std::string_view word;
  StepKind kind;
};
constexpr Word words[] = {
    {"kill", StepKind::kill},     {"kill-engine", StepKind::kill_engine},
    {"churn", StepKind::churn},   {"partition", StepKind::partition},
    {"loss", StepKind::loss},     {"update", StepKind::update},
    {"leave", StepKind::leave},   {"wait", StepKind::wait},
    {"starve", StepKind::starve}, {"event", StepKind::event},
};

std::string_view trimmed(std::string_view text) {
  const std::size_t first = text.find_first_not_of(" \t\n");
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(" \t\n") - first + 1);
}

std::optional<std::string> read_length(std::string_view text, ScenarioStep& step) {
  const auto length = parse_duration(text);
  if (!length) return length.error();
  // 24 hours is enough for any run, and far from overflowing the clock.
  if (*length <= Duration::zero() || *length > std::chrono::hours(24)) {
    return "duration must be greater than 0 and at most 24h";
  }
  step.length = *length;
  return std::nullopt;
}

std::optional<std::string> read_count(std::string_view text, ScenarioStep& step) {
  const auto count = number_from<std::uint32_t>(text);
  if (!count || *count == 0) return "expected a member count greater than 0";
  step.count = *count;
  return std::nullopt;
}

// COUNT [RULE]
std::optional<std::string> read_event(std::string_view text, ScenarioStep& step) {
  const std::size_t space = std::min(text.find(' '), text.size());
  if (auto error = read_count(text.substr(0, space), step)) return error;
  const std::string_view rule = trimmed(text.substr(space));
  if (rule.empty()) return std::nullopt;
  const auto parsed = parse_gossip(rule);
  if (!parsed) return parsed.error();
  step.gossip = *parsed;
  return std::nullopt;
}

// RATE/s:LENGTH
std::optional<std::string> read_churn(std::string_view text, ScenarioStep& step) {
  const std::size_t colon = text.find(':');
  std::string_view rate = text.substr(0, colon);
  if (colon == std::string_view::npos || !rate.ends_with("/s")) return "expected RATE/s:TIME";
  rate.remove_suffix(2);
  const auto value = number_from<double>(rate);
  if (!value || !(*value > 0) || *value > 1e6)
    return "rate must be greater than 0 and at most 1e6/s";
  step.rate = *value;
  return read_length(text.substr(colon + 1), step);
}

// PROBABILITY or PERCENT%, then :LENGTH, which is optional for `loss`
std::optional<std::string> read_share(std::string_view text, ScenarioStep& step) {
  const std::size_t colon = text.find(':');
  if (step.kind == StepKind::starve && colon == std::string_view::npos)
    return "expected SHARE%:TIME";
  std::string_view share = text.substr(0, colon);
  const bool percent = share.ends_with('%');
  if (percent) share.remove_suffix(1);
  const auto value = number_from<double>(share);
  const double probability = value.value_or(-1) / (percent ? 100 : 1);
  if (!(probability > 0) || !(probability < 1)) {
    return step.kind == StepKind::starve ? "expected a share between 0 and 100%"
                                         : "expected a probability between 0 and 1";
  }
  step.probability = probability;
  if (colon == std::string_view::npos) return std::nullopt;
  return read_length(text.substr(colon + 1), step);
}

std::optional<std::string> read_arguments(std::string_view rest, ScenarioStep& step) {
  switch (step.kind) {
    case StepKind::kill:
    case StepKind::update:
    case StepKind::leave:
      return read_count(rest, step);
    case StepKind::event:
      return read_event(rest, step);
    case StepKind::kill_engine:
      if (!rest.empty()) return "takes no argument";
      return std::nullopt;
    case StepKind::churn:
      return read_churn(rest, step);
    case StepKind::loss:
    case StepKind::starve:
      return read_share(rest, step);
    case StepKind::partition:
    case StepKind::wait:
      return read_length(rest, step);
  }
  return std::nullopt;
}

}  // namespace

std::string_view to_text(StepKind kind) {
  for (const Word& word : words) {
    if (word.kind == kind) return word.word;
  }
  return "?";
}

std::expected<std::vector<ScenarioStep>, std::string> parse_scenario(std::string_view script) {
  std::vector<ScenarioStep> steps;
  while (!script.empty()) {
    const std::size_t end = std::min(script.find(';'), script.size());
    const std::string_view text = trimmed(script.substr(0, end));
    script.remove_prefix(std::min(end + 1, script.size()));
    if (text.empty()) continue;
    if (steps.size() == steps_max) {
      return std::unexpected("scenario has more than " + std::to_string(steps_max) + " steps");
    }
    const std::size_t space = std::min(text.find(' '), text.size());
    ScenarioStep step{.text = std::string(text)};
    bool known = false;
    for (const Word& word : words) {
      if (text.substr(0, space) != word.word) continue;
      step.kind = word.kind;
      known = true;
    }
    if (!known) return std::unexpected("step \"" + step.text + "\": unknown step");
    if (const auto error = read_arguments(trimmed(text.substr(space)), step)) {
      return std::unexpected("step \"" + step.text + "\": " + *error);
    }
    steps.push_back(std::move(step));
  }
  return steps;
}

}  // namespace starling::agent::swarm
