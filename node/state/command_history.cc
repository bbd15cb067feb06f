#include "node/state/command_history.h"

namespace starling::node {

// The cursors form a ring. Each has the number of a command, its issue time, its id and
// CommandHistory::latest_us.
member::CommandHistory command_history(Snapshot& snapshot) {
  member::CommandHistory history{.events_from_us = snapshot.recovered().events_from_us};
  std::uint64_t last = 0;
  for (const auto& [key, value] : snapshot.recovered().cursors) {
    if (!key.starts_with(signed_prefix)) continue;
    const std::vector<std::uint64_t> numbers = numbers_in(value, ' ');
    if (numbers.size() != 4) continue;
    history.recent.emplace(numbers[1], numbers[2]);
    if (numbers[0] > last) history.latest_us = numbers[3];
    last = std::max(last, numbers[0]);
  }
  history.save = [&snapshot, last](const member::CommandValidity& command,
                                   std::uint64_t latest_us) mutable {
    ++last;
    snapshot.set_cursors(
        {{member::format_text("{}{}", signed_prefix, last % saved_commands_max),
          member::format_text("{} {} {} {}", last, command.issued_us, command.id, latest_us)}});
  };
  return history;
}

}  // namespace starling::node
