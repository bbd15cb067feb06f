// Checks the events delivered in total order against the events published.
//
// Each event carries its id, so sorting suffices and no search for a valid order is needed.
//
//   1. Each acknowledged event has a unique id in its topic. An event acknowledged before another
//      was submitted has the smaller id.
//   2. A member delivers the events of a topic in increasing id order, without holes other than
//      reported gaps. Any two members therefore agree on the events that both have.
//   3. Every member eventually delivers every acknowledged event published since it started, or a
//      gap that covers the event.
//   4. No member delivers an event that was not published, was refused, or was already delivered.
//
// The input is only strings and numbers, so it can come from simulated members or from real agents
// (sim/order_lines.h). Records of different members may be interleaved freely; those of one member
// must be in order. The checker keeps all records. Owned by a test; single-threaded.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::sim {

struct OrderedCall {
  enum class Outcome : std::uint8_t {
    acknowledged,
    refused,  // must never be delivered
    unknown,  // may or may not be delivered
  };
  std::string member, topic;
  // Identifies the event: a member uses each payload only once per topic.
  std::string payload;
  std::uint64_t begin_us = 0, end_us = 0;  // all members share one clock
  Outcome outcome{};
  std::uint64_t id = 0;  // set if acknowledged
};

struct OrderedDelivery {
  std::string member, topic;
  std::uint64_t id = 0;
  std::string sender, payload;
};

// A notification to the member that the events between these two ids are lost.
struct OrderedGap {
  std::string member, topic;
  std::uint64_t after = 0, before = 0;
};

class OrderChecker {
 public:
  void published(OrderedCall call);
  void ordered(const OrderedDelivery& delivery);
  void gap(const OrderedGap& gap);
  // Records that the member has been running since `since_us`, on the clock of OrderedCall. It must
  // deliver every event published from then on. A member without such a record may start late or
  // stop early. A second call for the same member records a restart without saved state.
  void running_since(const std::string& member, std::uint64_t since_us);
  // Records a restart with saved state. The member's most recent deliveries may be repeated.
  void restarted(const std::string& member) { ++members_[member].generation; }

  // Returns one message for each violation.
  std::vector<std::string> broken() const;

  std::size_t calls() const { return calls_; }
  std::size_t deliveries() const { return deliveries_; }
  std::size_t gaps() const { return gaps_; }

 private:
  struct Member {
    std::uint32_t generation = 0;             // number of restarts
    std::uint32_t resets = 0;                 // number of restarts without saved state
    std::optional<std::uint64_t> since = {};  // since_us of the latest start without saved state
  };
  // A delivered event, or the gap between `after` and `id`.
  struct Delivery {
    std::uint32_t generation = 0, resets = 0;
    std::uint64_t id = 0;
    std::optional<std::uint64_t> after;
    std::string sender, payload;
  };
  struct Topic {
    std::vector<OrderedCall> calls;
    std::map<std::string, std::vector<Delivery>> delivered;  // by member
  };
  class TopicCheck;

  std::map<std::string, Topic> topics_;
  std::map<std::string, Member> members_;
  std::size_t calls_ = 0, deliveries_ = 0, gaps_ = 0;
};

}  // namespace starling::sim
