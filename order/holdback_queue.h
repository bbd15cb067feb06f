// The hold-back queue: delivers ordered events once their predecessors have been delivered.
//
// Gossip delivers events in any order. An ordered event's stamp (wire/stamp.h) names its
// predecessor in its chain and, in causal order, the events that its sender had delivered. Topics
// are independent.
//
// Events sent before this member joined never arrive. Clock skew makes it uncertain whether a
// predecessor stamped within seconds of the join is one of them, so the queue waits only
// `settle_time` for it. Larger skew is estimated from a chain's first event. For a later
// predecessor, the queue waits `gap_time`, then reports a gap and continues. In total order there
// is no such timeout: the predecessor is fetched from the sequencer (see missing()).
//
// Single-threaded. When the held events exceed `held_bytes_max`, the queue stops waiting early and
// reports a gap. In total order it instead drops the newest events, which can be fetched again.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "core/base/time.h"
#include "order/hlc.h"
#include "wire/stamp.h"

namespace starling::order {

struct HoldbackLimits {
  std::size_t held_bytes_max = 4u << 20;
  std::size_t chains_max = 16'384;
  Duration gap_time = std::chrono::seconds(30);
  Duration settle_time = std::chrono::seconds(3);
  // In timestamp order, how long an event is held after its timestamp, so that gossip and
  // anti-entropy can deliver older events first.
  Duration time_delay = std::chrono::milliseconds(1'400);
};

// An ordered event, as received or delivered. Holds views.
struct OrderedEvent {
  Bytes raw_stamp;
  Stamp stamp;  // decoded from raw_stamp
  LamportTime time{};
  std::string_view name;
  Bytes payload;
  bool already_delivered = false;  // already delivered as a plain event, before its stamp arrived
  bool late = false;               // timestamp order: newer events were delivered first
};

// The lost events of a chain: those with ids between `after` and `before`, both exclusive.
struct Gap {
  Order order{};
  std::string_view topic;
  std::string_view sender;  // empty in total order
  Hlc after{}, before{};    // `after` is 0 if all events before `before` were lost
};

class HoldbackQueue {
 public:
  // Callbacks may call only const methods of the queue.
  class Reader {
   public:
    virtual ~Reader() = default;
    virtual void on_event(const OrderedEvent& event) = 0;
    virtual void on_gap(const Gap& gap) = 0;
  };

  HoldbackQueue(const HoldbackLimits& limits, Reader& reader) : limits_(limits), reader_(reader) {}
  HoldbackQueue(const HoldbackQueue&) = delete;
  HoldbackQueue& operator=(const HoldbackQueue&) = delete;

  // Records that the member joined or started a cluster at `clock` (microseconds since 1970). Until
  // then, no events are expected. Clock steps are detected from the first poll on.
  void joined(Hlc clock) { since_ = clock; }

  // Delivers the event and any that it unblocks, or holds it back.
  void take(Instant now, Hlc clock, const OrderedEvent& event);
  // Processes expired waits.
  void poll(Instant now, Hlc clock);
  Instant next_due() const {
    const Instant chains = dues_.empty() ? Instant::max() : dues_.begin()->at;
    return time_dues_.empty() ? chains : std::min(chains, time_dues_.begin()->at);
  }

  // ---- total order

  struct Missing {
    std::string topic;
    Hlc after{};  // last delivered id, or clock_request_hlc (order/messages.h)
  };
  // The topics to fetch from the sequencer.
  std::vector<Missing> missing() const;
  // Reports that the sequencer retains no events up to `until` other than those received.
  void lost(std::string_view topic, Hlc until);
  // Sets the topic's newest id, as reported by the sequencer. After resume(), missing() lists the
  // topic until this is called.
  void ends(std::string_view topic, Hlc last);
  // Schedules a fetch for a known topic in which events may have been missed.
  void recheck(std::string_view topic);
  // Records an unverified hint that an event exists: a head reported by a peer, or an event with an
  // invalid token. Schedules a fetch unless the event has arrived. Hints are kept for at most 256
  // unknown topics; a hint beyond that discards the earlier ones.
  void hint_head(std::string_view topic, Hlc hlc);
  // Sets the start position of a topic that is known only from hint_head(), and ignores other
  // topics. The position is this member's join time, converted to the sequencer's clock. `there` is
  // that clock's current time, in microseconds since 1970. `last` is the topic's head, or 0 if the
  // sequencer does not know the topic.
  void begins(Instant now, Hlc clock, std::string_view topic, Hlc there, Hlc last);
  // Stops waiting for the predecessors of the first held event, or for a topic known only from
  // hint_head().
  void skip(std::string_view topic);
  // Whether this event has been received, delivered or not.
  bool has(std::string_view topic, Hlc hlc) const;
  // Whether an event was recently delivered. `submitted` is the timestamp that its sender assigned.
  bool delivered(std::string_view topic, std::string_view sender, Hlc submitted) const;
  // Restores a topic's position after a restart.
  void resume(std::string_view topic, Hlc delivered);
  // The last delivered id of each total order topic.
  std::vector<std::pair<std::string, Hlc>> positions() const;
  // Like positions(), but including held events. A sequencer must not reuse these ids.
  std::vector<std::pair<std::string, Hlc>> heads() const;

  // ---- publishing

  // Returns the dependencies of a new causal event, sorted by chain: the last delivered event of
  // each chain, unless another delivered event already depends on it. Events older than `gap_time`
  // are added only while the list has fewer than 16 entries.
  std::vector<Dependency> frontier(std::string_view topic, Hlc clock) const;
  // The highest plausible timestamp delivered in a topic.
  Hlc greatest(std::string_view topic) const;

  // ---- introspection

