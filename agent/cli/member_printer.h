// Prints a member list as it is received, in columns or as JSON. protocol/serf section 18.
//
// JSON is written immediately, so memory use does not grow with the list. Columns need their widths
// first, so the rows are buffered as text until the end.
#pragma once

#include <string>

#include "agent/cli/columns.h"
#include "agent/cli/command.h"
#include "agent/cli/json_text.h"

namespace starling::agent::cli {

class MemberPrinter {
 public:
  // `format` is "text" or "json"; finish() reports any other value as an error. `detailed` adds the
  // protocol versions to the columns.
  MemberPrinter(Console& console, std::string format, bool detailed)
      : console_(console), format_(std::move(format)), detailed_(detailed), json_(console.out) {}

  void add(const MemberInfo& member);
  // Completes the output after the last member. Returns the exit status.
  int finish();
  // Call instead of finish() if the list is incomplete. Closes any JSON already written and adds
  // `error` to it. Buffered columns are discarded. Returns the exit status.
  int fail(std::string_view error);

 private:
  Console& console_;
  std::string format_;
  bool detailed_;
  bool started_ = false;
  MembersJson json_;
  Columns columns_;
};

}  // namespace starling::agent::cli
