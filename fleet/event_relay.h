// EventRelay: carries user events between cells, and delivers them once and in their sender's
// order.
//
// Within a cell or the backbone, sender logs carry and repair an event. A bridge copies it to its
// other cluster unless it has already appeared there; each further bridge waits standby_delay
// longer. Every member drops the duplicates by their EventStamp. A new bridge exchanges the recent
// events with the peer that it joins, which repairs a time without bridges. A member requests a
// missing event from backbone members. It becomes an events::Gap after holdback_time_max. Control
// thread only.
#pragma once

#include <array>
#include <list>
#include <set>

#include "fleet/channels.h"
#include "fleet/topology.h"

namespace starling::fleet {

class EventRelay {
 public:
  static constexpr Duration standby_delay = std::chrono::milliseconds(15);
  static constexpr Duration request_interval = std::chrono::milliseconds(500);
  static constexpr Duration holdback_time_max = std::chrono::seconds(10);
  static constexpr Duration retention_time = std::chrono::seconds(30);
  static constexpr std::size_t retained_bytes_max = 1u << 20;
  static constexpr std::size_t event_bytes_max = 64u << 10;  // name and payload
  // Bounds the held-back events, the events to copy, and those that wait for each engine.
  static constexpr std::size_t queue_bytes_max = 16u << 20;
  static constexpr std::size_t runs_max = 16'384;  // the least recently active half is forgotten

  // Both arguments must outlive the relay. Create it before the cell's other services.
  EventRelay(Topology& topology, Channels& channels);

  // Broadcasts an event to the fleet. Each member's Host receives it as an events::User. Returns
  // too_large, or no_capacity while the engine has a backlog; the event is then not sent.
  CommandResult send(std::string_view name, std::string_view payload);

 private:
  enum Cluster : std::uint8_t { cell, backbone };
  struct Stored {
    EventStamp stamp;
    Instant received;
    std::string name, payload;
    std::array<bool, 2> seen{};  // whether the event has appeared in each Cluster

    Instant sent() const { return received - stamp.age; }
    std::size_t bytes() const { return sizeof(Stored) + name.size() + payload.size(); }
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
  void receive(const EventStamp& stamp, std::string_view name, Bytes payload,
               std::optional<Cluster> from);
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
  const std::uint64_t run_;
  const Instant started_;
  std::uint64_t sent_ = 0;
  Instant last_sent_, horizon_;

  std::map<std::uint64_t, Run> runs_;
  std::set<std::uint64_t> holding_;  // the runs with held events
  std::list<StoredPtr> retained_;
  std::list<std::pair<Instant, StoredPtr>> to_copy_;
  std::size_t held_bytes_ = 0, retained_bytes_ = 0, to_copy_bytes_ = 0;
  std::list<std::pair<Instant, std::shared_ptr<Channel>>> exchanges_;  // with their deadlines
  Timer release_, request_, copy_, end_exchanges_;
  member::CallbackHandle backbone_, joins_;
};

}  // namespace starling::fleet