  struct TopicState {
    std::string topic;
    Hlc last{};  // last delivered
    std::uint64_t delivered = 0, gaps = 0;
    std::size_t held = 0;
    std::string waits_for;  // human-readable; empty if no event is held
  };
  std::vector<TopicState> topics() const;
  std::size_t held_bytes() const { return held_bytes_; }

 private:
  struct Held {
    std::vector<std::byte> raw_stamp;
    std::string name;
    std::vector<std::byte> payload;
    LamportTime time{};
    bool already_delivered = false;
    Instant due{};        // when to stop waiting; max: never
    bool forced = false;  // the wait has ended

    // Approximate, including overhead.
    std::size_t bytes() const { return raw_stamp.size() + name.size() + payload.size() + 256; }
  };
  struct Topic {
    std::string name;
    std::uint32_t number = 0;
    std::uint32_t chains = 0;
    std::map<ChainId, Hlc> frontier;
    Hlc greatest{}, last{};
    std::uint64_t delivered = 0, gaps = 0;
    // Timestamp order: keyed by timestamp and sender.
    std::map<std::pair<Hlc, std::string>, Held> by_time;
    std::pair<Hlc, std::string> last_by_time;  // key of the last delivered event
  };
  struct Chain {
    ChainId id{};
    Order order{};
    Topic* topic = nullptr;
    std::string sender;
    Hlc done{};    // delivered up to here
    Hlc seen{};    // highest id received
    Hlc begun{};   // initial `done` of a topic known from hint_head(); not an event id
    Hlc silent{};  // events up to this id were skipped without a gap, as they may predate the join
    // This member's join time on the clock that stamps this chain. The estimate can be too early. 0
    // if unknown.
    Hlc joined{};
    // Set if the sequencer reported the events up to `done` as lost: the last id that was delivered
    // before them.
    std::optional<Hlc> lost_after;
    Hlc old{};  // timestamp order: highest delivered id that was evicted from recent_
    std::map<Hlc, Held> held;
    std::optional<ChainId> waits_for;  // the chain that blocks the first held event
    std::uint64_t used = 0;            // logical time of last use
  };
  struct Due {
    Instant at;
    ChainId chain;
    Hlc hlc;
    auto operator<=>(const Due&) const = default;
  };
  struct TimeDue {
    Instant at;
    std::uint32_t topic;
    std::pair<Hlc, std::string> sort_key;
    auto operator<=>(const TimeDue&) const = default;
  };
  struct Recent {
    std::uint64_t identity = 0;
    ChainId chain{};  // timestamp order only
    Hlc hlc{};
  };
  // The reason an event is blocked: its predecessor, or an event of another chain.
  struct Wait {
    bool any = false;
    bool surely_sent = false;  // sent after this member joined, so it should arrive
    std::optional<ChainId> other;
  };

  Chain* total_chain(std::string_view topic);
  const Chain* total_chain(std::string_view topic) const;
  Topic& topic_of(std::string_view name);
  Chain& chain_for(const Stamp& stamp);
  void forget_chains();
  void forget_if_unused(Topic& topic);
  // Whether a timestamp is plausible. One wrong clock must not move all others.
  bool is_plausible(Hlc hlc) const { return to_number(hlc) <= to_number(clock_) + hlc_lead_max; }
  void set_clock(Instant now, Hlc clock);
  void compare_clocks(Chain& chain, Hlc hlc) const;
  // Whether a predecessor named by this chain was sent before this member joined.
  bool surely_before_us(const Chain& chain, Hlc hlc) const;
  bool maybe_before_us(const Chain& chain, Hlc hlc) const;
  Wait wait_of(const Chain& chain, const Stamp& stamp) const;
  void hold(Instant now, Chain& chain, const OrderedEvent& event, const Wait& wait);
  void wait_for(ChainId other, Chain& chain);
  void stop_waiting(Chain& chain);
  void release(Chain& chain, std::map<Hlc, Held>::iterator at);
  bool deliver_ready(Chain& chain);
  void advance(ChainId first);
  void skip_to(ChainId first, Hlc up_to);
  void begin_topic(Chain& chain);
  void update_missing(const Chain& chain);
  void deliver_gap(const Chain& chain, Hlc after, Hlc before);
  void deliver(Chain& chain, const OrderedEvent& event);
  bool delivered_before(const Stamp& stamp);
  void take_by_time(Instant now, Hlc clock, Chain& chain, const OrderedEvent& event);
  void deliver_by_time(Topic& topic, const std::pair<Hlc, std::string>& up_to);
  void make_space();

  const HoldbackLimits limits_;
  Reader& reader_;
  std::optional<Hlc> since_;
  Hlc clock_{};
  Instant now_{};
  std::unordered_map<ChainId, Chain> chains_;
  std::map<std::string, Topic, std::less<>> topics_;
  std::unordered_map<std::uint32_t, Topic*> topic_numbers_;
  std::set<std::string> missing_;                          // total order topics
  std::map<std::string, Hlc, std::less<>> hinted_topics_;  // total order topics without a chain
  std::unordered_map<ChainId, std::set<ChainId>> waiting_for_;  // blocked chains, by blocking chain
  std::set<Due> dues_;
  std::set<TimeDue> time_dues_;
  // Recently delivered events. An event can arrive twice: stamped by its sender and by a sequencer.
  std::unordered_set<std::uint64_t> recent_;
  std::vector<Recent> recent_ring_;
  std::size_t recent_next_ = 0;
  Hlc forgotten_{};  // highest position of any evicted chain
  std::size_t held_bytes_ = 0;
  std::uint64_t events_ = 0;
  std::uint32_t topics_made_ = 0;
};

}  // namespace starling::order
