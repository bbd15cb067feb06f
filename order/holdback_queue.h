// Inbox: puts ordered events into their places before the member's users see them.
//
// Gossip brings every event to every member, in any order. An ordered one has a stamp (wire/
// stamp.h) that names what must come before it: the event before it in its chain and, in causal
// order, what its sender had seen. The rule: an event is delivered when all that it names was.
// Until then it is held. Events of different topics never wait for each other.
//
// What was sent before this member joined never comes. Clocks differ, so for some seconds nobody
// can tell: what names such an event waits for `settle_time` only. Otherwise what is missing is on
// its way, because members repair what gossip missed. If it has not come after `gap_time`, nobody
// has it any more, and the inbox goes on with a gap that it announces. Total order waits for the
// sequencer instead, who keeps what it has marked (see missing()). A clock that is off by more than
// seconds shows in the first event that comes.
//
// Owned by an engine's owner; one thread. Bounds: `HoldbackLimits`. A member that has to wait for
// more than it may hold goes on early, with a gap; in total order it drops the newest, which can be
// asked for again.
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
  // Order by time: how long gossip and its repair may take.
  Duration time_delay = std::chrono::milliseconds(1'400);
};

// An ordered event as it came, or as it is delivered. Views.
struct OrderedEvent {
  Bytes raw_stamp;
  Stamp stamp;  // decoded from it
  LamportTime time{};
  std::string_view name;
  Bytes payload;
  bool told = false;  // who does not mind its place has seen it already, before it had its stamp
  bool late = false;  // order by time: others with greater marks were delivered before
};

// Events that nobody has any more: those between two marks of a chain.
struct Gap {
  Order order{};
  std::string_view topic;
  std::string_view sender;  // empty in total order
  Hlc after{}, before{};    // after 0: all before `before`
};

class HoldbackQueue {
 public:
  // Must not call back, but for what is const.
  class Reader {
   public:
    virtual ~Reader() = default;
    virtual void on_event(const OrderedEvent& event) = 0;
    virtual void on_gap(const Gap& gap) = 0;
  };

  HoldbackQueue(const HoldbackLimits& limits, Reader& reader) : limits_(limits), reader_(reader) {}
  HoldbackQueue(const HoldbackQueue&) = delete;
  HoldbackQueue& operator=(const HoldbackQueue&) = delete;

  // The member has joined a cluster, or begun one, at `clock`: microseconds since 1970. Before the
  // first call it owes its users nothing. That the clock is set is noticed from the first turn()
  // on.
  void joined(Hlc clock) { since_ = clock; }

  // Delivers it, and what waited for it, or holds it.
  void take(Instant now, Hlc clock, const OrderedEvent& event);
  // What has waited long enough.
  void turn(Instant now, Hlc clock);
  Instant next_due() const {
    const Instant chains = dues_.empty() ? Instant::max() : dues_.begin()->at;
    return time_dues_.empty() ? chains : std::min(chains, time_dues_.begin()->at);
  }

  // ---- total order

  struct Missing {
    std::string topic;
    Hlc after{};  // delivered up to here, or mark_of_the_clock (order/messages.h)
  };
  // What the sequencer is to be asked for.
  std::vector<Missing> missing() const;
  // The sequencer keeps no events of the topic up to this mark but those that have come.
  void lost(std::string_view topic, Hlc until);
  // No event of the topic is newer. Until somebody says so after resume(), some may be missing.
  void ends(std::string_view topic, Hlc last);
  // Something of a known topic may have passed this member by: the sequencer is to be asked.
  void doubt(std::string_view topic);
  // There is said to be such an event: another member has it, or it has come with a wrong token. It
  // may be the topic's first. Unless it has come, the sequencer is to be asked. Of unknown topics
  // 256 are kept; one more makes the inbox forget them.
  void heard_of(std::string_view topic, Hlc mark);
  // A sequencer's clock shows `there`, and the topic has come as far as `last`. One that was only
  // heard of begins where we joined, by that clock. Means nothing for other topics. Clocks are in
  // microseconds since 1970; `last` 0: the sequencer does not know the topic.
  void begins(Instant now, Hlc clock, std::string_view topic, Hlc there, Hlc last);
  // Nobody wants to wait any longer for what the first event that is held needs, or for a topic
  // that was only heard of.
  void skip(std::string_view topic);
  // Whether this event has come, delivered or not.
  bool has(std::string_view topic, Hlc mark) const;
  // Whether an event was delivered lately, by what its sender had called it.
  bool delivered(std::string_view topic, std::string_view sender, Hlc submitted) const;
  // Where a topic stood before a restart.
  void resume(std::string_view topic, Hlc delivered);
  // The last mark delivered in total order of each topic.
  std::vector<std::pair<std::string, Hlc>> positions() const;
  // The same with what has come and waits: no such mark may be given again.
  std::vector<std::pair<std::string, Hlc>> heads() const;

  // ---- for who publishes here

  // What an event in causal order has to name: the last one delivered of each chain that no other
  // has named since, by chain. Those older than `gap_time` only fill the list up to 16 names.
  std::vector<Dependency> frontier(std::string_view topic, Hlc clock) const;
  // The greatest mark delivered in a topic that can be believed.
  Hlc greatest(std::string_view topic) const;

  // ---- for who wants to know

