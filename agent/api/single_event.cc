#include "agent/api/single_event.h"

#include <memory>
#include <utility>

namespace starling::agent {
namespace {

class SingleEvent final : public EventSender, public std::enable_shared_from_this<SingleEvent> {
 public:
  SingleEvent(Backend& backend, EventRequest request, SingleEventDone done)
      : backend_(backend), request_(std::move(request)), done_(std::move(done)) {}

  void on_done(const Error& error, std::string_view warning) override { done_(error, warning); }
  void on_space() override {
    const EventAdmission admission = backend_.submit_event(view_of(request_), shared_from_this());
    if (admission.status == EventAdmission::Status::full) return;
    request_ = {};
    if (admission.status == EventAdmission::Status::finished) return done_(admission.error, {});
    backend_.flush_events();
  }

 private:
  Backend& backend_;
  EventRequest request_;
  const SingleEventDone done_;
};

}  // namespace

void send_single_event(Backend& backend, EventRequest request, SingleEventDone done) {
  std::make_shared<SingleEvent>(backend, std::move(request), std::move(done))->on_space();
}

}  // namespace starling::agent
