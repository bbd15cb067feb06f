#include "fleet/event_relay.h"

#include <algorithm>

#include "wire/stamp.h"

namespace starling::fleet {

std::string EventRelay::Stored::stamp_at(Instant now) const {
  EventStamp current = stamp;
  current.age = now - sent();
  return encode_event_stamp(current);
}

std::string EventRelay::Stored::message_at(Instant now) const {
  std::string message = stamp_at(now);
  append_text(message, name);
  return message + payload;
}

EventRelay::Port::Port(EventRelay& relay, member::Member& member, Cluster cluster)
    : relay_(relay), member_(member), cluster_(cluster) {
  member.attach(*this);
}

bool EventRelay::Port::take(const events::User& event) {
  if (stamp_kind(event.stamp) != StampKind::fleet) return false;
  Reader in(event.stamp);
  const EventStamp stamp = read_event_stamp(in);
  if (in.ok()) relay_.receive(stamp, event.name, event.payload, cluster_);
  return true;
}

bool EventRelay::Port::broadcast(const StoredPtr& event) {
  if (*backlog_bytes_ + event->bytes() > queue_bytes_max) return false;
  *backlog_bytes_ += event->bytes();
  const std::string stamp = event->stamp_at(relay_.now());
  member_.commands().send(
      commands::UserEvent{.name = event->name,
                          .stamp = as_bytes(stamp),
                          .borrowed_payload = as_bytes(event->payload),
                          .auxiliary = true},
      [event, backlog = backlog_bytes_, log = member_.context().log](const events::Done& done) {
        *backlog -= event->bytes();
        if (done.result != CommandResult::ok)
          log.refused("fleet event")
              .warn("fleet: The engine refused an event: name={}", event->name);
      });
  return true;
}

EventRelay::EventRelay(Topology& topology, Channels& channels)
    : topology_(topology),
      channels_(channels),
      context_(topology.cell().context()),
      rng_(topology.options().seed + 1),
      run_(rng_.next()),
      started_(now()),
      last_sent_(now()),
      horizon_(now()),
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

CommandResult EventRelay::send(std::string_view name, std::string_view payload) {
  if (name.size() > event_name_bytes_max || name.size() + payload.size() > event_bytes_max)
    return CommandResult::too_large;
  const EventStamp stamp{.sender = to_number(hash_name(topology_.cell().name())),
                         .run = run_,
                         .number = sent_ + 1,
                         .interval = now() - last_sent_};
  if (!ports_[cell]->broadcast(
          std::make_shared<Stored>(Stored{stamp, now(), std::string(name), std::string(payload)})))
    return CommandResult::no_capacity;
  ++sent_;
  last_sent_ = now();
  return CommandResult::ok;
}

void EventRelay::receive(const EventStamp& stamp, std::string_view name, Bytes payload,
                         std::optional<Cluster> from) {
  if (name.size() + payload.size() > event_bytes_max) return;
  if (runs_.size() >= runs_max) forget_runs();
  Run& run = runs_.try_emplace(stamp.run, Run{.horizon = horizon_}).first->second;
  run.active = now();
  const auto& waiting = stamp.number <= run.delivered ? run.uncopied : run.held;
  const auto known = waiting.find(stamp.number);
  if (known != waiting.end() && from) known->second->seen[*from] = true;
  if (known != waiting.end() || stamp.number <= run.delivered) return;
  auto event = std::make_shared<Stored>(
      Stored{stamp, now(), std::string(name), std::string(as_text(payload))});
  if (from) event->seen[*from] = true;
  held_bytes_ += event->bytes();
  run.held[stamp.number] = std::move(event);
  release(stamp.run);
}

void EventRelay::release(std::uint64_t id) {
  Run& run = runs_.at(id);
  while (!run.held.empty()) {
    const StoredPtr event = run.held.begin()->second;
    const std::uint64_t missing = event->stamp.number - run.delivered - 1;
    if (missing > 0 && event->sent() - event->stamp.interval >= run.horizon) {
      const Instant deadline = event->received + holdback_time_max;
      if (now() < deadline && held_bytes_ <= queue_bytes_max && runs_.size() < runs_max) {
        holding_.insert(id);
        request_.after(request_interval);
        return release_.at(deadline);
      }
      topology_.cell().route({now(), events::Gap{.count = missing, .sender = event->stamp.sender}});
    }
    run.held.erase(run.held.begin());
    held_bytes_ -= event->bytes();
    run.delivered = event->stamp.number;
    // A restarted bridge copies the events from before its start, but does not deliver them again.
    if (event->sent() >= run.horizon) {
      topology_.cell().route({now(), events::User{.name = event->name,
                                                  .payload = as_bytes(event->payload),
                                                  .sender = event->stamp.sender}});
    } else if (event->sent() >= started_) {  // it may be a duplicate of a forgotten run
      topology_.cell().route({now(), events::Gap{.count = 1, .sender = event->stamp.sender}});
    }
    retain_and_copy(event);
  }
  holding_.erase(id);
}

void EventRelay::retain_and_copy(const StoredPtr& event) {
  retained_.push_back(event);
  retained_bytes_ += event->bytes();
  expire_retained();
  if (!ports_[backbone]) return;
  const unsigned rank = topology_.bridge_rank().value_or(Topology::bridges_per_cell);
  to_copy_.emplace_back(now() + rank * standby_delay, event);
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
      context_.log.refused("fleet event")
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
    std::array<std::byte, 24> buffer;
    Writer out(buffer);
    for (const std::uint64_t field : {id, run.delivered, run.held.begin()->first}) out.u64(field);
    channel->send(as_text(out.written()));
  }
}

void EventRelay::serve_missing(Channel& channel, Bytes request) {
  Reader in(request);
  const std::uint64_t run = in.u64(), after = in.u64(), before = in.u64();
  if (!in.ok() || channel.unsent_bytes() > retained_bytes_) return;
  for (const StoredPtr& event : retained_) {
    const EventStamp& stamp = event->stamp;
    if (stamp.run == run && stamp.number > after && stamp.number < before)
      channel.send(event->message_at(now()));
  }
}

bool EventRelay::keep_open(const std::shared_ptr<Channel>& channel) {
  expire_retained();
  if (exchanges_.size() * retained_bytes_ > 4 * queue_bytes_max) {
    context_.log.refused("event repair")
        .warn("fleet: Refused a channel for event repair: open={}", exchanges_.size());
    return false;
  }
  channel->on_message = [this](Bytes message) {
    Reader in(message);
    const EventStamp stamp = read_event_stamp(in);
    const Bytes name = read_sized(in, event_name_bytes_max);
    if (in.ok()) receive(stamp, as_text(name), in.rest(), std::nullopt);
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
