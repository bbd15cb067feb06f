// Early events: events in total order that are shown before the sequencer has given them a place.
//
// While a journal writes, its event can travel already. Whoever publishes it tells some members,
// and each that learns of it tells as many, once. That reaches nearly everybody; whom it misses
// gets the event in its place all the same. Until then it is tentative. It ends
//
//   delivered   as every event in total order is, with its token
//   void        its sender says that no sequencer has taken it; or a later one of that sender was
//               delivered, and a sequencer keeps their order; or nothing was heard for `patience`
//
// Nothing proves an early event but the cluster's own key, and Serf's members never see it.
//
// A machine without clock and I/O. Owned by an engine's owner, used by its thread.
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

// Nobody waits longer for a sequencer with an event that was shown.
inline constexpr Duration optimistic_time_max = std::chrono::minutes(1);

class OptimisticDelivery {
 public:
  // Views.
  struct Event {
    std::string_view topic, sender;
    Hlc mark{};  // its sender's: SubmittedEvent::mark
    std::string_view name;
    Bytes payload;
  };

  // What it asks and tells. Must not call back.
  class Delegate {
   public:
    virtual ~Delegate() = default;
    virtual bool is_delivered(std::string_view topic, std::string_view sender, Hlc mark) = 0;
    virtual void on_tentative(const Event& event) = 0;
    virtual void on_void(const Event& event) = 0;
  };

  struct Options {
    std::string self;  // this member's name
    // Members that each one tells: 98 of 100 learn of an event then, however many they are.
    std::uint32_t copies = 4;
    Duration patience = optimistic_time_max;
    std::size_t bytes_max = 1u << 20;  // of what is kept; beyond it nothing is shown early
    std::uint64_t bytes_per_second = 500'000;
  };

  // Both outlive it.
  OptimisticDelivery(Options options, DirectSender& post, Delegate& owner, Instant now);

  // Published here, and submitted to the sequencer.
  void tell(Instant now, std::string_view topic, const SubmittedEvent& event);
  // No sequencer has it, nor will.
  void withdraw(Instant now, std::string_view topic, Hlc mark);
  // `clock`: microseconds since 1970.
  void take(Instant now, Hlc clock, const OptimisticMessage& note, Bytes raw);
  // It is delivered now. True: it was shown before. `ordered`: by a sequencer, so none that its
  // sender has submitted earlier will follow.
  bool settle(std::string_view topic, std::string_view sender, Hlc mark, bool ordered = true);

  void turn(Instant now);
  Instant next_due() const { return next_due_; }
  std::size_t bytes() const { return bytes_; }

 private:
  // Topic, sender, mark.
  using Key = std::tuple<std::string, std::string, Hlc>;
  // A void one is kept until its time has come, so that late copies of the note do nothing.
  struct Shown {
    Instant until{};
    bool open = true;
    std::string name;
    std::vector<std::byte> payload;
  };

  bool show(Instant now, std::string_view topic, std::string_view sender,
            const SubmittedEvent& event);
  void annul(const Key& key, Shown& shown);
  void spread(Instant now, Bytes note);

  const Options options_;
  DirectSender& post_;
  Delegate& owner_;
  std::map<Key, Shown> all_;
  Instant next_due_ = Instant::max();  // not later than the first end, but for a second
  std::size_t bytes_ = 0;
  TokenBucket budget_;
};

}  // namespace starling::order
