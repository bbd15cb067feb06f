// Optimistic delivery: delivers total order events as tentative before they are sequenced.
//
// While the journal writes, the publisher pushes the event to a few peers, each of which forwards
// it once. This reaches nearly all members; the rest still receive the sequenced event. A tentative
// event becomes:
//
//   confirmed   when it is delivered in total order, with its token
//   void        when its sender withdraws it, a later event of that sender is delivered (the
//               sequencer preserves each sender's order), or the timeout expires
//
// Only the gossip key authenticates tentative events, and Serf peers never receive them.
//
// A sans-I/O state machine, used by the application's thread.
#pragma once

#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "core/base/time.h"
#include "core/base/token_bucket.h"
#include "order/direct_sender.h"
#include "order/messages.h"

namespace starling::order {

// The longest time that a tentative event waits to be sequenced.
inline constexpr Duration optimistic_time_max = std::chrono::minutes(1);

class OptimisticDelivery {
 public:
  // Holds views.
  struct Event {
    std::string_view topic, sender;
    Hlc hlc{};  // the sender's timestamp, as in SubmittedEvent
    std::string_view name;
    Bytes payload;
  };

  // Callbacks must not call into this object.
  class Delegate {
   public:
    virtual ~Delegate() = default;
    virtual bool is_delivered(std::string_view topic, std::string_view sender, Hlc hlc) = 0;
    virtual void on_tentative(const Event& event) = 0;
    virtual void on_void(const Event& event) = 0;
  };

  struct Options {
    std::string self;  // this member's name
    // The fan-out. Four reaches 98 % of the members at any cluster size.
    std::uint32_t copies = 4;
    Duration timeout = optimistic_time_max;
    std::size_t bytes_max = 1u << 20;  // beyond this, events are not delivered as tentative
    std::uint64_t bytes_per_second = 500'000;
  };

  // Both references must outlive this object.
  OptimisticDelivery(Options options, DirectSender& post, Delegate& delegate, Instant now);

  // Spreads a local event that has been submitted to the sequencer.
  void publish(Instant now, std::string_view topic, const SubmittedEvent& event);
  // Voids a local event that will never be sequenced.
  void withdraw(Instant now, std::string_view topic, Hlc hlc);
  // `clock`: microseconds since 1970.
  void take(Instant now, Hlc clock, const OptimisticMessage& message, Bytes raw);
  // Call when the hold-back queue delivers an event. Returns whether the event was tentative.
  // `ordered` means that the event was sequenced. Its sender's earlier tentative events in the
  // topic then become void, because they can no longer be sequenced.
  bool settle(std::string_view topic, std::string_view sender, Hlc hlc, bool ordered = true);

  void poll(Instant now);
  Instant next_due() const { return next_due_; }
  std::size_t bytes() const { return bytes_; }

 private:
  // Topic, sender and timestamp.
  using Key = std::tuple<std::string, std::string, Hlc>;
  // A void event is kept until it expires, so that late duplicates are ignored.
  struct Shown {
    Instant until{};
    bool open = true;
    std::string name;
    std::vector<std::byte> payload;
  };

  bool show(Instant now, std::string_view topic, std::string_view sender,
            const SubmittedEvent& event);
  void annul(const Key& key, Shown& shown);
  void spread(Instant now, Bytes message);

  const Options options_;
  DirectSender& post_;
  Delegate& delegate_;
  std::map<Key, Shown> all_;
  Instant next_due_ = Instant::max();  // at most a second after the first expiry
  std::size_t bytes_ = 0;
  TokenBucket budget_;
};

}  // namespace starling::order
