#include "agent/ordered_broadcast.h"

namespace starling::agent {

OrderedBroadcast::OrderedBroadcast(Parts parts, const Keyring& keyring,
                                   std::optional<order::MapFile> map)
    : parts_(std::move(parts)),
      seeds_(parts_.seed),
      dispatcher_(parts_.engine),
      ordering_({.config = parts_.config,
                 .engine = parts_.engine,
                 .log = parts_.log,
                 .sink = [this](const HandlerEvent& event) { deliver(event); }},
                static_cast<std::uint16_t>(seeds_.next())),
      total_order_({.config = parts_.config,
                    .engine = parts_.engine,
                    .log = parts_.log,
                    .dispatcher = dispatcher_,
                    .ordering = ordering_,
                    .seed = seeds_.next()},
                   keyring),
      map_({.config = parts_.config,
            .loop = parts_.engine.loop(),
            .log = parts_.log,
            .post = dispatcher_,
            .on_change = parts_.on_change,
            .seed = seeds_.next()},
           std::move(map)) {
  dispatcher_.read({DirectMessageKind::kv_checksums, DirectMessageKind::key_versions,
                    DirectMessageKind::kv_entries, DirectMessageKind::key_request},
                   [this](const order::ReplyTo& from, Bytes message) { map_.take(from, message); });
  if (parts_.snapshot == nullptr) return;
  for (const auto& [topic, id] : parts_.snapshot->recovered().topics) {
    ordering_.resume(topic, Hlc{id});
  }
}

// Passes an ordered event or a gap on. For total order, first records the last delivered id in the
// snapshot, so that a restarted agent resumes from there.
void OrderedBroadcast::deliver(const HandlerEvent& event) {
  const EventPosition& position = *event.position;
  const bool advances =
      event.kind == HandlerEvent::Kind::user || event.kind == HandlerEvent::Kind::gap;
  if (parts_.snapshot != nullptr && advances && position.order == to_text(Order::total)) {
    // A gap's id is that of the first event after the gap.
    const bool gap = event.kind == HandlerEvent::Kind::gap;
    parts_.snapshot->on_ordered(position.topic, gap ? position.id - 1 : position.id);
  }
  parts_.on_ordered(event);
}

void OrderedBroadcast::on_member(const events::Member& member) {
  // The agent has joined when it sees its first peer, and does not wait for events sent before
  // then. This happens only once, so events missed during a later partition are still awaited.
  if (!had_peers_ && member.status == MemberStatus::alive &&
      member.name != parts_.config.node_name && !parts_.is_hosted_member(member.name)) {
    had_peers_ = true;
    ordering_.joined();
    total_order_.on_first_peer();
  }
  const std::size_t living = parts_.members.living();
  total_order_.on_member(member, living);
  map_.set_members(living);
}

void OrderedBroadcast::publish(const PublishRequest& original, StopRule gossip,
                               Backend::PublishDone done) {
  PublishRequest request = original;
  if (request.topic == "@") request.topic = parts_.config.node_name;  // one topic per sender
  if (parse_order(request.order) == Order::total) {
    return total_order_.publish(request, gossip, std::move(done));
  }
  ordering_.publish(request, gossip, std::move(done));
}

void OrderedBroadcast::add_stats(Tags& numbers) const {
  map_.add_stats(numbers);
  total_order_.add_stats(numbers);
}

}  // namespace starling::agent
