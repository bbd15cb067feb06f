#include "node/state/recovery.h"

#include <algorithm>
#include <optional>
#include <unordered_map>
#include <utility>

#include "core/api/options.h"
#include "core/base/hash.h"
#include "core/base/rng.h"
#include "core/serf/lamport.h"
#include "node/member/base/format.h"
#include "node/member/base/go_text.h"
#include "node/state/checkpoints.h"
#include "wire/base/number.h"

namespace starling::node {
namespace {

constexpr std::size_t piece_bytes = 64 * 1024;
constexpr std::size_t warnings_max = 8;

// Quotes and truncates text for a warning; a corrupt file may contain long binary lines.
std::string shown(std::string_view text) {
  constexpr std::size_t bytes_max = 64;
  if (text.size() <= bytes_max) return member::go_quote(text);
  return member::format_text("{} and {} bytes more", member::go_quote(text.substr(0, bytes_max)),
                             text.size() - bytes_max);
}

// "NAME ADDRESS"; a name may contain spaces, an address does not.
std::optional<SnapshotNode> node_from(std::string_view text) {
  const std::size_t space = text.rfind(' ');
  if (space == std::string_view::npos) return std::nullopt;
  return SnapshotNode{std::string(text.substr(0, space)), std::string(text.substr(space + 1))};
}

constexpr std::string_view alive_prefix = "alive: ";

class Recovery {
 public:
  explicit Recovery(const RecoveryOptions& options) : options_(options) {}

  void take(std::string_view piece);
  std::expected<Recovered, std::string> finish(const ReadAt& read_at);

 private:
  void on_line(std::string_view line, std::uint64_t offset);
  void on_alive(std::string_view text, std::uint64_t offset);
  void on_clock(std::string_view text, std::uint64_t& clock);
  void on_cursor(std::string_view text);
  void on_leave();
  void warn(std::string text) {
    if (result_.warnings.size() < warnings_max) {
      result_.warnings.push_back(std::move(text));
    } else {
      ++result_.further_warnings;
    }
  }

