#include "lib/c/open_requests.h"

#include "node/member/commands/command_error.h"

namespace starling::capi {

starling_request OpenRequests::open() {
  if (stopped_) return fail(STARLING_ESTOPPED);
  if (open_.size() + events_.completions() >= requests_max) {
    return fail(STARLING_EBUSY, "too many requests: read their completions, then retry");
  }
  open_.push_back(++last_id_);
  return last_id_;
}

bool OpenRequests::close(starling_request id) {
  if (open_.empty()) return false;
  const auto found = open_.front() == id ? open_.begin() : std::ranges::lower_bound(open_, id);
  if (found == open_.end() || *found != id) return false;
  open_.erase(found);
  return true;
}

void OpenRequests::succeed(starling_request id) {
  if (close(id)) events_.push_success(id);
}

void OpenRequests::succeed(starling_request id, EventView event) {
  if (!close(id)) return;
  event.fields.kind = STARLING_COMPLETE;
  event.fields.request_id = id;
  events_.push_view(event);
}

void OpenRequests::complete(starling_request id, OwnedEvent event) {
  if (!close(id)) return;
  event.fields.kind = STARLING_COMPLETE;
  event.fields.request_id = id;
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
