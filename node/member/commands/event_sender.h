// The types through which a client submits many user events without waiting for each result.
//
// EventQueue and its callers use them. Control thread only.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/api/events.h"
#include "node/error.h"

namespace starling::member {

// The results of one client's events. The queue keeps the object alive while it has events pending.
class EventSender {
 public:
  virtual ~EventSender() = default;
  // Reports the result of the oldest queued event. An empty `error` means success. `warning` is not
  // empty if some members will not receive the event. Must not submit events.
  virtual void on_done(const Error& error, std::string_view warning) = 0;
  // Offers the same result in the engine's form first. Returning true suppresses on_done().
  virtual bool takes_result(const events::Done&) { return false; }
  // Called after a refusal for lack of space, when it is this sender's turn. May submit events.
  virtual void on_space() = 0;

 private:
  friend class EventQueue;
  bool waits_ = false;
};

struct EventAdmission {
  enum class Status : std::uint8_t {
    queued,    // EventSender::on_done() follows, never during the call
    full,      // nothing happened; submit the event again from EventSender::on_space()
    finished,  // `error` is the result, and no callback follows
  };
  Status status = Status::queued;
  Error error = {};
};

}  // namespace starling::member
