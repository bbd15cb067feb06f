#include "member/base/tag_expression.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "member/base/go_text.h"

namespace starling::member {

namespace {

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
      reached = advance(reached, consume(".") ? std::string_view() : literal());
    }
  }

  std::string_view literal() {
    constexpr std::string_view punctuation = " !\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~";
    constexpr std::string_view operators = "(*+?[{";
    const bool is_escaped = consume("\\");
    if (rest_.empty() ||
        (is_escaped ? !punctuation.contains(rest_[0]) : operators.contains(rest_[0]))) {
      supported_ = false;
      return {};
    }
    const Character character = first_character(rest_);
    if (!character.valid) supported_ = false;
    rest_.remove_prefix(character.bytes.size());
    return character.bytes;
  }

  // Applies one character and its repetition operator. An empty `wanted` is any but a newline.
  Offsets advance(const Offsets& starts, std::string_view wanted) {
    const bool star = consume("*");
    const bool repeats = star || consume("+");
    const bool may_skip = star || (!repeats && consume("?"));
    Offsets ends = may_skip ? starts : Offsets(starts.size());
    for (std::size_t i = 0; i < text_.size(); ++i) {
      if (starts[i] == 0 && !(repeats && ends[i] != 0)) continue;
      const Character found = first_character(text_.substr(i));
      if (wanted.empty() ? found.valid && found.code != '\n' : found.bytes == wanted) {
        ends[i + found.bytes.size()] = 1;
      }
    }
    return ends;
  }

  std::string_view rest_;
  const std::string_view text_;
  bool supported_ = true, matches_ = false;
};

}  // namespace

std::expected<TagExpression, std::string> compile_simple_expression(std::string_view expression) {
  if (expression.size() > tag_instructions_max) return std::unexpected("expression too long");
  if (!SimpleMatcher({.expression = expression, .text = {}}).supported()) {
    return std::unexpected(
        "this member supports only literals, . * + ? ^ $ | and one level of groups");
  }
  const auto match = [owned = std::string(expression)](std::string_view text) {
    return SimpleMatcher({.expression = owned, .text = text}).matches();
  };
  return TagExpression{.partial_match = match, .size = expression.size() + 1};
}

}  // namespace starling::member
