// The types through which an application publishes and consumes ordered events
// (node/order/ordering.h).
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/time.h"
#include "node/order/cursor.h"
#include "node/order/topic_marks.h"
#include "node/payload_digest.h"

namespace starling::order {

// A reading of both clocks. The cluster time may be wrong or jump; no guarantee of FIFO, causal or
// total order depends on it.
struct Now {
  Instant at{};
  std::uint64_t wall_us = 0;  // the cluster time, in microseconds since 1970
};

// An event to publish. The views need to stay valid only during the call.
struct Publication {
  Order order = Order::fifo;
  std::string_view topic;  // at most topic_bytes_max bytes; "@" is the sender's own topic
  std::string_view name;
  Bytes payload;
  bool starling_only = false;  // accept an event that is too large for Serf members

  // The next four fields apply to total order only.
  // An idempotency key of at most client_id_bytes_max bytes. While the journal retains an event
  // with this key and topic, a further one is not sequenced and gets the first one's position.
  std::string_view client_id;
  // Zero selects 5 s; capped at an hour. Without the next two options, it restarts whenever the
  // queue to the sequencer advances.
  Duration timeout{};
  bool fallback = false;    // after the timeout, send the event in FIFO order instead of failing
  bool optimistic = false;  // also deliver the event as tentative; timeout at most a minute

  // The payload stays valid until the outcome, so the call need not copy it.
  bool borrowed = false;
};

// The result of a publication or a commit.
struct Outcome {
  std::string_view error;     // for the user; empty on success. Valid during the callback
  bool uncertain = false;     // with an error: the request may still take effect
  Order order = Order::none;  // the order actually used
  GroupId group{};            // total order only, as are the next two
  Position position;
  bool duplicate = false;                 // an earlier event had the same client id
  std::uint64_t timestamp = 0;            // other orders only: the event's id
  std::uint64_t serf_members_missed = 0;  // Serf members that will not receive the event
};

// Receives outcomes. Ordering keeps the object alive while it has requests pending.
class OutcomeListener {
 public:
  virtual ~OutcomeListener() = default;
  // Called once per accepted request, with the request's tag, and never during the call that made
  // the request. May make further requests.
  virtual void on_outcome(std::uint64_t tag, const Outcome& outcome) = 0;
};

// What a consumer receives.
struct Delivery {
  enum class Kind : std::uint8_t {
    event,
    gap,        // events are gone
    tentative,  // an optimistic event that awaits its sequencer
    voided,     // a tentative event was refused, or was not sequenced within a minute
    // No event, but Consumer::cursor() has changed: the consumer's start is now known, or it has
    // passed events of other topics. At most one a second, apart from the start.
    progress,
  };
  Kind kind = Kind::event;
  // For a gap: `total` if the events were in a sequencer's log, otherwise `fifo`.
  Order order = Order::none;
  std::string_view topic;   // for a gap: the subscription's topic
  std::string_view sender;  // for a gap: empty unless all missing events are one sender's
  std::string_view name;
  Bytes payload;
  LamportTime time{};  // 0 for an event that was read from the journal

  // Total order only. The position of the event, or the end of the gap. The batch's token has been
  // verified.
  GroupId group{};
  Position position;
  Position after;  // gap only: the consumer's position before the gap
  // Gap only: an upper bound on the missing events, counting all topics; 0 if unknown.
  std::uint64_t missed = 0;

  // Microseconds since 1970: the sequencer's clock for a sequenced event. Otherwise it is the
  // sender's hybrid logical clock, and serves as the event's id.
  std::uint64_t timestamp = 0;
  std::uint64_t tentative_id =
      0;              // the id of the event's tentative or FIFO copy, if it may have one
  bool late = false;  // an event that may have to follow this one has been delivered first
  bool already_delivered = false;  // this member has delivered a copy as an ordinary user event
  std::string_view signer = {};    // set by OrderOptions::authorize; valid as long as the Ordering
  // If not null, a copy of this pointer keeps `payload` valid; see Host::share_buffer().
  const std::shared_ptr<const void>* payload_owner = nullptr;

