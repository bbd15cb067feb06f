#include "node/member/commands/command_error.h"

namespace starling::member {

std::string command_error(const events::Done& answer, std::string_view on_timeout) {
  switch (answer.result) {
    case CommandResult::ok:
    case CommandResult::already_left:
      return "";
    case CommandResult::broadcast_timeout:
      return std::string(on_timeout);
    case CommandResult::leave_in_progress:
      return "Leave already in progress";
    case CommandResult::not_alive:
      return "Serf is not running: it has left or was shut down";
    default:
      break;
  }
  if (!answer.text.empty()) return std::string(answer.text);
  return std::string(to_text(answer.result));
}

bool is_broadcast_timeout(std::string_view error) {
  return error.starts_with("timeout ") || error.starts_with("timed out ");
}

}  // namespace starling::member
