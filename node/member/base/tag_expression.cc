#include "node/member/base/tag_expression.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "node/member/base/go_text.h"
#include "wire/base/number.h"

namespace starling::member {

namespace {

struct CharacterClass {
  struct Range {
    char32_t first, last;
  };
  std::vector<Range> ranges = {};
  bool negated = false;

  bool contains(char32_t code) const {
    const auto covers = [code](Range range) { return range.first <= code && code <= range.last; };
    return std::ranges::any_of(ranges, covers) != negated;
  }
};

// Evaluates an expression while parsing it. The state is the set of text offsets at which the part
// parsed so far can end, so there is no backtracking.
class SimpleMatcher {
 public:
  struct Input {
    std::string_view expression, text;
  };
  explicit SimpleMatcher(Input input) : rest_(input.expression), text_(input.text) {
    const Offsets ends = alternatives(Offsets(text_.size() + 1, 1), false);
    matches_ = std::ranges::find(ends, 1) != ends.end();
  }
  // Does not depend on the text.
  bool supported() const { return supported_ && rest_.empty(); }
  // The passes over the text that counted repetitions add.
  std::size_t copies() const { return copies_; }
  bool matches() const { return matches_; }

 private:
  using Offsets = std::vector<std::uint8_t>;  // a flag for each offset, including the end

  bool consume(std::string_view token) {
    if (!rest_.starts_with(token)) return false;
    rest_.remove_prefix(token.size());
    return true;
  }

  Offsets alternatives(const Offsets& starts, bool in_group) {
    Offsets ends(starts.size());
    do {
      Offsets reached = starts;
      while (supported_ && !rest_.empty() && rest_[0] != '|' && rest_[0] != ')') {
        step(reached, in_group);
      }
      for (std::size_t i = 0; i < ends.size(); ++i) ends[i] |= reached[i];
    } while (consume("|"));
    return ends;
  }

  void step(Offsets& reached, bool in_group) {
    if (consume("^")) {
      std::fill(reached.begin() + 1, reached.end(), 0);
    } else if (consume("$")) {
      std::fill(reached.begin(), reached.end() - 1, 0);
    } else if (!in_group && (consume("(?:") || consume("("))) {
      reached = alternatives(reached, true);
      if (!consume(")")) supported_ = false;
    } else {
      repeat(reached, character_class());
    }
  }

  CharacterClass character_class() {
    if (consume(".")) return {.ranges = {{'\n', '\n'}}, .negated = true};
    const bool in_brackets = consume("[");
    CharacterClass parsed{.negated = in_brackets && consume("^")};
    do {
      add_item(parsed.ranges, in_brackets);
    } while (supported_ && in_brackets && !consume("]"));
    return parsed;
  }

  void add_item(std::vector<CharacterClass::Range>& ranges, bool in_brackets) {
    if (consume("\\d")) return ranges.push_back({'0', '9'});
    if (consume("\\w")) {
      ranges.insert(ranges.end(), {{'0', '9'}, {'A', 'Z'}, {'_', '_'}, {'a', 'z'}});
      return;
    }
    const char32_t first = literal(in_brackets);
    const bool is_range = in_brackets && !rest_.starts_with("-]") && consume("-");
    const char32_t last = is_range ? literal(in_brackets) : first;
    if (last < first) supported_ = false;
    ranges.push_back({first, last});
  }

  char32_t literal(bool in_brackets) {
    constexpr std::string_view punctuation = " !\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~";
    const std::string_view operators = in_brackets ? "[" : "(*+?[{";
    const bool is_escaped = consume("\\");
    if (rest_.empty() ||
        (is_escaped ? !punctuation.contains(rest_[0]) : operators.contains(rest_[0]))) {
      supported_ = false;
      return {};
    }
    const Character character = first_character(rest_);
    if (!character.valid) supported_ = false;
    rest_.remove_prefix(character.bytes.size());
    return character.code;
  }

  // As in RE2, a count has no leading zero and is at most 1,000.
  std::size_t count() {
    const std::string_view digits = rest_.substr(0, rest_.find_first_not_of("0123456789"));
    rest_.remove_prefix(digits.size());
    const std::size_t value = number_from<std::uint16_t>(digits).value_or(UINT16_MAX);
    if (value > 1'000 || (digits.size() > 1 && digits[0] == '0')) supported_ = false;
    return value;
  }

  // Applies one character class and its repetition operator.
  void repeat(Offsets& reached, const CharacterClass& wanted) {
    if (!consume("{")) {
      const bool star = consume("*");
      const bool repeats = star || consume("+");
      reached = advance(reached, wanted,
                        {.repeats = repeats, .may_skip = star || (!repeats && consume("?"))});
      return;
    }
    const std::size_t least = count();
    const bool open = consume(",}");
    const std::size_t most = open ? least + 1 : consume(",") ? count() : least;
    copies_ += most * wanted.ranges.size();
    if ((!open && !consume("}")) || most < least || copies_ > tag_instructions_max)
      supported_ = false;
    for (std::size_t i = 0; supported_ && i < most; ++i)
      reached = advance(reached, wanted, {.repeats = open && i == least, .may_skip = i >= least});
  }

  struct Repetition {
    bool repeats, may_skip;
  };
  Offsets advance(const Offsets& starts, const CharacterClass& wanted, Repetition repetition) {
    const auto [repeats, may_skip] = repetition;
    Offsets ends = may_skip ? starts : Offsets(starts.size());
    for (std::size_t i = 0; i < text_.size(); ++i) {
      if (starts[i] == 0 && !(repeats && ends[i] != 0)) continue;
      const Character found = first_character(text_.substr(i));
      if (found.valid && wanted.contains(found.code)) ends[i + found.bytes.size()] = 1;
    }
    return ends;
  }

  std::string_view rest_;
  const std::string_view text_;
  std::size_t copies_ = 0;
  bool supported_ = true, matches_ = false;
};

}  // namespace

std::expected<TagExpression, std::string> compile_simple_expression(std::string_view expression) {
  if (expression.size() > tag_instructions_max) return std::unexpected("expression too long");
  const SimpleMatcher parsed({.expression = expression, .text = {}});
  if (!parsed.supported()) {
    return std::unexpected(
        "this member supports only literals, [...] \\d \\w . * + ? {n,m} ^ $ | and one level of "
        "groups");
  }
  const auto match = [owned = std::string(expression)](std::string_view text) {
    return SimpleMatcher({.expression = owned, .text = text}).matches();
  };
  return TagExpression{.partial_match = match, .size = expression.size() + parsed.copies() + 1};
}

}  // namespace starling::member