  struct TopicState {
    std::string topic;
    Hlc last{};  // delivered
    std::uint64_t delivered = 0, gaps = 0;
    std::size_t held = 0;
    std::string waits_for;  // a sentence; empty: nothing is held
  };
  std::vector<TopicState> topics() const;
  std::size_t held_bytes() const { return held_bytes_; }

 private:
  struct Held {
    std::vector<std::byte> raw_stamp;
    std::string name;
    std::vector<std::byte> payload;
    LamportTime time{};
    bool told = false;
    Instant due{};        // when to go on without what it names; max: never
    bool forced = false;  // that time has come

    // With what it takes besides, about.
    std::size_t bytes() const { return raw_stamp.size() + name.size() + payload.size() + 256; }
  };
  struct Topic {
    std::string name;
    std::uint32_t number = 0;
    std::uint32_t chains = 0;
    std::map<ChainId, Hlc> frontier;
    Hlc greatest{}, last{};
    std::uint64_t delivered = 0, gaps = 0;
    // Order by time: by mark and sender.
    std::map<std::pair<Hlc, std::string>, Held> by_time;
    std::pair<Hlc, std::string> told;  // the last one
  };
  struct Chain {
    ChainId id{};
    Order order{};
    Topic* topic = nullptr;
    std::string sender;
    Hlc done{};    // delivered up to here
    Hlc seen{};    // the greatest that came
    Hlc begun{};   // where `done` was put for a topic that we had only heard of: no event's mark
    Hlc silent{};  // up to here what was missing was not announced: it was sent before us, maybe
    // When we joined, by the clock of who marks the events, or earlier. 0: not known.
    Hlc joined{};
    // Nothing after this mark was delivered: the sequencer says that it is lost, up to `done`.
    std::optional<Hlc> lost_after;
    Hlc old{};  // order by time: so far events were delivered that recent_ has forgotten
    std::map<Hlc, Held> held;
    std::optional<ChainId> waits_for;  // the first that is held
    std::uint64_t used = 0;            // when, by a count of events
  };
  struct Due {
    Instant at;
    ChainId chain;
    Hlc mark;
    auto operator<=>(const Due&) const = default;
  };
  struct TimeDue {
    Instant at;
    std::uint32_t topic;
    std::pair<Hlc, std::string> place;
    auto operator<=>(const TimeDue&) const = default;
  };
  struct Recent {
    std::uint64_t identity = 0;
    ChainId chain{};  // in order by time only
    Hlc mark{};
  };
  // What an event waits for: nothing, the one before it, or something of another chain.
  struct Wait {
    bool any = false;
    bool surely_sent = false;  // after we joined, so it should come
    std::optional<ChainId> other;
  };

  Chain* total_chain(std::string_view topic);
  const Chain* total_chain(std::string_view topic) const;
  Topic& topic_of(std::string_view name);
  Chain& chain_for(const Stamp& stamp);
  void forget_chains();
  void forget_if_unused(Topic& topic);
  // A clock may be wrong, and its marks must not become everybody's.
  bool believes(Hlc mark) const { return to_number(mark) <= to_number(clock_) + hlc_lead_max; }
  void set_clock(Instant now, Hlc clock);
  void compare_clocks(Chain& chain, Hlc mark) const;
  // Whether what an event of this chain names was sent before we joined.
  bool surely_before_us(const Chain& chain, Hlc mark) const;
  bool maybe_before_us(const Chain& chain, Hlc mark) const;
  Wait wait_of(const Chain& chain, const Stamp& stamp) const;
  void hold(Instant now, Chain& chain, const OrderedEvent& event, const Wait& wait);
  void wait_for(ChainId other, Chain& chain);
  void stop_waiting(Chain& chain);
  void release(Chain& chain, std::map<Hlc, Held>::iterator at);
  bool deliver_ready(Chain& chain);
  void advance(ChainId first);
  void go_on(ChainId first, Hlc up_to);
  void begin_topic(Chain& chain);
  void note_missing(const Chain& chain);
  void tell_gap(const Chain& chain, Hlc after, Hlc before);
  void deliver(Chain& chain, const OrderedEvent& event);
  bool delivered_before(const Stamp& stamp);
  void take_by_time(Instant now, Hlc clock, Chain& chain, const OrderedEvent& event);
  void tell_by_time(Topic& topic, const std::pair<Hlc, std::string>& up_to);
  void make_space();

  const HoldbackLimits limits_;
  Reader& reader_;
  std::optional<Hlc> since_;
  Hlc clock_{};
  Instant now_{};
  std::unordered_map<ChainId, Chain> chains_;
  std::map<std::string, Topic, std::less<>> topics_;
  std::unordered_map<std::uint32_t, Topic*> topic_numbers_;
  std::set<std::string> missing_;                               // topics in total order
  std::map<std::string, Hlc, std::less<>> heard_of_;            // of such topics that had no chain
  std::unordered_map<ChainId, std::set<ChainId>> waiting_for_;  // chains, by what they need
  std::set<Due> dues_;
  std::set<TimeDue> time_dues_;
  // Who sent what, lately: an event may come by two ways, marked by its sender and by a sequencer.
  std::unordered_set<std::uint64_t> recent_;
  std::vector<Recent> recent_ring_;
  std::size_t recent_next_ = 0;
  Hlc forgotten_{};  // chains that were forgotten had come so far at most
  std::size_t held_bytes_ = 0;
  std::uint64_t events_ = 0;
  std::uint32_t topics_made_ = 0;
};

}  // namespace starling::order