  const RecoveryOptions& options_;
  Recovered result_;
  // alive_ maps a hash of each live member's name to the file offset of its newest line. key_ is
  // the random key of that hash.
  const HashKey key_{options_.seed};
  std::unordered_map<std::uint64_t, std::uint64_t> alive_;
  bool names_full_ = false;
  std::string line_;            // the part of the current line read so far
  std::uint64_t line_at_ = 0;   // offset of the current line
  std::uint64_t position_ = 0;  // offset after the last byte consumed
  bool too_long_ = false;
  bool has_zeros_ = false;  // in the unterminated line
};

void Recovery::take(std::string_view piece) {
  while (!piece.empty()) {
    const std::size_t end = piece.find('\n');
    const std::string_view part = piece.substr(0, end);
    if (line_.size() + part.size() > snapshot_line_bytes_max) too_long_ = true;
    if (!too_long_) line_ += part;
    has_zeros_ = end == std::string_view::npos && (has_zeros_ || part.contains('\0'));
    position_ += part.size();
    if (end == std::string_view::npos) return;
    ++position_;
    if (too_long_) {
      warn(member::format_text("line at byte {} is too long", line_at_));
    } else {
      on_line(line_, line_at_);
    }
    piece.remove_prefix(end + 1);
    line_.clear();
    line_at_ = position_;
    too_long_ = false;
  }
}

void Recovery::on_line(std::string_view line, std::uint64_t offset) {
  const auto after = [&](std::string_view prefix) -> std::optional<std::string_view> {
    if (!line.starts_with(prefix)) return std::nullopt;
    return line.substr(prefix.size());
  };
  if (const auto alive = after(alive_prefix)) return on_alive(*alive, offset);
  if (const auto name = after("not-alive: ")) {
    alive_.erase(key_.of(*name));
    return;
  }
  if (const auto text = after("clock: ")) return on_clock(*text, result_.clock);
  if (const auto text = after("event-clock: ")) return on_clock(*text, result_.event_clock);
  if (const auto text = after("query-clock: ")) return on_clock(*text, result_.query_clock);
  if (after("coordinate: ")) return;  // written by old Serf versions
  if (line == "leave") return on_leave();
  if (const auto text = after(cursor_prefix)) return on_cursor(*text);
  if (const auto text = after(cell_prefix)) {
    result_.cell = *text;
    return;
  }
  if (const auto text = after(contacts_prefix)) {
    result_.contacts = *text;
    return;
  }
  if (const auto text = after(incarnation_prefix)) {
    const auto incarnation = number_from<std::uint32_t>(*text);
    if (incarnation && *incarnation <= earlier_incarnation_max) {
      result_.incarnation = *incarnation;
    } else {
      warn("invalid incarnation: " + shown(*text));
    }
    return;
  }
  if (line.starts_with('#')) return;
  warn("unrecognized line: " + shown(line));
}

void Recovery::on_alive(std::string_view text, std::uint64_t offset) {
  const std::size_t space = text.rfind(' ');
  if (space == std::string_view::npos) return warn("missing address: " + shown(text));
  const std::uint64_t hash = key_.of(text.substr(0, space));
  if (const auto known = alive_.find(hash); known != alive_.end()) {
    known->second = offset;
  } else if (alive_.size() < options_.names_max) {
    alive_.emplace(hash, offset);
  } else if (!std::exchange(names_full_, true)) {
    warn(
        member::format_text("more than {} members alive, the rest is skipped", options_.names_max));
  }
}

void Recovery::on_clock(std::string_view text, std::uint64_t& clock) {
  const auto value = number_from<std::uint64_t>(text);
  if (value && *value > LamportClock::leap_max) {
    // No real cluster counts that high. The next join supplies the current time.
    warn("ignoring implausible clock: " + member::go_quote(text));
  } else if (value) {
    clock = *value;
  } else {
    warn("invalid clock: " + shown(text));
  }
}

void Recovery::on_cursor(std::string_view text) {
  const std::size_t space = text.find(' ');
  if (space == std::string_view::npos) return warn("invalid cursor: " + shown(text));
  const std::string key(text.substr(0, space));
  result_.cursors.erase(key);
  if (space + 1 == text.size()) return;
  if (result_.cursors.size() == options_.cursors_max)
    return warn("too many cursors: " + shown(text));
  result_.cursors.emplace(key, text.substr(space + 1));
}

void Recovery::on_leave() {
  if (!options_.rejoin_after_leave) result_.contacts.clear();
  if (options_.rejoin_after_leave) {
    result_.leave_ignored = true;
    return;
  }
  alive_.clear();
  names_full_ = false;
  result_.clock = result_.event_clock = result_.query_clock = 0;
}

// Ignores an unterminated last line, which is damage only if no append could have left it.
std::expected<Recovered, std::string> Recovery::finish(const ReadAt& read_at) {
  if (has_zeros_) warn(member::format_text("the bytes from {} on are no line", line_at_));
  if (std::string_view last = line_;
      last.starts_with(exit_prefix) && last.ends_with('.') && !too_long_) {
    last.remove_suffix(1);
    result_.events_from_us = number_from<std::uint64_t>(last.substr(exit_prefix.size()));
  }
  result_.alive = alive_.size();
  result_.bytes = position_;
  result_.wall_us = options_.wall_us;
  std::vector<std::uint64_t> offsets;
  offsets.reserve(std::min(alive_.size(), options_.nodes_max));
  Rng rng(options_.seed);
  std::size_t seen = 0;
  for (const auto& [hash, offset] : alive_) {
    ++seen;
    if (offsets.size() < options_.nodes_max) {
      offsets.push_back(offset);
    } else if (const std::size_t index = rng.below(seen); index < offsets.size()) {
      offsets[index] = offset;
    }
  }
  rng.shuffle(std::span(offsets));
  std::string line;
  for (const std::uint64_t offset : offsets) {
    line.resize(snapshot_line_bytes_max + 1);
    const auto count = read_at(offset, line);
    if (!count) return std::unexpected(count.error());
    line.resize(*count);
    const std::size_t end = line.find('\n');
    if (end == std::string::npos || !line.starts_with(alive_prefix)) {
      return std::unexpected("the file changed while it was read");
    }
    const std::string_view text = std::string_view(line).substr(0, end);
    if (auto node = node_from(text.substr(alive_prefix.size()))) {
      result_.nodes.push_back(std::move(*node));
    }
  }
  return std::move(result_);
}

}  // namespace

std::expected<Recovered, std::string> recover(const ReadAt& read_at,
                                              const RecoveryOptions& options) {
  Recovery recovery(options);
  std::vector<char> piece(piece_bytes);
  for (std::uint64_t offset = 0;;) {
    const auto count = read_at(offset, piece);
    if (!count) return std::unexpected(count.error());
    if (*count == 0) return recovery.finish(read_at);
    recovery.take({piece.data(), *count});
    offset += *count;
  }
}

std::vector<std::uint64_t> numbers_in(std::string_view text, char separator) {
  std::vector<std::uint64_t> numbers;
  for (const std::string& part : member::split(text, separator)) {
    const auto number = number_from<std::uint64_t>(part);
    if (!number) return {};
    numbers.push_back(*number);
  }
  return numbers;
}

void restore(const Recovered& earlier, EngineOptions& options) {
  options.serf.member_clock = LamportTime{earlier.clock};
  options.serf.event_clock = LamportTime{earlier.event_clock};
  options.serf.query_clock = LamportTime{earlier.query_clock};
  // Do not deliver events and queries from the previous run again.
  options.serf.event_minimum = LamportTime{earlier.event_clock + 1};
  options.serf.query_minimum = LamportTime{earlier.query_clock + 1};
  options.serf.ignore_old_events &= earlier.nodes.empty();  // a rejoin continues that run
  options.earlier_incarnation = Incarnation{earlier.incarnation};
  resume_events(earlier, options);
}

std::uint32_t incarnation_bound_above(std::uint32_t incarnation) {
  return std::min(incarnation, earlier_incarnation_max - incarnation_reserve) + incarnation_reserve;
}

std::string reserve_incarnations(Recovered& earlier, Incarnation first) {
  earlier.incarnation_bound =
      incarnation_bound_above(std::max(earlier.incarnation, to_number(first)));
  return member::format_text("{}{}\n", incarnation_prefix, earlier.incarnation_bound);
}

}  // namespace starling::node
