// EventRelay: carries user events between cells, and delivers them once and in their sender's
// order.
//
// Within a cell or the backbone, sender logs carry and repair an event. A bridge copies it to its
// other cluster unless it has already appeared there; each further bridge waits standby_delay
// longer. Every member drops the duplicates by their EventStamp. A new bridge exchanges the recent
// events with the peer that it joins, which repairs a time without bridges. A member requests a
// missing event from backbone members. It becomes an events::Gap after holdback_time_max.
//
// Auxiliary events have a run of their own, without repair or gaps. Flow control does not cross
// bridges, so a sender waits while the events of all senders exceed FleetOptions::event_rate.
// Control thread only.
#pragma once

#include <array>
#include <list>
#include <set>

#include "node/fleet/channels.h"
#include "node/fleet/topology.h"

namespace starling::fleet {

class EventRelay {
 public:
  static constexpr Duration standby_delay = std::chrono::milliseconds(15);
  // Members without a fleet::Node cannot drop duplicates, so a cell with such members avoids them.
  static constexpr Duration mixed_standby_delay = std::chrono::milliseconds(400);
  static constexpr Duration request_interval = std::chrono::milliseconds(500);
  static constexpr Duration holdback_time_max = std::chrono::seconds(10);
  static constexpr Duration retention_time = std::chrono::seconds(30);
  static constexpr std::size_t retained_bytes_max = 1u << 20;
  static constexpr std::size_t retained_event_bytes_max = 64u << 10;
  // Bounds the held-back events, the events to copy, and those that wait for each engine.
  static constexpr std::size_t queue_bytes_max = 16u << 20;
  static constexpr std::size_t runs_max = 16'384;  // the least recently active half is forgotten

  // Both arguments must outlive the relay. Create it before the cell's other services.
  EventRelay(Topology& topology, Channels& channels);

  // See member::FleetLink::submit(). `event.gossip` is ignored.
  bool submit(const commands::UserEvent& event, const std::shared_ptr<member::EventSender>& sender);

 private:
  enum Cluster : std::uint8_t { cell, backbone };
  struct Stored {
    EventStamp stamp;
    Instant received;
    std::string name, payload;
    std::string inner_stamp;     // of the ordering or the KV store
    bool repeated = false;       // see events::User
    std::array<bool, 2> seen{};  // whether the event has appeared in each Cluster

    Instant sent() const { return received - stamp.age; }
    bool has(std::uint8_t flag) const { return (stamp.flags & flag) != 0; }
    std::size_t bytes() const {
      return sizeof(Stored) + name.size() + payload.size() + inner_stamp.size();
    }
    std::string stamp_at(Instant now) const;
    std::string message_at(Instant now) const;  // for a channel
  };
  using StoredPtr = std::shared_ptr<Stored>;
  struct Run {
    std::uint64_t delivered = 0;
    std::map<std::uint64_t, StoredPtr> held, uncopied;  // by number
    Instant active{};
    Instant horizon{};  // this member does not deliver events sent before this time
  };
  // The attachment to one cluster's member.
  class Port final : member::Service {
   public:
    Port(EventRelay& relay, member::Member& member, Cluster cluster);
    ~Port() override { member_.detach(*this); }
    bool broadcast(const StoredPtr& event);  // false if the backlog is full

   private:
    void on_member(const events::Member&) override {}
    bool take(const events::User& event) override;

    EventRelay& relay_;
    member::Member& member_;
    const Cluster cluster_;
    // Shared, because a command may complete after the port's destruction.
    const std::shared_ptr<std::size_t> backlog_bytes_ = std::make_shared<std::size_t>();
  };

  Instant now() const { return context_.host.now(); }
  bool may_send(const std::shared_ptr<member::EventSender>& sender);
  Duration spend(std::size_t bytes);  // returns the time that the rate limit charges
  void receive(const events::User& copy, std::optional<Cluster> from);
  void deliver(const Stored& event);
  void deliver_gap(const Stored& next, std::uint64_t count);
  bool follows_held_run(const Stored& event) const;
  void release(std::uint64_t id);
  void retain_and_copy(const StoredPtr& event);
  void copy_due_events();
  void exchange_recent(std::shared_ptr<Channel> channel);
  void request_missing();
  void serve_missing(Channel& channel, Bytes request);
  // Keeps `channel` for a few seconds, and receives its events. Returns false if too many are open.
  bool keep_open(const std::shared_ptr<Channel>& channel);
  void expire_retained();
  void forget_runs();

  Topology& topology_;
  Channels& channels_;
  member::Context& context_;
  Rng rng_;
  std::array<std::optional<Port>, 2> ports_;
  const Instant started_;
  Instant horizon_;
  LamportTime cell_time_{};  // Lamport times do not compare between clusters

  struct OwnRun {
    std::uint64_t id = 0, sent = 0;
    Instant last_sent;
  };
  std::array<OwnRun, 2> own_runs_;  // of user events and of auxiliary events
  Instant spent_until_{};           // when the rate limit has covered the events of all senders
  Instant next_turn_{};             // from then on, this agent may send one event in any case
  // The runs that have sent an event in the current window, and in the one before.
  unsigned senders_ = 0, senders_before_ = 0;
  Instant senders_since_ = started_;
  std::list<std::shared_ptr<member::EventSender>> waiting_;

  std::map<std::uint64_t, Run> runs_;
  std::set<std::uint64_t> holding_;  // the runs with held events
  std::list<StoredPtr> retained_;
  std::list<std::pair<Instant, StoredPtr>> to_copy_;
  std::size_t held_bytes_ = 0, retained_bytes_ = 0, to_copy_bytes_ = 0;
  std::list<std::pair<Instant, std::shared_ptr<Channel>>> exchanges_;  // with their deadlines
  member::Timer resume_, release_, request_, copy_, end_exchanges_;
  member::CallbackHandle backbone_, joins_;
};

}  // namespace starling::fleet
