#include "lib/c/open_requests.h"

#include "node/member/commands/command_error.h"

namespace starling::capi {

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
  complete(id, member::command_error(done, to_text(done.result)));
}

void OpenRequests::complete(starling_request id, const Error& error, OwnedEvent event) {
  event.fields.result = code_of(error.code);
  event.name = error.text;
  complete(id, std::move(event));
}

void OpenRequests::stop() {
  stopped_ = true;
  while (!open_.empty()) {
    complete(*open_.begin(), Error(ErrorCode::stopped, starling_strerror(STARLING_ESTOPPED)));
  }
}

}  // namespace starling::capi
