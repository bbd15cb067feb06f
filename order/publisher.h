// Publisher: the sender's side of total order. It has a topic's sequencer mark events, and gives
// them back with their stamps, ready to be gossiped.
//
// Datagrams may be lost, repeated or swapped; the sequencer may be busy, gone or replaced. So what
// was not confirmed is submitted again, always from the oldest event on, and one datagram of a
// topic is on its way at a time: this keeps the events of a sender in their order whatever happens.
// The sequencer knows an event by its sender's mark, so no repetition gives it a second place.
//
// An event ends in one of three ways. Marked: gossip it. Refused: no sequencer has it, nor will.
// Unknown: it was sent, and nobody has said what became of it, so it may still come. What is done
// then (an error, or another order) is the caller's business; members deliver an event once,
// whichever ways it takes.
//
// A machine without clock and I/O. Owned by an engine's owner, used by its thread.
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

// An event that is to be marked.
struct Publication {
  std::uint64_t token = 0;  // names it in what the owner is told
  std::string_view topic;
  std::string_view name;
  Bytes payload;
  bool coalesce = false;
  Hlc mark{};  // HybridClock::next; grows from event to event in a topic
  Duration timeout = std::chrono::seconds(5);
};

class Publisher {
 public:
  enum class Failure : std::uint8_t { refused, unknown };

  // What it asks and tells. May publish again, and do nothing else with the publisher.
  class Delegate {
   public:
    virtual ~Delegate() = default;
    // The member that marks this topic's events, as far as is known; empty: there is none. The
    // attempt grows with each member that does not answer, so that another one can be named.
    virtual std::string_view sequencer_of(std::string_view topic, std::uint32_t attempt) = 0;
    // Gossip it. The views end with the call.
    virtual void on_sequenced(std::uint64_t token, const StampedEvent& event) = 0;
    // `why` is a sentence.
    virtual void on_failure(std::uint64_t token, Failure failure, std::string_view why) = 0;
  };

  struct Options {
    std::string self;  // this member's name
    Duration repeat = std::chrono::milliseconds(200);
    std::uint32_t repeats_max = 5;  // without an answer, before another sequencer is tried
    std::size_t waiting_bytes_max = 4u << 20;
    std::uint32_t topics_max = 1'024;  // with events that wait
  };

  // Both outlive the publisher. The post does not call back: what a member sends to itself comes by
  // a queue, as everything does.
  Publisher(Options options, DirectSender& post, Delegate& owner);

  // The error is a sentence, and nothing was taken. The event leaves with the next turn().
  std::expected<void, std::string_view> publish(Instant now, const Publication& event);
  // Notes that are not for a publisher are ignored: False.
  bool on_direct_message(Instant now, Bytes note);
  // Sends, repeats and gives up. Call it when next_due() has come, and after each
  // on_direct_message().
  void turn(Instant now);
  // Instant::max(): nothing waits.
  Instant next_due() const;

  std::size_t waiting_bytes() const { return waiting_bytes_; }

 private:
  struct Waiting {
    std::uint64_t token = 0;
    Hlc mark{};
    Instant deadline{};
    bool coalesce = false;
    bool sent = false;
    std::string name;
    std::vector<std::byte> payload;
    std::size_t bytes() const { return sizeof(Waiting) + name.size() + payload.size(); }
  };
  // A topic with events that wait.
  struct Line {
    std::deque<Waiting> events;  // by mark
    Instant next_send = Instant::min();
    Instant next_deadline = Instant::max();  // not later than the first one
    Hlc in_flight{};                         // the last event of the datagram that is on its way
    std::uint32_t unanswered = 0;            // datagrams in a row
    std::uint32_t attempt = 0;
    std::uint32_t redirections = 0;  // since the last event was marked
    std::string redirected;          // who the sequencer is, by the word of another member
    std::optional<Refusal> refusal;  // the last one
  };
  // What the owner is told once nothing here is being changed.
  struct Outcome {
    Waiting event;
    std::string topic;
    std::optional<Failure> failure;
    std::string_view why;
    AcceptedEvent accepted{};
  };
  using Lines = std::map<std::string, Line, std::less<>>;

  void on_accepted(Instant now, const Accepted& note);
  void on_refused(Instant now, const Refused& note);
  void send(Instant now, const std::string& topic, Line& line);
  void expire(Instant now, const std::string& topic, Line& line);
  Waiting take(Line& line, std::deque<Waiting>::iterator event);
  void tell();

  Options options_;
  DirectSender* post_;
  Delegate* owner_;
  Lines lines_;
  std::size_t waiting_bytes_ = 0;
  std::vector<Outcome> outcomes_;
};

}  // namespace starling::order
