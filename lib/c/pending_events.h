// PendingEvents: the events that wait for starling_next_events(). Guarded by the node's lock.
//
// Events are packed into one of two reused buffers, while the application reads the other in place.
// A rare or large event is an OwnedEvent instead, whose record only marks its turn.
#pragma once

#include <deque>
#include <functional>

#include "lib/c/base.h"
#include "node/state/checkpoints.h"

namespace starling::capi {

// A starling_event that owns its data.
struct OwnedEvent {
  starling_event fields{};  // the scalar fields
  std::string name, sender, payload, topic, id, cursor;
  Pairs pairs;
  std::vector<std::byte> buffer;  // if not empty, holds `fields.payload`, which replaces `payload`
  std::shared_ptr<const void> payload_owner;  // if set, does the same

  // Adds the pair "signer", unless `signer` is empty.
  void set_signer(std::string_view signer);
  std::size_t bytes() const;
};

// An event that refers to the caller's data.
struct EventView {
  starling_event fields{};  // the scalar fields
  std::string_view name, sender, payload, topic, id, cursor, signer;
  // If not null, keeps `payload` valid, which has any alignment and is followed by a NUL.
  const std::shared_ptr<const void>* payload_owner = nullptr;

  // Copies the data. A `buffer` that is not empty holds the payload, like `payload_owner`.
  OwnedEvent to_owned(std::vector<std::byte> buffer = {}) const;
};

// A user event without an order or a signer. `sender` must not contain a NUL.
struct PlainEvent {
  static constexpr std::size_t bytes_max = 16u << 10;  // of the name and the payload
  std::string_view name, sender, payload;
  std::uint64_t lamport_time = 0;
  bool coalesce = false;
};

// Returns true for the kinds that continue across a restart.
inline bool is_resumed(starling_event_kind kind) {
  return kind == STARLING_USER_EVENT || kind == STARLING_USER_EVENT_GAP ||
         kind == STARLING_OVERFLOW;
}

class PendingEvents {
 public:
  explicit PendingEvents(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  // Spreads the release of a large OwnedEvent::buffer over the following calls of pop().
  void release_in_steps() { releasing_.reserve(256); }
  // Frees another buffer in the same way, or at once if 256 are waiting. Does not allocate.
  void release(std::vector<std::byte> buffer);

  // From now on, the events of requests and a copy of STARLING_READY go to replies(). The open
  // requests bound that queue.
  void separate_replies();
  PendingEvents* replies() const { return replies_.get(); }  // may be null

  // From now on, the unordered user events of the sender `name` can be read ahead of their turn.
  void separate_own(std::string name) {
    own_name_ = std::move(name);
    own_ = std::make_unique<PendingEvents>(SIZE_MAX);
  }
  std::size_t own_bytes() const { return own_ ? own_->bytes_ : 0; }
  // Like pop(), but takes the oldest of those events, unless it is the only one. progress() counts
  // it in its turn. So that other events do not starve, a run of calls takes only the events that
  // were queued at its start, and ends with a pop().
  std::size_t pop_own_first(std::span<starling_event> out);

  // Queue the event. If bytes() is at an enforced limit, they count the event in a
  // STARLING_OVERFLOW event instead. The kinds that lib/include/starling/events.h guarantees are
  // never dropped; their sources bound them.
  void push(OwnedEvent event);
  void push_view(const EventView& event);  // not for STARLING_READY, keys or messages
  void push_plain(const PlainEvent& event);
  // Queues a successful completion that has no other fields.
  void push_success(starling_request id);
  // Moves the oldest events to `out` and returns their number, which is 0 only if the queue or
  // `out` is empty. Their data is valid until the next call.
  std::size_t pop(std::span<starling_event> out);
  // If set, receives each STARLING_ORDERED_* event as it is popped, also from replies(). It may add
  // events.
  std::function<void(const starling_event&)> on_ordered_read;

  // Enforces the limit until the next pop(). Otherwise the node's backpressure bounds the queue,
  // and a whole batch of events may exceed the limit.
  void enforce_limit() { enforced_ = true; }

  bool empty() const { return read_ == reading_.used && filling_.used == 0; }
  // Returns the size of the queued events that count towards the limit.
  std::size_t bytes() const { return bytes_ + own_bytes(); }
  std::size_t completions() const { return replies_ ? replies_->completions_ : completions_; }
  std::uint64_t dropped() const { return dropped_; }
  // Counts the user events and their gaps that were queued, and those that were removed.
  node::Checkpoints::Progress progress() const { return progress_; }

 private:
  struct Record;
  struct Details;
  struct Buffer {
    std::unique_ptr<char[]> data;
    std::size_t used = 0, capacity = 0;
  };
  struct Stored {
    OwnedEvent event;
    std::vector<starling_pair> pairs = {};
  };

  bool is_full() const { return enforced_ && bytes() >= bytes_max_; }
  char* reserve(std::size_t bytes);
  char* append(const Record& record);
  OwnedEvent& append_owned(OwnedEvent event);
  void drop(bool own);
  void release_read();
  void append_own_turn();
  void begin_read();
  std::size_t take(std::span<starling_event> out);
  starling_event take_owned();
  static starling_event unpack(char* at);

  const std::size_t bytes_max_;
  std::unique_ptr<PendingEvents> replies_, own_;
  std::string own_name_;
  std::size_t own_ahead_ = 0;  // turns whose events were read; another turn follows them
  std::size_t turns_end_ = 0;  // the end of the last record of turns in `filling_`
  std::uint64_t run_end_ = 0;  // see pop_own_first(); in the progress of `own_`, or 0
  Buffer filling_, reading_;
  std::size_t read_ = 0;  // bytes of `reading_`
  std::deque<Stored> owned_;
  std::size_t owned_read_ = 0;  // by the last pop()
  std::size_t bytes_ = 0, completions_ = 0;
  std::vector<std::vector<std::byte>> releasing_;
  bool enforced_ = false;
  std::uint64_t dropped_ = 0;
  node::Checkpoints::Progress progress_;
  OwnedEvent* overflow_ = nullptr;  // queued, and followed by no event that it could count
  OwnedEvent* keyring_ = nullptr;   // the newest queued STARLING_KEYS_CHANGED
};

}  // namespace starling::capi
