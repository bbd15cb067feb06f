#include "lib/c/open_requests.h"

#include "node/member/commands/command_error.h"

namespace starling::capi {

int code_of(CommandResult result) {
  switch (result) {
    case CommandResult::ok:
      return STARLING_OK;
    case CommandResult::timed_out:
    case CommandResult::broadcast_timeout:
    case CommandResult::too_late:
      return STARLING_ETIMEOUT;
    case CommandResult::not_alive:
    case CommandResult::not_hosted:
      return STARLING_ESTOPPED;
    case CommandResult::too_large:
      return STARLING_ETOOLARGE;
    case CommandResult::no_capacity:
      return STARLING_EBUSY;
    case CommandResult::no_recipient:
      return STARLING_ENOTFOUND;
    case CommandResult::wrong_protocol:
      return STARLING_EUNSUPPORTED;
    default:
      return STARLING_EFAILED;
  }
}

starling_request OpenRequests::open() {
  if (stopped_) return fail(STARLING_ESTOPPED);
  if (open_.size() + unread_ >= requests_max) {
    return fail(STARLING_EBUSY, "too many requests: read their completions, then retry");
  }
  open_.insert(open_.end(), ++last_id_);
  return last_id_;
}

void OpenRequests::complete(starling_request id, OwnedEvent event) {
  if (open_.erase(id) == 0) return;
  event.fields.kind = STARLING_COMPLETE;
  event.fields.request_id = id;
  event.on_read = [this] { --unread_; };
  ++unread_;
  events_.push(std::move(event));
}

void OpenRequests::complete(starling_request id, const events::Done& done) {
  complete(id, code_of(done.result), member::command_error(done, to_text(done.result)));
}

void OpenRequests::complete(starling_request id, int code, std::string_view error,
                            OwnedEvent event) {
  event.fields.result = error.empty() ? STARLING_OK : code;
  event.name = error;
  complete(id, std::move(event));
}

void OpenRequests::stop() {
  stopped_ = true;
  while (!open_.empty()) {
    complete(*open_.begin(), STARLING_ESTOPPED, starling_strerror(STARLING_ESTOPPED));
  }
}

}  // namespace starling::capi
