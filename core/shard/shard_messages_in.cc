#include "core/shard/shard_messages_in.h"

#include "core/api/commands.h"
#include "core/direct/direct_messages.h"
#include "core/shard/commands_in.h"
#include "core/shard/packets_in.h"
#include "core/state/local_health.h"
#include "core/state/route.h"
#include "core/state/shard_requests.h"

namespace starling {

namespace {

// The number of messages taken from each sender between checks for free tx buffers, and the number
// of such batches per poll. One burst of packets produces no more messages than a poll takes.
constexpr std::size_t shard_messages_per_batch = 32;
constexpr int shard_batches_per_poll = 8;

// Visitor that dispatches the messages of Channel::shard.
struct ShardMessageVisitor {
  ShardState& shard;
  Components& components;
  Instant now;
  ShardId from;

  void operator()(const shard_messages::MessageBatch& incoming) {
    std::array<RoutedMessage, batch_messages_max> routed_messages;
    const std::size_t count = read_batch(incoming.routed_messages, routed_messages);
    apply_routed_messages(shard, components, now, incoming.from,
                          std::span(routed_messages).first(count));
  }

  void operator()(const shard_messages::Detector& incoming) {
    components.detector.on_shard_message(now, from, incoming.record);
  }
  void operator()(const shard_messages::DetectorBulk& incoming) {
    components.detector.on_shard_message(now, from, incoming.record);
  }

  void operator()(const shard_messages::Logs& incoming) {
    components.logs.on_shard_message(now, from, incoming.record);
  }

  void operator()(const shard_messages::Command& incoming) {
    ++shard.commands.taken;
    apply_command(shard, components, now, decode_command(incoming.record));
  }
  void operator()(const shard_messages::Health& incoming) {
    Hosted& member = shard.hosted.at(to_number(incoming.id));
    if (member.used) change_health(shard, now, member, incoming.change);
  }
};

void apply_shard_record(ShardState& shard, Components& components, Instant now, ShardId from,
                        Bytes record) {
  switch (channel_of(record)) {
    case Channel::shard:
      return std::visit(ShardMessageVisitor{shard, components, now, from},
                        shard_messages::Codec::read(record));
    case Channel::coordinates:
      return on_shard_message(*components.coordinates, now, from, record);
    case Channel::gossip:
      return on_shard_message(*components.gossip, now, from, record);
    case Channel::membership:
      return on_shard_message(*components.membership, now, from, record);
    case Channel::event_gossip:
      return on_shard_message(*components.event_gossip, now, from, record);
    case Channel::sync:
      return on_shard_message(*components.sync, now, from, record);
    case Channel::keys:
      return on_shard_message(*components.keys, now, from, record);
    case Channel::query:
      return on_shard_message(*components.query, now, from, record);
    case Channel::messaging:
      return on_shard_message(*components.messaging, now, from, record);
    case Channel::stats:
      return on_shard_message(*components.stats, now, from, record);
  }
}

// Returns the owner of the hosted member `name`, or of the first hosted member if `name` is empty.
ShardId home_of(ShardState& shard, std::string_view name) {
  const Hosted* member = name.empty() ? shard.hosted.representative() : shard.hosted.find(name);
  if (name.empty() && shard.hosted.end() > 0 && shard.hosted.at(0).used)
    member = &shard.hosted.at(0);
  return member == nullptr ? shard.id : shard.home(*member);
}

// Visitor that selects the shard for a command: this shard, unless the command concerns one member.
struct CommandOwner {
  ShardState& shard;

  ShardId operator()(const commands::ForceLeave& command) { return owner(command.name); }
  ShardId operator()(const commands::ConfirmFailure& command) { return owner(command.name); }
  ShardId operator()(const commands::Explain& command) { return owner(command.name); }
  ShardId operator()(const commands::SendMessage& command) { return owner(command.to); }
  ShardId operator()(const commands::SetMeta& command) { return home_of(shard, command.name); }
  ShardId operator()(const commands::Unhost& command) { return home_of(shard, command.name); }
  ShardId operator()(const commands::Abandon& command) { return home_of(shard, command.name); }
  ShardId operator()(const commands::Fail& command) { return home_of(shard, command.name); }
  ShardId operator()(const commands::DirectMessage& command) {
    if (!command.to.empty()) return owner(command.to);
    if (command.at.port != 0) return shard.id;
    return random_recipient_shard(shard, command.content);
  }
  ShardId operator()(const auto&) { return shard.id; }  // commands::Host contacts the owner itself

  ShardId owner(std::string_view name) const { return shard.buckets.owner(hash_name(name)); }
};

}  // namespace

bool apply_shard_messages(ShardState& shard, Components& components, Instant now,
                          const Budget& budget) {
  if (shard.alone()) return false;
  for (int batch = 0; batch < shard_batches_per_poll; ++batch) {
    // Handlers may send packets, so messages stay queued while tx buffers are short.
    if (shard.out.packets_left() <= shard.out.packets_reserved()) return true;
    const bool more = shard.queues.drain(shard_messages_per_batch, [&](ShardId from, Bytes record) {
      apply_shard_record(shard, components, now, from, record);
    });
    if (!more) return false;
    if (budget.spent()) break;
  }
  return true;
}

bool accepts_commands(const ShardState& shard, const Components& components) {
  if (shard.report.behind()) return false;
  if (shard.alone()) return true;
  if (!can_queue_stats_request(*components.stats) || !shard.queues.accepts_commands()) return false;
  for (std::uint32_t shard_id = 0; shard_id < shard.shards; ++shard_id) {
    const auto& done =
        shard.view->shard(ShardId{static_cast<std::uint8_t>(shard_id)}).commands_done;
    const std::uint32_t ahead =
        shard.commands.sent[shard_id] - done.load(std::memory_order_relaxed);
    if (ahead >= CommandFlow::ahead_max) return false;
  }
  return true;
}

void route_command(ShardState& shard, Components& components, Instant now, Bytes record) {
  const Command command = decode_command(record);
  const ShardId owner = shard.alone() ? shard.id : std::visit(CommandOwner{shard}, command.what);
  if (owner == shard.id) return apply_command(shard, components, now, command);
  if (post(shard, owner, shard_messages::Command{.record = record})) {
    ++shard.commands.sent[static_cast<std::size_t>(owner)];
    return;
  }
  shard.report.done(now, command.request_id, CommandResult::no_capacity, 0,
                    "command queue of the member's shard is full");
}

}  // namespace starling
