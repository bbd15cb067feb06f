// RpcSession: pipelined `event` requests, and the records of user events.
#include "agent/rpc/session.h"

namespace starling::agent {

void RpcSession::Events::add(std::uint64_t sequence) {
  if (runs_.empty() || runs_.back().first + runs_.back().count != sequence) {
    runs_.push_back({.first = sequence});
  }
  ++runs_.back().count;
}

void RpcSession::Events::on_done(std::string_view error, std::string_view warning) {
  const std::uint64_t sequence = runs_.front().first++;
  if (--runs_.front().count == 0) runs_.pop_front();
  if (session == nullptr) return;
  const bool was_empty = session->output().empty();
  append_response(session->output_, sequence, error, warning);
  if (was_empty) session->on_output_();
}

void RpcSession::Events::on_space() {
  if (session == nullptr) return;
  session->process();
  session->on_output_();
}

// Decodes a whole request without delimiting it first. Any failure leaves the request to the
// general path, which reports errors.
bool RpcSession::take_whole_event() {
  const std::string_view front = input().substr(0, access_.request_bytes_max);
  Reader in(as_bytes(front), "event");
  RequestHeaderView header{.command = header_.command, .sequence = header_.sequence};
  read_value(in, header);
  const auto take = [&](auto request) {
    read_value(in, request);
    return in.ok() && submit(request, header.sequence);
  };
  const bool taken = header.command == "event" ? take(EventView{})
                                               : header.command == "publish" &&
                                                     !events_.pending() && take(PublishRequest{});
  if (!taken) return blocked_;
  if (std::string_view(header_.command) != header.command) header_.command = header.command;
  header_.sequence = header.sequence;
  consumed_ += front.size() - in.left();
  ++commands_uncounted_;
  ++requests_taken_;
  return true;
}

bool RpcSession::submit(const EventView& event, std::uint64_t sequence) {
  const EventAdmission admission = backend_.submit_event(event, sender_);
  if (admission.status == EventAdmission::Status::queued) {
    events_.add(sequence);
    events_unflushed_ = true;
    return true;
  }
  // An immediate result must not overtake the results of earlier events.
  blocked_ = admission.status == EventAdmission::Status::full || events_.pending();
  if (blocked_) return false;
  append_response(output_, sequence, admission.error, {});
  on_output_();
  return true;
}

void RpcSession::event(std::string_view body) {
  EventView view;
  EventRequest request;  // for a payload that a view cannot represent, and for errors
  if (!decode_into(as_bytes(body), view)) {
    if (const auto decoded = decode_into(as_bytes(body), request); !decoded) {
      return close_invalid(decoded.error());
    }
    view = view_of(request);
  }
  submit(view, header_.sequence);
}

bool RpcSession::within_size_limit() {
  if (scanned_ <= access_.request_bytes_max) return true;
  const bool is_event = privilege() == Privilege::admin && awaits_body_ != nullptr &&
                        (header_.command == "event" || header_.command == "publish");
  const std::size_t limit =
      std::max(access_.request_bytes_max, is_event ? event_request_bytes_max : 0);
  if (scanned_ > limit) {
    close(fmt::format("request exceeds limit of {} bytes", limit));
    return false;
  }
  if (!large_permit_) large_permit_ = backend_.permit_large_request(sender_);
  blocked_ = !large_permit_;
  return !blocked_;
}

bool RpcSession::add_user_event(std::uint64_t stream, const HandlerEvent& event, bool coalesce) {
  const std::size_t before = buffered();
  if (!consumer_.admits(before, event.payload.size())) {
    consumer_.missed();
    return false;
  }
  user_event_encoder_.append(record_output(), stream,
                             {.time = to_number(event.time),
                              .name = event.name,
                              .payload = event.payload,
                              .coalesce = coalesce});
  consumer_.added(buffered(), buffered() - before);
  if (before == 0 || busy()) on_output_();
  return true;
}

bool RpcSession::add_gap(std::uint64_t stream, const MissedRecord& gap) {
  if (!consumer_.admits(buffered(), 0)) return false;
  return add_record(stream, [&](std::string& out) { append(out, gap); });
}

}  // namespace starling::agent
