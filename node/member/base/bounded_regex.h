// RE2 with resource limits, for regular expressions from peers and clients.
//
// RE2 always terminates, but a few bytes can compile to 100,000 instructions, which take seconds to
// build and milliseconds per match. RE2's own limit covers only the program size: a kilobyte of
// `\PL` takes 0.2 s to parse before that limit is checked. All expressions of one request therefore
// share a budget, and their cost is estimated from the text before parsing.
#pragma once

#include <cstddef>
#include <expected>
#include <memory>
#include <string>
#include <string_view>

#include "node/member/base/tag_expression.h"

namespace re2 {
class RE2;
}

namespace starling::member {

// A compiled expression. Immutable and thread-safe.
class BoundedRegex {
 public:
  ~BoundedRegex();
  BoundedRegex(BoundedRegex&&) noexcept;
  BoundedRegex& operator=(BoundedRegex&&) noexcept;

  // Returns true if the expression matches anywhere in `text`.
  bool partial_match(std::string_view text) const;
  // Returns the number of program instructions. For each input byte, a match usually executes one
  // instruction and at worst all of them. An instruction takes about 60 ns.
  std::size_t size() const;

 private:
  friend class RegexBudget;
  explicit BoundedRegex(std::unique_ptr<re2::RE2> compiled);
  std::unique_ptr<re2::RE2> compiled_;
};

// The compilation budget shared by the expressions of one request.
class RegexBudget {
 public:
  // `instructions_max` limits the total size of all compiled programs. The same number, read as
  // microseconds, roughly limits the total parse time.
  explicit RegexBudget(std::size_t instructions_max);

  // Compiles `text` and charges it to the budget. The error is RE2's, e.g. "missing ): (web", or
  // reports that the budget is exhausted.
  std::expected<BoundedRegex, std::string> compile(std::string_view text);

 private:
  std::size_t instructions_max_;
  std::size_t instructions_ = 0, work_ = 0;
};

// Returns a compiler for the tag filters of one query, with a fresh budget.
TagCompiler regex_tag_compiler();

}  // namespace starling::member
