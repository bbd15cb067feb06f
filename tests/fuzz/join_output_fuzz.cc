// Fuzzes the parsers of join entries and of a discovery command's output. Output must never yield
// another command.
#include "agent/host/join_commands.h"
#include "tests/fuzz/fuzz.h"

namespace starling::agent {
namespace {

void check_join_output(Bytes input) {
  static_cast<void>(validate_join_entry(as_text(input)));
  const auto addresses = parse_join_output(as_text(input));
  if (!addresses) return;
  CHECK(!addresses->empty());
  for (const std::string& address : *addresses) CHECK(!join_command_of(address));
}

}  // namespace
}  // namespace starling::agent

FUZZ_TARGET(join_output, starling::agent::check_join_output)
