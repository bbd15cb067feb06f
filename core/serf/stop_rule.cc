#include "core/serf/stop_rule.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

#include "core/swim/scaling.h"

namespace starling {

namespace {

constexpr std::uint32_t default_stop_fanout = 3;
constexpr std::uint32_t default_stop_limit = 3;
constexpr std::uint32_t default_decay_percent = 90;
// percent; above it, `decay` would outlast stop_rounds_max
constexpr std::uint32_t chance_max = 93;
constexpr double decay_cutoff = 0.01;        // `decay` ends below this probability
constexpr std::uint32_t count_multiple = 4;  // memberlist's RetransmitMult

struct Form {
  std::string_view name;
  StopKind kind;
};
constexpr std::array<Form, stop_kinds> forms{{{"auto", StopKind::automatic},
                                              {"count", StopKind::count},
                                              {"saturate", StopKind::saturate},
                                              {"hops", StopKind::hops},
                                              {"decay", StopKind::decay},
                                              {"compare", StopKind::compare},
                                              {"digest", StopKind::digest}}};

double natural_log(std::uint32_t members) {
  return std::log(static_cast<double>(std::max(members, 1u)));
}

std::uint32_t rounded_up(double number) {
  // A logarithm that should be an integer can come out slightly above it.
  return static_cast<std::uint32_t>(std::ceil(number - 1e-9));
}

std::uint8_t small(std::uint32_t number) {
  return static_cast<std::uint8_t>(std::min(number, 255u));
}

double chance_after(std::uint32_t hundredths, std::uint32_t rounds) {
  double chance = 1;
  for (std::uint32_t i = 0; i < rounds; ++i) chance *= hundredths / 100.0;
  return chance;
}

// Returns the most messages that a member sends about one event, whatever rule an untrusted sender
// selects: four times memberlist's retransmit limit, clamped to 64 .. 255.
std::uint32_t messages_max(std::uint32_t members) {
  return std::clamp(4 * retransmit_limit(count_multiple, members), 64u, stop_messages_max);
}

bool takes_numbers(StopKind kind) {
  return kind != StopKind::automatic && kind != StopKind::count;
}

std::optional<std::uint8_t> read_number(std::string_view text, std::uint32_t max) {
  std::uint32_t number = 0;
  const auto [end, fault] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (fault != std::errc() || end != text.data() + text.size()) return std::nullopt;
  if (number == 0 || number > max) return std::nullopt;
  return static_cast<std::uint8_t>(number);
}

// Parses a probability into percent: "0.9" gives 90.
std::optional<std::uint8_t> read_chance(std::string_view text) {
  if (text.starts_with("0."))
    text.remove_prefix(2);
  else if (text.starts_with("."))
    text.remove_prefix(1);
  else
    return std::nullopt;
  if (text.empty() || text.size() > 2) return std::nullopt;
  std::optional<std::uint8_t> digits = read_number(text, 99);
  if (digits && text.size() == 1) *digits = static_cast<std::uint8_t>(*digits * 10);
  if (!digits || *digits > chance_max) return std::nullopt;
  return digits;
}

}  // namespace

StopRule clamped(StopRule rule) {
  if (static_cast<std::uint8_t>(rule.kind) >= stop_kinds) return {};
  if (!takes_numbers(rule.kind)) return {.kind = rule.kind};
  rule.fanout = small(std::min<std::uint32_t>(rule.fanout, stop_fanout_max));
  const std::uint32_t limit_max = rule.kind == StopKind::decay ? chance_max : stop_rounds_max;
  rule.limit = small(std::min<std::uint32_t>(rule.limit, limit_max));
  return rule;
}

std::uint32_t event_fanout(std::uint32_t members) {
  const std::uint32_t others = std::max(members, 2u) - 1;
  return std::min(rounded_up(natural_log(members)) + 3, others);
}

std::uint32_t stop_rounds(std::uint32_t fanout, std::uint32_t members) {
  const double peers = std::max(fanout, 1u);
  const double log = natural_log(members);
  const std::uint32_t spread = rounded_up(log / std::log(peers + 1) + log / peers);
  return std::clamp(3 * spread, 1u, stop_rounds_max);
}

StopRule completed(StopRule rule, std::uint32_t members) {
  rule = clamped(rule);
  const bool once = rule.kind == StopKind::automatic || rule.kind == StopKind::hops;
  if (rule.fanout == 0) rule.fanout = small(once ? event_fanout(members) : default_stop_fanout);
  if (rule.limit != 0) return rule;
  if (rule.kind == StopKind::hops) {
    const double fanout = std::max<std::uint32_t>(rule.fanout, 2);
    rule.limit =
        small(std::min(rounded_up(natural_log(members) / std::log(fanout)) + 4, stop_rounds_max));
  } else {
    rule.limit = small(rule.kind == StopKind::decay ? default_decay_percent : default_stop_limit);
  }
  return rule;
}

Step next_step(StopRule rule, const GossipProgress& progress, std::uint32_t members,
               std::uint32_t random) {
  constexpr Step ended{.done = true};
  rule = completed(rule, members);
  const auto send = [&](GossipAction what) { return Step{.action = what, .peers = rule.fanout}; };
  if (progress.rounds >= stop_rounds_max || progress.sent >= messages_max(members)) return ended;
  const bool too_long = progress.rounds >= stop_rounds(rule.fanout, members);
  switch (rule.kind) {
    case StopKind::automatic:
      if (progress.rounds >= 1) return ended;
      return send(progress.hop == 0 ? GossipAction::event : GossipAction::id);
    case StopKind::count: {
      const std::uint32_t limit = retransmit_limit(count_multiple, members);
      if (progress.sent >= limit) return ended;
      return {.action = GossipAction::event,
              .peers = small(std::min(default_stop_fanout, limit - progress.sent))};
    }
    case StopKind::saturate:
      if (progress.duplicates >= rule.limit || too_long) return ended;
      return send(GossipAction::event);
    case StopKind::hops:
      if (progress.hop >= rule.limit || progress.rounds >= 1) return ended;
      return send(GossipAction::event);
    case StopKind::decay: {
      const double chance = chance_after(rule.limit, progress.rounds);
      if (chance < decay_cutoff) return ended;
      return random / 4294967296.0 < chance ? send(GossipAction::event) : Step{};
    }
    case StopKind::compare:
      if (progress.idle >= rule.limit || too_long) return ended;
      return send(GossipAction::id);
    case StopKind::digest:
      if (progress.idle >= rule.limit || too_long) return ended;
      return send(GossipAction::checksum);
  }
  return ended;
}

std::optional<StopRule> parse_stop_rule(std::string_view text) {
  const std::size_t colon = std::min(text.find(':'), text.size());
  const auto* const form = std::ranges::find(forms, text.substr(0, colon), &Form::name);
  if (form == forms.end()) return std::nullopt;
  StopRule rule{.kind = form->kind};
  if (colon == text.size()) return rule;
  if (!takes_numbers(rule.kind)) return std::nullopt;

  std::string_view limit = text.substr(colon + 1);
  const std::size_t comma = limit.find(',');
  if (comma != std::string_view::npos) {
    const auto fanout = read_number(limit.substr(comma + 1), stop_fanout_max);
    if (!fanout) return std::nullopt;
    rule.fanout = *fanout;
    limit = limit.substr(0, comma);
  }
  const auto number =
      rule.kind == StopKind::decay ? read_chance(limit) : read_number(limit, stop_rounds_max);
  if (!number) return std::nullopt;
  rule.limit = *number;
  return rule;
}

std::string to_text(StopRule rule) {
  rule = clamped(rule);
  std::string text(forms[static_cast<std::size_t>(rule.kind)].name);
  if (rule.limit == 0) return text;
  if (rule.kind == StopKind::decay) {
    text += rule.limit < 10 ? ":0.0" : ":0.";
    text += std::to_string(rule.limit % 10 == 0 ? rule.limit / 10 : rule.limit);
  } else {
    text += ":" + std::to_string(rule.limit);
  }
  if (rule.fanout != 0) text += "," + std::to_string(rule.fanout);
  return text;
}

std::string_view stop_rule_syntax() {
  return "auto, count, saturate:TIMES, hops:HOPS, decay:CHANCE, compare:ROUNDS or digest:ROUNDS";
}

}  // namespace starling
