#include "node/member/base/bounded_regex.h"

#include <algorithm>
#include <charconv>
#include <cstdint>

#include <re2/re2.h>

namespace starling::member {

namespace {

// RE2 memory per instruction, for the program and its states.
constexpr std::size_t instruction_bytes = 16;

// Returns true if a flag group such as (?i) or (?si: may enable case folding.
bool may_fold(std::string_view text) {
  for (auto at = text.find("(?"); at != text.npos; at = text.find("(?", at + 1)) {
    const std::string_view rest = text.substr(at + 2);
    if (rest.substr(0, rest.find_first_not_of("imsU-")).contains('i')) return true;
  }
  return false;
}

struct Repeats {
  std::size_t min_count = 0, max_count = 0;
};

// Parses the "{2,5}" or "{2}" at the start of `text`. Returns zeros if it is not a repetition.
Repeats repeats_at(std::string_view text) {
  constexpr std::size_t repeats_max = 1'000;  // RE2's limit
  const char* const end = text.data() + text.size();
  std::size_t min_count = 0, max_count = 0;
  const char* const behind = std::from_chars(text.data() + 1, end, min_count).ptr;
  if (behind != end && *behind == ',') std::from_chars(behind + 1, end, max_count);
  return {.min_count = std::min(min_count, repeats_max),
          .max_count = std::min(std::max(min_count, max_count), repeats_max)};
}

// Returns an upper estimate of the time that RE2 needs to parse `text`, roughly in microseconds.
// RE2 spends this time before it checks its size limit. Text that only looks like an expensive
// construct is also counted.
std::size_t estimate_parse_cost(std::string_view text) {
  constexpr std::size_t any = 32, unicode_class = 512, folded_range = 32, option = 8;
  // Parse time grows with the square of the number of optional repetitions. They are counted over
  // the whole text, because RE2 merges adjacent ones.
  constexpr std::size_t optional_pairs_per_work = 150;
  std::size_t optional = 0;
  const bool folds = may_fold(text);
  bool classes = false;  // true after the first '['; the end of a class is not tracked
  std::size_t work = any + text.size();
  for (std::string_view rest = text; !rest.empty(); rest.remove_prefix(1)) {
    if (rest.starts_with("\\p") || rest.starts_with("\\P")) work += unicode_class;
    classes |= rest.front() == '[';
    if (rest.front() == '-' && classes && folds) work += folded_range;
    if (rest.front() == '?') {
      work += option;
      ++optional;
    }
    if (rest.front() == '{') {
      const Repeats repeats = repeats_at(rest);
      work += repeats.max_count;
      optional += repeats.max_count - repeats.min_count;
    }
  }
  return work + optional * optional / optional_pairs_per_work;
}

}  // namespace

BoundedRegex::BoundedRegex(std::unique_ptr<re2::RE2> compiled) : compiled_(std::move(compiled)) {}
BoundedRegex::~BoundedRegex() = default;
BoundedRegex::BoundedRegex(BoundedRegex&&) noexcept = default;
BoundedRegex& BoundedRegex::operator=(BoundedRegex&&) noexcept = default;

bool BoundedRegex::partial_match(std::string_view text) const {
  return re2::RE2::PartialMatch(re2::StringPiece(text.data(), text.size()), *compiled_);
}

std::size_t BoundedRegex::size() const {
  return static_cast<std::size_t>(compiled_->ProgramSize());
}

RegexBudget::RegexBudget(std::size_t instructions_max) : instructions_max_(instructions_max) {}

std::expected<BoundedRegex, std::string> RegexBudget::compile(std::string_view text) {
  const std::unexpected<std::string> too_large("the expressions are too large");
  if (text.size() > instructions_max_) return too_large;
  work_ += estimate_parse_cost(text);
  if (work_ > instructions_max_) return too_large;
  re2::RE2::Options options;
  options.set_log_errors(false);
  options.set_max_mem(static_cast<std::int64_t>(instructions_max_ * instruction_bytes));
  auto compiled = std::make_unique<re2::RE2>(re2::StringPiece(text.data(), text.size()), options);
  if (!compiled->ok()) return std::unexpected(compiled->error());
  BoundedRegex expression(std::move(compiled));
  instructions_ += expression.size();
  if (instructions_ > instructions_max_) return too_large;
  return expression;
}

TagCompiler regex_tag_compiler() {
  return [budget = RegexBudget(tag_instructions_max)](
             std::string_view text) mutable -> std::expected<TagExpression, std::string> {
    auto compiled = budget.compile(text);
    if (!compiled) return std::unexpected(compiled.error());
    const auto regex = std::make_shared<BoundedRegex>(std::move(*compiled));
    return TagExpression{.partial_match = std::bind_front(&BoundedRegex::partial_match, regex),
                         .size = regex->size()};
  };
}

}  // namespace starling::member
