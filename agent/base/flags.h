// Command-line flags in Go's syntax, so that scripts written for Serf keep working.
//
// protocol/serf section 16.1: `-x v`, `-x=v`, `--x`, booleans `-x` or `-x=false`. `--` ends the
// flags. Error texts match Go's. Each command owns its
// FlagSet, which points to that command's variables.
#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/member_names.h"
#include "node/member/base/durations.h"

namespace starling::agent {

// The help entry of a flag: `-name=hint`, then the help text.
struct FlagText {
  std::string_view name;
  std::string_view hint;  // may be empty
  std::string_view help;  // lines separated by \n
};

// A flag definition, from which help, completion and man pages are generated.
struct FlagDescription {
  FlagText text;
  bool boolean = false;     // takes no value
  bool repeatable = false;  // each occurrence adds a value
};

// Formats one help entry: `left` and its hint, then `help` in a second column.
std::string help_lines(std::string_view left, std::string_view hint, std::string_view help);

// Parses all of `text` as a finite number. Returns nullopt on failure.
std::optional<double> number_in(std::string_view text);
// "1000", "10k", "2.5m", "10MB", "64MiB"
std::optional<double> count_in(std::string_view text);
// Like count_in(), but the result must be an integer: accepts 2.5k, rejects 2.5.
std::optional<double> whole_in(std::string_view text);

struct FlagError {
  std::string text;
  bool help_requested = false;  // -h or -help was given and is not a defined flag
};

class FlagSet {
 public:
  void text(FlagText flag, std::string& target);
  void text(FlagText flag, std::optional<std::string>& target);
  void list(FlagText flag, std::vector<std::string>& target);  // repeatable
  void boolean(FlagText flag, bool& target);
  void integer(FlagText flag, int& target);
  void integer(FlagText flag, std::optional<int>& target);
  void duration(FlagText flag, Duration& target);
  // `set` returns an error message, or nullopt if the value is valid.
  using Setter = std::function<std::optional<std::string>(std::string_view)>;
  enum class Repeats : bool { no, yes };
  void custom(FlagText flag, Setter set, Repeats repeats = Repeats::no);

  enum class Syntax : std::uint8_t {
    go,           // the first positional argument ends the flags, and a flag's last value applies
    interleaved,  // flags may also follow positional arguments, which include negative numbers
    exact,        // interleaved, and a second value for a flag is an error unless it is repeatable
  };
  // Parses the flags and returns the positional arguments.
  std::expected<std::vector<std::string>, FlagError> parse(std::span<const std::string> arguments,
                                                           Syntax syntax = Syntax::go);

  // Returns true if the flag was on the command line in the last parse().
  bool given(std::string_view name) const;

  // Returns the flag's value in the last parse(): "true" or "false" for a boolean, empty if the
  // flag was not given, nullopt if it is not defined.
  std::optional<std::string> value(std::string_view name) const;

  // All flags, in the order of definition.
  std::vector<FlagDescription> descriptions() const;

  // Returns the options section of a help text, one entry per flag, in the order of definition.
  std::string usage() const;

 private:
  struct Flag {
    FlagText text;
    Setter set;
    bool boolean = false;
    bool repeatable = false;
    bool given = false;
    std::string value;
  };
  Flag* find(std::string_view name);
  std::vector<Flag> flags_;
};

}  // namespace starling::agent
