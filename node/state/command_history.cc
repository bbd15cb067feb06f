#include "node/state/command_history.h"

#include <utility>

namespace starling::node {

// The cursors form a ring. Each has the number of a command, its issue time, its id, and
// CommandHistory::forgotten_us and ahead_us.
member::CommandHistory command_history(Snapshot& snapshot) {
  member::CommandHistory history{.events_from_us = snapshot.recovered().events_from_us};
  std::uint64_t last = 0;
  for (const auto& [key, value] : snapshot.recovered().cursors) {
    if (!key.starts_with(signed_prefix)) continue;
    const std::vector<std::uint64_t> numbers = numbers_in(value, ' ');
    if (numbers.size() != 5) continue;
    history.recent.emplace(numbers[1], numbers[2]);
    if (numbers[0] <= last) continue;
    last = numbers[0];
    history.forgotten_us = numbers[3];
    history.ahead_us = numbers[4];
  }
  history.save = [&snapshot, last, forgotten_us = history.forgotten_us,
                  ahead_us = history.ahead_us](const member::CommandValidity& command) mutable {
    const std::string key = member::format_text("{}{}", signed_prefix, ++last % saved_commands_max);
    // A time that is this far ahead stems from a wrong clock, and would hide the true ones.
    if (forgotten_us > command.expires_us + member::Verifier::skew_us_max)
      ahead_us = member::Verifier::next_ahead_us(ahead_us, std::exchange(forgotten_us, 0));
    if (const auto oldest = snapshot.cursors().find(key); oldest != snapshot.cursors().end()) {
      const std::vector<std::uint64_t> numbers = numbers_in(oldest->second, ' ');
      if (numbers.size() == 5) forgotten_us = std::max(forgotten_us, numbers[1]);
    }
    snapshot.set_cursor_when_idle(
        key, member::format_text("{} {} {} {} {}", last, command.issued_us, command.id,
                                 forgotten_us, ahead_us));
  };
  return history;
}

}  // namespace starling::node
