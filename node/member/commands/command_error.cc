#include "node/member/commands/command_error.h"

namespace starling::member {

namespace {

ErrorCode error_code_of(CommandResult result) {
  switch (result) {
    case CommandResult::timed_out:
    case CommandResult::too_late:
      return ErrorCode::timeout;
    case CommandResult::not_hosted:
      return ErrorCode::stopped;
    case CommandResult::too_large:
      return ErrorCode::too_large;
    case CommandResult::no_capacity:
      return ErrorCode::busy;
    case CommandResult::no_recipient:
      return ErrorCode::not_found;
    case CommandResult::wrong_protocol:
      return ErrorCode::unsupported;
    default:
      return ErrorCode::failed;
  }
}

}  // namespace

Error command_error(const events::Done& answer, std::string_view on_timeout) {
  switch (answer.result) {
    case CommandResult::ok:
      return {};
    case CommandResult::broadcast_timeout:
      return {ErrorCode::timeout, std::string(on_timeout)};
    case CommandResult::leave_in_progress:
      return "Leave already in progress";
    case CommandResult::not_alive:
      return {ErrorCode::stopped, "Serf is not running: it has left or was shut down"};
    default:
      return {error_code_of(answer.result),
              std::string(answer.text.empty() ? to_text(answer.result) : answer.text)};
  }
}

}  // namespace starling::member
