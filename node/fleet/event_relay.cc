#include "node/fleet/event_relay.h"

#include <algorithm>

namespace starling::fleet {

namespace {

// Long enough for a standby bridge's copy. The protocols of auxiliary events repair other losses.
constexpr Duration auxiliary_holdback_time = std::chrono::milliseconds(100);
constexpr Duration event_rate_burst = std::chrono::milliseconds(50);
constexpr Duration event_rate_debt_max = std::chrono::seconds(1);
constexpr Duration sender_window = std::chrono::seconds(5);
// Counts an event's CPU time towards the rate limit.
constexpr std::size_t event_overhead_bytes = 200;

// Returns the command that carries `event` in one cluster.
commands::UserEvent carrier_of(commands::UserEvent event, std::string_view stamp, bool to_serf) {
  const auto flags = static_cast<std::uint8_t>(stamp[1]);
  event.stamp = as_bytes(stamp);
  event.coalesce = (flags & fleet_flag_coalesce) != 0;
  event.auxiliary = true;  // the relay reports gaps itself
  event.for_serf =
      to_serf && (flags & (fleet_flag_for_serf | fleet_flag_resent)) == fleet_flag_for_serf;
  return event;
}

}  // namespace

std::string EventRelay::Stored::stamp_at(Instant now) const {
  EventStamp current = stamp;
  current.age = now - sent();
  return encode_fields(current) + inner_stamp;
}

std::string EventRelay::Stored::message_at(Instant now) const {
  return encode_fields(RetainedEvent{as_bytes(stamp_at(now)), name, as_bytes(payload)});
}

EventRelay::Port::Port(EventRelay& relay, member::Member& member, Cluster cluster)
    : relay_(relay), member_(member), cluster_(cluster) {
  member.attach(*this);
}

bool EventRelay::Port::take(const events::User& event) {
  if (stamp_kind(event.stamp) != StampKind::fleet) return false;
  if (cluster_ == cell) relay_.cell_time_ = std::max(relay_.cell_time_, event.time);
  relay_.receive(event, cluster_);
  return true;
}

bool EventRelay::Port::broadcast(const StoredPtr& event) {
  if (*backlog_bytes_ > queue_bytes_max) return false;
  *backlog_bytes_ += event->bytes();
  const std::string stamp = event->stamp_at(relay_.now());
  member_.commands().send(
      carrier_of({.name = event->name, .borrowed_payload = as_bytes(event->payload)}, stamp,
                 cluster_ == cell && relay_.topology_.options().serf),
      [event, backlog = backlog_bytes_, log = member_.context().log](const events::Done& done) {
        *backlog -= event->bytes();
        if (done.result != CommandResult::ok) {
          log.refused("fleet event")
              .warn("fleet: The engine refused an event: name={}", event->name);
        } else if (done.number > 0) {
          log.refused("fleet event")
              .warn("fleet: Serf members miss an event of another cell: name={} members={}; {}",
                    event->name, done.number, done.text);
        }
      });
  return true;
}

EventRelay::EventRelay(Topology& topology, Channels& channels)
    : topology_(topology),
      channels_(channels),
      context_(topology.cell().context()),
      rng_(topology.options().seed + 1),
      started_(now()),
      horizon_(now()),
      own_runs_{OwnRun{rng_.next(), 0, now()}, OwnRun{rng_.next(), 0, now()}},
      resume_(context_,
              [this] {
                // Rotating the list lets a different sender start each time.
                waiting_.splice(waiting_.end(), waiting_, waiting_.begin());
                for (const auto& sender : std::exchange(waiting_, {})) sender->on_space();
                context_.commands.flush();
              }),
      release_(context_,
               [this] {
                 for (const std::uint64_t id : std::set(holding_)) release(id);
               }),
      request_(context_, [this] { request_missing(); }),
      copy_(context_, [this] { copy_due_events(); }),
      end_exchanges_(context_, [this] {
        exchanges_.remove_if([&](const auto& exchange) { return exchange.first <= now(); });
        if (!exchanges_.empty()) end_exchanges_.at(exchanges_.front().first);
      }) {
  ports_[cell].emplace(*this, topology.cell(), cell);
  backbone_ = topology.backbone_changes.add([this](member::Member* member) {
    ports_[backbone].reset();
    if (member != nullptr) ports_[backbone].emplace(*this, *member, backbone);
  });
  joins_ = topology.backbone_joins.add([this, &channels](const Contact& peer) {
    exchange_recent(channels.open(peer.gossip, ChannelKind::recent_events));
  });
  channels.listen(ChannelKind::missing_events, [this](const std::shared_ptr<Channel>& channel) {
    if (!keep_open(channel)) return;
    channel->on_message = [this, &client = *channel](Bytes request) {
      serve_missing(client, request);
    };
  });
  channels.listen(ChannelKind::recent_events, [this](std::shared_ptr<Channel> channel) {
    exchange_recent(std::move(channel));
  });
}

bool EventRelay::submit(const commands::UserEvent& event,
                        const std::shared_ptr<member::EventSender>& sender) {
  topology_.end_start_delay();
  if (!may_send(sender)) return false;
  OwnRun& run = own_runs_[event.auxiliary];
  const int flags = (event.auxiliary ? fleet_flag_auxiliary : 0) |
                    (event.coalesce ? fleet_flag_coalesce : 0) |
                    (event.for_serf || !event.auxiliary ? fleet_flag_for_serf : 0);
  std::string stamp =
      encode_fields(EventStamp{.flags = static_cast<std::uint8_t>(flags),
                               .sender = to_number(hash_name(topology_.cell().name())),
                               .run = run.id,
                               .number = run.sent + 1,
                               .interval = now() - run.last_sent});
  stamp += as_text(event.stamp);
  const commands::UserEvent carrier = carrier_of(event, stamp, topology_.options().serf);
  if (!context_.commands.user_events().submit(carrier, sender)) return false;
  // The engine rejects an oversized event, which must not leave a hole in the run.
  const std::size_t bytes = stamp.size() + event.name.size() + event.payload.size();
  if (bytes > event_bytes_upper || event.name.size() > event_name_bytes_max ||
      stamp.size() > event_stamp_bytes_max)
    return true;
  ++run.sent;
  run.last_sent = now();
  // Each sender may use an equal share of the rate, even while the others exhaust the rest.
  const Duration pause = spend(bytes) * std::max({senders_, senders_before_, 1u});
  next_turn_ = std::min(spent_until_, std::max(next_turn_, now() - event_rate_burst) + pause);
  return true;
}

bool EventRelay::may_send(const std::shared_ptr<member::EventSender>& sender) {
  const Instant allowed_at = std::min(spent_until_ - event_rate_burst, next_turn_);
  if (now() >= allowed_at && waiting_.empty()) return true;
  if (std::ranges::count(waiting_, sender) == 0) waiting_.push_back(sender);
  resume_.at(allowed_at + std::chrono::milliseconds(2));  // long enough to fill packets
  return false;
}

Duration EventRelay::spend(std::size_t bytes) {
  const std::uint64_t nanoseconds = (bytes + event_overhead_bytes) * std::uint64_t{1'000'000'000} /
                                    topology_.options().event_rate;
  // The bound keeps the backlog of a partition from delaying this agent's events for long.
  spent_until_ =
      std::clamp(spent_until_, now(), now() + event_rate_debt_max) + Duration(nanoseconds);
  return Duration(nanoseconds);
}

void EventRelay::receive(const events::User& copy, std::optional<Cluster> from) {
  Reader in(copy.stamp);
  EventStamp stamp = read_fields<EventStamp>(in);
  const Bytes inner_stamp = in.rest();
  if (!in.ok() || (!inner_stamp.empty() && stamp_kind(inner_stamp) >= StampKind::fleet)) return;
  // A new agent cannot know which of the earlier events its cell has received.
  stamp.flags &= static_cast<std::uint8_t>(~fleet_flag_resent);
  if (now() - stamp.age < started_ + (from ? Duration() : Topology::start_delay))
    stamp.flags |= fleet_flag_resent;
  if (runs_.size() >= runs_max) forget_runs();
  Run& run = runs_.try_emplace(stamp.run, Run{.horizon = horizon_}).first->second;
  if (now() >= senders_since_ + sender_window) {
    senders_before_ = std::exchange(senders_, 0);
    senders_since_ = now();
  }
  senders_ += std::exchange(run.active, now()) < senders_since_;
  const auto& waiting = stamp.number <= run.delivered ? run.uncopied : run.held;
  const auto known = waiting.find(stamp.number);
  if (known != waiting.end() && from) known->second->seen[*from] = true;
  if (known != waiting.end() || stamp.number <= run.delivered) return;
  auto event = std::make_shared<Stored>(Stored{stamp, now(), std::string(copy.name),
                                               std::string(as_text(copy.payload)),
                                               std::string(as_text(inner_stamp)), copy.repeated});
  if (from && stamp.run != own_runs_[0].id && stamp.run != own_runs_[1].id)
    spend(copy.stamp.size() + copy.name.size() + copy.payload.size());
  if (from) event->seen[*from] = true;
  held_bytes_ += event->bytes();
  run.held[stamp.number] = std::move(event);
  release(stamp.run);
}

// Returns true if an earlier run of the event's sender still waits for a missing event.
bool EventRelay::follows_held_run(const Stored& event) const {
  if (event.stamp.number != 1 || event.has(fleet_flag_auxiliary)) return false;
  return std::ranges::any_of(holding_, [&](std::uint64_t id) {
    const Stored& held = *runs_.at(id).held.begin()->second;
    return held.stamp.sender == event.stamp.sender && !held.has(fleet_flag_auxiliary) &&
           held.sent() < event.sent();
  });
}

void EventRelay::release(std::uint64_t id) {
  Run& run = runs_.at(id);
  while (!run.held.empty()) {
    const StoredPtr event = run.held.begin()->second;
    const bool may_hold = held_bytes_ <= queue_bytes_max && runs_.size() < runs_max;
    if (may_hold && follows_held_run(*event)) {
      holding_.insert(id);
      return release_.after(request_interval);
    }
    const std::uint64_t missing = event->stamp.number - run.delivered - 1;
    if (missing > 0 && event->sent() - event->stamp.interval >= run.horizon) {
      const bool auxiliary = event->has(fleet_flag_auxiliary);
      const Instant deadline =
          event->received + (auxiliary ? auxiliary_holdback_time : holdback_time_max);
      if (may_hold && now() < deadline) {
        holding_.insert(id);
        request_.after(request_interval);
        return release_.at(deadline);
      }
      deliver_gap(*event, missing);
    }
    run.held.erase(run.held.begin());
    held_bytes_ -= event->bytes();
    run.delivered = event->stamp.number;
    // A restarted bridge copies the events from before its start, but does not deliver them again.
    if (event->sent() >= run.horizon) {
      run.horizon = Instant::min();  // sent() is an estimate, and can decrease within a run
      deliver(*event);
    } else if (event->sent() >= started_) {  // it may be a duplicate of a forgotten run
      deliver_gap(*event, 1);
    }
    retain_and_copy(event);
  }
  holding_.erase(id);
}

void EventRelay::deliver(const Stored& event) {
  if (event.repeated && event.inner_stamp.empty()) return;
  topology_.cell().route({now(), events::User{.time = cell_time_,
                                              .coalesce = event.has(fleet_flag_coalesce),
                                              .repeated = event.repeated,
                                              .name = event.name,
                                              .payload = as_bytes(event.payload),
                                              .stamp = as_bytes(event.inner_stamp),
                                              .sender = event.stamp.sender,
                                              .auxiliary = event.has(fleet_flag_auxiliary)}});
}

void EventRelay::deliver_gap(const Stored& next, std::uint64_t count) {
  if (next.has(fleet_flag_auxiliary)) return;
  topology_.cell().route({now(), events::Gap{.count = count, .sender = next.stamp.sender}});
}

void EventRelay::retain_and_copy(const StoredPtr& event) {
  if (!event->has(fleet_flag_auxiliary) && event->bytes() <= retained_event_bytes_max) {
    retained_.push_back(event);
    retained_bytes_ += event->bytes();
  }
  expire_retained();
  if (!ports_[backbone]) return;
  const unsigned rank = topology_.bridge_rank().value_or(Topology::bridges_per_cell);
  const Duration delay = topology_.is_mixed() ? mixed_standby_delay : standby_delay;
  to_copy_.emplace_back(now() + rank * delay, event);
  runs_.at(event->stamp.run).uncopied[event->stamp.number] = event;
  to_copy_bytes_ += event->bytes();
  copy_due_events();
}

void EventRelay::copy_due_events() {
  for (; !to_copy_.empty(); to_copy_.pop_front()) {
    const auto& [due, event] = to_copy_.front();
    if (now() < due && to_copy_bytes_ <= queue_bytes_max) return copy_.at(due);
    to_copy_bytes_ -= event->bytes();
    const auto run = runs_.find(event->stamp.run);
    if (run != runs_.end()) run->second.uncopied.erase(event->stamp.number);
    for (const Cluster cluster : {cell, backbone}) {
      if (event->seen[cluster] || !ports_[cluster] || ports_[cluster]->broadcast(event)) continue;
      context_.log.refused("limit:bridge_events")
          .warn("fleet: Dropped an event between cells: name={}; lower the event rate",
                event->name);
    }
  }
}

void EventRelay::expire_retained() {
  while (!retained_.empty() && (retained_bytes_ > retained_bytes_max ||
                                retained_.front()->received + retention_time < now())) {
    retained_bytes_ -= retained_.front()->bytes();
    retained_.pop_front();
  }
}

void EventRelay::exchange_recent(std::shared_ptr<Channel> channel) {
  if (!keep_open(channel)) return;
  for (const StoredPtr& event : retained_) channel->send(event->message_at(now()));
}

void EventRelay::request_missing() {
  if (holding_.empty()) return;
  request_.after(request_interval);
  const std::vector<Contact> contacts = topology_.current_contacts();
  if (contacts.empty()) return;
  const auto channel =
      channels_.open(contacts[rng_.next() % contacts.size()].gossip, ChannelKind::missing_events);
  if (!keep_open(channel)) return;
  for (const std::uint64_t id : holding_) {
    const Run& run = runs_.at(id);
    channel->send(encode_fields(MissingEvents{id, run.delivered, run.held.begin()->first}));
  }
}

void EventRelay::serve_missing(Channel& channel, Bytes request) {
  const auto wanted = read_message<MissingEvents>(request);
  if (!wanted || channel.unsent_bytes() > retained_bytes_) return;
  for (const StoredPtr& event : retained_) {
    const EventStamp& stamp = event->stamp;
    if (stamp.run == wanted->run && stamp.number > wanted->after && stamp.number < wanted->before)
      channel.send(event->message_at(now()));
  }
}

bool EventRelay::keep_open(const std::shared_ptr<Channel>& channel) {
  expire_retained();
  // Even a channel without events can buffer a window of input.
  if (exchanges_.size() * std::max(retained_bytes_, retained_bytes_max / 4) >=
      4 * queue_bytes_max) {
    context_.log.refused("limit:event_repairs")
        .warn("fleet: Refused a channel for event repair: open={}", exchanges_.size());
    return false;
  }
  channel->on_message = [this](Bytes message) {
    if (const auto event = read_message<RetainedEvent>(message))
      receive({.name = event->name, .payload = event->payload, .stamp = event->stamp},
              std::nullopt);
  };
  exchanges_.emplace_back(now() + Channels::timeout, channel);
  end_exchanges_.at(exchanges_.front().first);
  return true;
}

void EventRelay::forget_runs() {
  for (const std::uint64_t id : std::set(holding_)) release(id);
  std::vector<Instant> times;
  for (const auto& [id, run] : runs_) times.push_back(run.active);
  std::ranges::sort(times);
  horizon_ = times[times.size() / 2];
  std::erase_if(runs_, [&](const auto& entry) { return entry.second.active <= horizon_; });
}

}  // namespace starling::fleet
