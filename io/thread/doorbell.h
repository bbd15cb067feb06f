// Doorbell: a cross-thread notification that work is pending.
//
// It consists of an eventfd, which a poll loop can wait on, and a flag that lets ring() skip the
// system call while a notification is pending. Any thread may call ring(). One thread, the
// consumer, calls acknowledge() and then processes the work. Several calls of ring() can result in
// one wakeup, and wakeups can be spurious.
#pragma once

#include <atomic>

#include "core/base/time.h"
#include "io/file.h"

namespace starling::io {

class Doorbell {
 public:
  // Creates the eventfd. Check open() before use.
  Doorbell();
  Doorbell(const Doorbell&) = delete;
  Doorbell& operator=(const Doorbell&) = delete;

  // Returns false if the eventfd could not be created, for example for lack of descriptors.
  bool open() const { return event_.open(); }
  // Returns the eventfd, which the Doorbell owns. It is readable from ring() until acknowledge().
  int descriptor() const { return event_.descriptor(); }

  // Notifies the consumer. Thread-safe and non-blocking. Writes made before ring() are visible to
  // the consumer after the acknowledge() that clears this ring.
  void ring();
  // Clears the notification. The consumer must call it before checking for work, never after, so
  // that work that arrives during the check rings the bell again.
  void acknowledge();
  // Blocks until the bell is rung or `at_most` has elapsed, and returns true if it is rung. Does
  // not clear the notification. `at_most` must not be negative; it is rounded up to milliseconds
  // and capped at one hour. A signal ends the wait early. Called by the consumer.
  bool wait(Duration at_most) const;

 private:
  File event_;
  std::atomic<bool> rung_ = false;
};

}  // namespace starling::io
