// Ring: one io_uring instance, owned by one thread. Tags identify its completions.
//
// The ring uses SINGLE_ISSUER and DEFER_TASKRUN. The thread that calls start() becomes the owner,
// and the kernel runs completion work only inside that thread's calls. SQPOLL is not used, because
// its kernel thread occupies a core (measured: 20 times slower on two cores).
//
// Any thread may create and destroy a Ring. After start(), only the owner may operate on it.
#pragma once

#include <liburing.h>

#include <expected>
#include <memory>
#include <optional>
#include <string>

#include "core/base/time.h"
#include "wire/base/check.h"

namespace starling::io {

// Identifies the operation that a completion belongs to. Stored in the entry's `user_data`.
struct RingTag {
  enum class Kind : std::uint8_t {
    ignored,  // a cancellation, whose result is not needed
    wake,     // the read of the wakeup eventfd
    receive,  // the multishot receive of datagrams
    send,     // a single datagram; completes only on failure
    // a run of datagrams (segmentation.h); completes only on failure. `slot` is the run's index,
    // and `serial` identifies the send() call.
    send_run,
    accept,  // slot: index of the pending accept
    // For this and the following kinds, `slot` is the stream's row in StreamRows and `serial` is
    // that row's serial.
    connect,
    read,
    write,
    writable,
  };
  Kind kind = Kind::ignored;
  std::uint16_t slot = 0;
  std::uint32_t serial = 0;

  // Encodes the tag as `user_data`.
  std::uint64_t packed() const {
    return std::uint64_t{serial} << 32 | std::uint64_t{slot} << 8 |
           static_cast<std::uint64_t>(kind);
  }
  // Decodes the result of packed().
  static RingTag from(std::uint64_t packed) {
    return {static_cast<Kind>(packed & 0xff), static_cast<std::uint16_t>((packed >> 8) & 0xffff),
            static_cast<std::uint32_t>(packed >> 32)};
  }
};

class Ring {
 public:
  // Checks that this process can use io_uring by running a no-op on a small ring. Returns nullopt
  // if it can, and otherwise the failed system call and its error. Thread-safe.
  static std::optional<std::string> unsupported_reason();

  // Creates a ring that is disabled until start(). It has 256 submission and 8192 completion
  // entries, or fewer if the limit on locked memory requires that. The error gives the cause of the
  // io_uring_setup failure.
  static std::expected<std::unique_ptr<Ring>, std::string> create();
  ~Ring();
  Ring(const Ring&) = delete;
  Ring& operator=(const Ring&) = delete;

  // Returns the liburing handle, which this object owns.
  io_uring* get() { return &ring_; }
  // Return the number of entries in the submission queue and in the completion queue.
  unsigned submissions_max() const { return ring_.sq.ring_entries; }
  unsigned completions_max() const { return ring_.cq.ring_entries; }

  // Enables the ring and makes the calling thread its owner. Call it once, before prepare().
  void start();
  // Returns true after start().
  bool started() const { return started_; }
  // Returns true if the calling thread is the one that called start().
  bool owned_by_this_thread() const;

  // Returns a submission entry tagged with `tag` for the caller to fill in; never null. If the
  // queue is full, the prepared entries are submitted first.
  io_uring_sqe* prepare(RingTag tag);
  // Returns true if prepared entries have not been submitted yet.
  bool unsubmitted() { return io_uring_sq_ready(&ring_) > 0; }
  // Submits the prepared entries and runs the kernel's deferred work, in one system call.
  void submit() { io_uring_submit_and_get_events(&ring_); }
  // Calls submit() only if entries are prepared, work is deferred, or completions have overflowed.
  void refresh();
  // Submits the prepared entries, then blocks until a completion arrives or `at_most` has elapsed.
  // `at_most` must not be negative. The kernel accounts the time as idle, not as I/O wait.
  void wait(Duration at_most);
  // Returns true if completions are waiting for take().
  bool completed() { return io_uring_cq_ready(&ring_) > 0; }

  // Consumes up to completions_max() completions and calls `on_completion(tag, result, flags)` for
  // each. A negative `result` is a negated errno value. The callback may prepare new entries.
  template <class OnCompletion>
  void take(OnCompletion&& on_completion) {
    for (unsigned i = 0; i < completions_max(); ++i) {
      io_uring_cqe* cqe = nullptr;
      if (!next(cqe)) return;
      const RingTag tag = RingTag::from(cqe->user_data);
      const int result = cqe->res;
      const unsigned flags = cqe->flags;
      io_uring_cqe_seen(&ring_, cqe);
      on_completion(tag, result, flags);
    }
  }

  // Cancels all operations and waits for them to end. Afterwards the owner may only call take().
  void cancel_all();

 private:
  Ring() = default;
  bool next(io_uring_cqe*& cqe);

  io_uring ring_{};
  bool open_ = false;
  bool started_ = false;
  int owner_ = 0;
};

}  // namespace starling::io
