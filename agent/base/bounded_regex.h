// Regular expressions that a peer or a client has sent: RE2 with bounds.
//
// RE2 never runs for ever, but a few bytes can ask for a program of a hundred thousand steps, which
// takes seconds to make and milliseconds for each text. Its own bound is for the program alone: a
// kilobyte of `\PL` is read for a fifth of a second before that is looked at. So all expressions of
// one request share a budget, and what they would cost is judged from their text first.
#pragma once

#include <cstddef>
#include <expected>
#include <memory>
#include <string>
#include <string_view>

namespace re2 {
class RE2;
}

namespace starling::agent {

// Immutable; any thread.
class BoundedRegex {
 public:
  ~BoundedRegex();
  BoundedRegex(BoundedRegex&&) noexcept;
  BoundedRegex& operator=(BoundedRegex&&) noexcept;

  // True when it is found anywhere in the text.
  bool is_in(std::string_view text) const;
  // Instructions of the program. To look through a text takes so many steps for each byte at most,
  // of some 60 ns each; mostly it is one.
  std::size_t size() const;

 private:
  friend class ExpressionBudget;
  explicit BoundedRegex(std::unique_ptr<re2::RE2> compiled);
  std::unique_ptr<re2::RE2> compiled_;
};

// For the expressions of one request. A value.
class ExpressionBudget {
 public:
  // Of all programs together. Reading their texts takes about as many microseconds at most.
  explicit ExpressionBudget(std::size_t instructions_max);

  // The error is RE2's, e.g. "missing ): (web", or says that the budget is spent.
  std::expected<BoundedRegex, std::string> compile(std::string_view text);

 private:
  std::size_t instructions_max_;
  std::size_t instructions_ = 0, work_ = 0;
};

}  // namespace starling::agent