  bool sequenced() const {
    return order == Order::total && (kind == Kind::event || kind == Kind::gap);
  }
};
// Appends the id of an event, or of the end of a total order gap, to `out`.
void append_id(const Delivery& delivery, std::string& out);

// Returns true if a delivery of `entry` may keep the batch's buffer instead of a copy. The buffer's
// NUL must follow the payload, and a small event must not retain a large batch.
inline bool may_share(const Batch& batch, const BatchEntry& entry) {
  return entry.payload.data() + entry.payload.size() ==
             batch.entries.data() + batch.entries.size() &&
         needs_digest(entry.payload) && 2 * entry.payload.size() > batch.entries.size();
}

// The circumstances in which OrderOptions::authorize decides on an event.
struct Authorization {
  enum class Stage : std::uint8_t {
    publish,   // a local client submits the event
    receive,   // the event enters the local log; once per received event
    sequence,  // the leader is about to assign a position
    read,      // a consumer reads a sequenced event, possibly long afterwards
  };
  Stage stage{};
  std::string_view client_id = {};
  bool has_copy = false;  // the event is optimistic, or may fall back to FIFO order
  // For `sequence`: the journal has dropped events up to this time since 1970, or 0.
  std::uint64_t dropped_us = 0;
};

inline constexpr std::size_t consumer_name_bytes_max = 128;
// A journal stores each reservation (see Sequencer) under this text and its topic prefix, among the
// names of consumers. Deleting that name releases it. No consumer may have such a name.
inline constexpr std::string_view reservation_name = "prefix:";

struct Subscription {
  std::string topic;  // empty: all topics
  // Where to start. The default is the next event. `oldest` is the oldest retained one.
  std::optional<Cursor> after = {};
  bool oldest = false;
  // The name of a durable consumer, at most consumer_name_bytes_max bytes. In each log for which
  // the name has a committed position (Ordering::commit), that position replaces the start. In the
  // other logs, the leader commits the start before the first progress delivery.
  std::string name = {};
  bool optimistic = false;  // also deliver tentative and void events
  bool total_only = false;  // omit FIFO, causal and time order events and their gaps
  // Called from Ordering::poll() when next() has returned nullptr and may now return more. It may
  // call next(), and may create and destroy consumers.
  std::function<void()> on_ready = {};
  // Called from Ordering::poll() when a fetch has completed. It must not create or destroy
  // consumers.
  std::function<void()> on_fetched = {};
  // For a consumer that resumes before it had a position in any group: the time since its first
  // subscription. It starts at that time, where `after` would start at the beginning.
  std::optional<Duration> age = {};
  // The member's checkpoints wait for Consumer::local_read(). If the member has resumed, it
  // therefore delivers again what the consumer lacks, and `after` causes no gap in the local log.
  bool checkpointed = false;
};

// A reader of one subscription. It reads at its own pace: from the member's recent events, or else
// from the sequencer's journal. Must be destroyed before its Ordering.
class Consumer {
 public:
  virtual ~Consumer() = default;
  // Returns the next delivery, or nullptr if none is available yet. The delivery and its views are
  // valid until the next call.
  virtual const Delivery* next() = 0;
  // Like next(), for the deliveries that are in no journal. Use it to save them before an exit.
  virtual const Delivery* next_local() = 0;
  // Returns how many of Ordering::local_entries() the consumer has passed, after it has skipped
  // those of other topics.
  virtual std::uint64_t local_read() = 0;
  // The cursor after the last delivery. Store it once that delivery has been consumed.
  virtual Cursor cursor() const = 0;
  // Returns true if cursor() consists of just the last delivery's id.
  virtual bool cursor_is_id() const = 0;
  // The number of events, of all topics, between the cursor and the newest known event.
  virtual std::uint64_t lag() const = 0;
  // The memory of the fetched events that it has not passed yet. It can change in next(), and
  // before Subscription::on_fetched is called.
  virtual std::size_t fetched_bytes() const = 0;
  // Appends the text of cursor() to `out`, without an allocation of its own.
  virtual void append_cursor(std::string& out) const = 0;
};

// What a member needs to continue its own deliveries in another run.
struct SavedOrder {
  // The last delivered FIFO or causal event of one run of a sender.
  struct Run {
    std::uint64_t id = 0;
    std::uint64_t number = 0;  // 0: the member has forgotten the run
    // Set to the time of its sending while the member's next causal event depends on it directly.
    std::optional<Instant> in_frontier = {};
  };
  std::vector<Run> runs = {};
  Cursor cursor = {};  // in the logs of the sequencers
  // The topics that have had FIFO, causal or time order events, one for each mark.
  std::vector<TopicHash> local_topics = {};
  // The highest timestamps of an event that has followed a missing one, and of a causal event. An
  // event below both is late.
  std::pair<std::uint64_t, std::uint64_t> late_below = {};
  // When the earlier run joined, unless it was always alone, and when it saved this state.
  std::optional<Instant> joined_at = {};
  Instant saved_at{};
  bool trails = false;  // that run may have delivered further events
};

enum class SequencerState : std::uint8_t {
  none,      // this member is not a sequencer
  starting,  // it is waiting for peers or for its journal
  standby,   // another sequencer is the leader
  serving,
  failing,  // its journal reports an error
};
std::string_view to_text(SequencerState state);

// Totals since the start.
struct OrderCounters {
  std::uint64_t published = 0;         // events acknowledged to local publishers
  std::uint64_t publish_failures = 0;  // accepted, but refused by the sequencer or timed out
  std::uint64_t fallbacks = 0;         // sent in FIFO order because no sequencer responded
  std::uint64_t delivered = 0;         // events delivered to this member
  std::uint64_t gaps = 0;              // gaps delivered to this member or to any of its consumers
  std::uint64_t fetches = 0;           // reads from a sequencer's journal
  std::uint64_t rejected = 0;          // received messages that were malformed or not authentic
  std::uint64_t sequenced = 0;         // this and the following: as the leader
  std::uint64_t duplicates = 0;        // submissions that had been sequenced before
  std::uint64_t appends = 0;
  std::uint64_t append_nanoseconds = 0;
  std::uint64_t journal_errors = 0;
  std::uint64_t elections = 0;  // times that this member became the leader
};

struct OrderStatus {
  struct Group {
    GroupId id{};
    std::string topics;
    std::string leader;  // empty if no leader has been heard for three seconds
    Position head;       // the newest known position
  };
  struct Topic {
    std::string name;
    std::string last;       // the id of the last delivered event
    std::string sequencer;  // the leader of its group, if any
    std::uint64_t events = 0;
  };
  struct NamedConsumer {
    std::string name;
    Position position;
    std::uint64_t lag = 0;  // events of all topics
  };

  OrderCounters counters;
  std::vector<Group> groups;
  std::vector<Topic> topics;       // up to 4,096; a new topic replaces the least recently used
  std::uint64_t held_back = 0;     // causal and time order events that wait
  std::uint64_t pending = 0;       // local publications without an outcome
  std::uint64_t consumers = 0;     // local consumers
  std::uint64_t consumer_lag = 0;  // the largest Consumer::lag() among them
  std::uint64_t waiting = 0;       // consumers, and the member itself, that wait for a journal

  SequencerState sequencer = SequencerState::none;
  std::string sequencer_detail;     // the leader's name, or the journal's error
  std::uint64_t journal_bytes = 0;  // this and the following: only while serving
  std::uint64_t journal_events = 0;
  std::vector<NamedConsumer> named_consumers;
};

}  // namespace starling::order
