// The sending side of total order: submits events to the topic's sequencer and returns them
// stamped, ready for gossip.
//
// Datagrams may be lost, duplicated or reordered, and the sequencer may be busy, down or replaced.
// Unacknowledged events are resubmitted, oldest first, with one datagram per topic in flight, which
// preserves the sender's order. The sequencer deduplicates by the sender's timestamp.
//
// An event ends as sequenced, refused (it will never be sequenced) or unknown (it was sent without
// a response and may still be delivered). The caller then reports an error or falls back to another
// order; members deliver an event only once either way.
//
// A sans-I/O state machine, used by the application's thread.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/base/time.h"
#include "order/direct_sender.h"
#include "order/messages.h"

namespace starling::order {

// An event to be sequenced.
struct Publication {
  std::uint64_t token = 0;  // request id, passed to the delegate
  std::string_view topic;
  std::string_view name;
  Bytes payload;
  bool coalesce = false;
  Hlc hlc{};  // from HybridClock::next; increasing within a topic
  Duration timeout = std::chrono::seconds(5);
};

class Publisher {
 public:
  enum class Failure : std::uint8_t { refused, unknown };

  // Callbacks may call publish(), but no other method of the publisher.
  class Delegate {
   public:
    virtual ~Delegate() = default;
    // Returns the topic's sequencer, or empty if none is known. `attempt` increases each time a
    // sequencer does not respond or cannot serve, so that the delegate can return another one.
    virtual std::string_view sequencer_of(std::string_view topic, std::uint32_t attempt) = 0;
    // The delegate must gossip the event. The views are valid only during the call.
    virtual void on_sequenced(std::uint64_t token, const StampedEvent& event) = 0;
    // `why` is a user-facing message.
    virtual void on_failure(std::uint64_t token, Failure failure, std::string_view why) = 0;
  };

  struct Options {
    std::string self;  // this member's name
    Duration repeat = std::chrono::milliseconds(200);
    std::uint32_t repeats_max = 5;  // retries before another sequencer is tried
    std::size_t waiting_bytes_max = 4u << 20;
    std::uint32_t topics_max = 1'024;  // with pending events
  };

  // Both references must outlive the publisher. The sender must not call back synchronously, even
  // for messages to the local member.
  Publisher(Options options, DirectSender& post, Delegate& delegate);

  // Queues the event for the next poll, or returns a user-facing error.
  std::expected<void, std::string_view> publish(Instant now, const Publication& event);
  // Returns false if the message is not for a publisher.
  bool on_direct_message(Instant now, Bytes message);
  // Sends, retries and expires events. Call at next_due() and after each on_direct_message().
  void poll(Instant now);
  // Instant::max() if no event is pending.
  Instant next_due() const;

  std::size_t waiting_bytes() const { return waiting_bytes_; }

 private:
  struct Waiting {
    std::uint64_t token = 0;
    Hlc hlc{};
    Instant deadline{};
    bool coalesce = false;
    bool sent = false;
    std::string name;
    std::vector<std::byte> payload;
    std::size_t bytes() const { return sizeof(Waiting) + name.size() + payload.size(); }
  };
  // A topic with pending events.
  struct Line {
    std::deque<Waiting> events;  // by timestamp
    Instant next_send = Instant::min();
    Instant next_deadline = Instant::max();  // not later than the first deadline
    Hlc in_flight{};                         // the last event of the datagram in flight
    std::uint32_t unanswered = 0;            // consecutive datagrams without a response
    std::uint32_t attempt = 0;
    std::uint32_t redirections = 0;  // since the last sequenced event
    std::string redirected;          // the sequencer named in a redirect
    std::optional<Refusal> refusal;  // the most recent one
  };
  // A result that is reported to the delegate once the state is consistent.
  struct Outcome {
    Waiting event;
    std::string topic;
    std::optional<Failure> failure;
    std::string_view why;
    AcceptedEvent accepted{};
  };
  using Lines = std::map<std::string, Line, std::less<>>;

  void on_accepted(Instant now, const Accepted& message);
  void on_refused(Instant now, const Refused& message);
  void send(Instant now, const std::string& topic, Line& line);
  void expire(Instant now, const std::string& topic, Line& line);
  Waiting take(Line& line, std::deque<Waiting>::iterator event);
  void report_outcomes();

  Options options_;
  DirectSender* post_;
  Delegate* delegate_;
  Lines lines_;
  std::size_t waiting_bytes_ = 0;
  std::vector<Outcome> outcomes_;
};

}  // namespace starling::order
