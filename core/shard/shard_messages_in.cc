#include "core/shard/shard_messages_in.h"

#include "core/api/commands.h"
#include "core/exchange/digest_shards.h"
#include "core/exchange/digest_sync.h"
#include "core/exchange/event_fetch.h"
#include "core/exchange/event_repair.h"
#include "core/exchange/event_trace.h"
#include "core/exchange/left_sync.h"
#include "core/exchange/local_state_gather.h"
#include "core/exchange/merge.h"
#include "core/exchange/stream_sessions.h"
#include "core/members/alive.h"
#include "core/members/dead.h"
#include "core/members/status.h"
#include "core/members/suspect.h"
#include "core/node/coded_symbols.h"
#include "core/node/coordinate_update.h"
#include "core/node/local_health.h"
#include "core/node/route.h"
#include "core/node/shard_requests.h"
#include "core/rounds/event_gossip.h"
#include "core/rounds/gossip.h"
#include "core/shard/commands_in.h"
#include "core/shard/hosting.h"
#include "core/shard/leave.h"
#include "core/shard/packets_in.h"
#include "core/shard/queries.h"
#include "core/shard/rekey.h"
#include "core/shard/stats.h"

namespace starling {

namespace {

// The number of messages taken from each sender between checks for free tx buffers, and the number
// of such batches per poll. One burst of packets produces no more messages than a poll takes.
constexpr std::size_t shard_messages_per_batch = 32;
constexpr int shard_batches_per_poll = 8;

void apply_merged(ShardState& shard, Instant now, Bytes message) {
  const Bytes body = message.subspan(1);
  Scratch& scratch = shard.decode_scratch;
  scratch.reset();
  switch (static_cast<MessageType>(message.front())) {
    case MessageType::alive:
      if (const auto alive = decode_alive(body, scratch)) apply_alive(shard, now, *alive, {});
      return;
    case MessageType::suspect:
      if (const auto suspect = decode_suspect(body, scratch)) apply_suspect(shard, now, *suspect);
      return;
    case MessageType::dead:
      if (const auto dead = decode_dead(body, scratch)) apply_dead(shard, now, *dead, 0);
      return;
    default:
      return;
  }
}

// Returns the hosted member with this id, or nullptr if the id was freed or reused.
Hosted* hosted_at(ShardState& shard, HostedId id, std::uint32_t generation) {
  const std::uint32_t index = to_number(id);
  if (index >= shard.hosted.end()) return nullptr;
  Hosted& member = shard.hosted.at(index);
  return member.used && member.generation == generation ? &member : nullptr;
}

// Visitor that dispatches each shard message type.
struct ShardMessageVisitor {
  ShardState& shard;
  Components components;
  Instant now;
  ShardId from;

  // ---- input from the network

  void operator()(const shard_messages::MessageBatch& incoming) {
    std::array<RoutedMessage, batch_messages_max> routed_messages;
    const std::size_t count = read_batch(incoming.routed_messages, routed_messages);
    apply_routed_messages(shard, components, now, incoming.from,
                          std::span(routed_messages).first(count));
  }
  void operator()(const shard_messages::Merged& incoming) {
    apply_merged(shard, now, incoming.message);
  }
  void operator()(const shard_messages::LeftListed& incoming) {
    list_as_left(shard, incoming.merge, incoming.name, hash_name(incoming.name));
  }
  void operator()(const shard_messages::StatusListed& incoming) {
    apply_listed_status(shard, now, incoming.merge,
                        {incoming.name, hash_name(incoming.name), incoming.time});
  }

  // ---- sending to members that this shard owns

  void operator()(const shard_messages::Gossip& incoming) {
    forward_shard_gossip(shard, now, from, incoming);
  }
  void operator()(const shard_messages::Extension& incoming) {
    forward_extension(shard, from, incoming);
  }
  void operator()(const shard_messages::PeerEventChecksum& incoming) {
    on_peer_event_checksum(shard, now, incoming.peer, incoming.sum);
  }
  void operator()(const shard_messages::TracePeersRequest& incoming) {
    report_trace_peers(shard, from, incoming);
  }
  void operator()(const shard_messages::TracePeer& incoming) {
    on_trace_peer(shard, now, incoming);
  }
  void operator()(const shard_messages::ResponseRelays& incoming) {
    send_reply_relays(shard, incoming);
  }
  void operator()(const shard_messages::PeerRequest& incoming) {
    report_random_peer(shard, from, incoming);
  }
  void operator()(const shard_messages::Peer& incoming) {
    const bool repair = incoming.use == PeerUse::event_repair;
    const Purpose purpose = repair ? Purpose::repair_peer : Purpose::push_pull_peer;
    if (!record_shard_response(shard, purpose, from, incoming.request) || !incoming.found) return;
    if (repair) return repair_events_from(shard, now, incoming.name, incoming.at);
    if (shard.sync) return compare_with(shard, now, incoming.name, incoming.at);
    dial_push_pull(shard, now, incoming.at, {});
  }

  // ---- the failure detector

  void operator()(const shard_messages::Detector& incoming) {
    components.detector.on_shard_message(now, from, incoming.record);
  }
  void operator()(const shard_messages::DetectorBulk& incoming) {
    components.detector.on_shard_message(now, from, incoming.record);
  }

  // ---- the sender logs

  void operator()(const shard_messages::Logs& incoming) {
    components.logs.on_shard_message(now, from, incoming.record);
  }

  // ---- streams

  void operator()(const shard_messages::Dial& incoming) {
    dial_join(shard, now, incoming.at, {.join = true});
  }
  void operator()(const shard_messages::LocalStateRequest& incoming) {
    send_local_state_part(shard, from, incoming);
  }
  void operator()(const shard_messages::LocalState& incoming) {
    if (receive_local_state_part(shard, from, incoming)) state_gathered(shard, now);
  }

  // ---- coordinates and digests

  void operator()(const shard_messages::Measured& incoming) {
    apply_measurement(shard, now, incoming);
  }
  void operator()(const shard_messages::OwnCoordinate& incoming) {
    store_own_coordinate(shard, incoming);
  }
  void operator()(const shard_messages::ForgetCoordinate& incoming) {
    forget_coordinate(shard, incoming.name);
  }
  void operator()(const shard_messages::DigestDiffers& incoming) {
    compare_tables_with(shard, now, incoming.name, incoming.at);
  }
  void operator()(const shard_messages::SyncPart& incoming) {
    handle_sync_part(shard, now, incoming);
  }
  void operator()(const shard_messages::SyncUnseen& incoming) {
    if (shard.sync) send_unseen(shard, now, incoming);
  }
  void operator()(const shard_messages::SyncFailed& incoming) {
    if (shard.sync) request_left_members_of_shard(shard, now, incoming.request, incoming.peer);
  }
  void operator()(const shard_messages::SyncBarrier& incoming) {
    post(shard, from, shard_messages::SyncBarrierAck{.number = incoming.number});
  }
  void operator()(const shard_messages::SyncBarrierAck& incoming) {
    on_sync_barrier_ack(shard, now, from, incoming.number);
  }
  void operator()(const shard_messages::CodedSymbolsRequest&) {
    if (shard.sync && !shard.wheel.armed(timer(FixedTimer::coded_symbols)))
      build_coded_symbols(shard, now);
  }

  // ---- application commands

  void operator()(const shard_messages::Command& incoming) {
    ++shard.commands.taken;
    apply_command(shard, components, now, decode_command(incoming.record));
  }
  // The owner shard decides whether to host the member; the others only record its name.
  void operator()(const shard_messages::Host& incoming) {
    if (incoming.home) ++shard.commands.taken;
    const HostError error =
        host_at(shard, now, incoming.id, {incoming.name, incoming.advertise, incoming.meta});
    if (error == HostError::none) {
      shard.hosted.at(to_number(incoming.id)).generation = incoming.generation;
    } else {
      post_all(shard,
               shard_messages::Unhosted{.id = incoming.id, .generation = incoming.generation});
    }
    if (incoming.home) complete_host_command(shard, now, incoming.request_id, error);
  }
  void operator()(const shard_messages::Unhosted& incoming) {
    Hosted* const member = hosted_at(shard, incoming.id, incoming.generation);
    if (member == nullptr) return;
    shard.listener->on_unhost(*member);
    shard.hosted.remove(*member);
  }
  void operator()(const shard_messages::LeaveRequest& incoming) {
    // Once started, the leave continues on its own timer.
    if (!shard.wheel.armed(timer(FixedTimer::leave_more))) leave_more(shard, now);
    post(shard, from, shard_messages::LeaveBegun{.request = incoming.request});
  }
  void operator()(const shard_messages::LeaveBegun& incoming) {
    record_shard_response(shard, Purpose::leave, from, incoming.request);
  }
  void operator()(const shard_messages::Leaving& incoming) {
    Hosted* const member = hosted_at(shard, incoming.id, incoming.generation);
    if (member == nullptr) return;
    shard.hosted.set_leave(*member, incoming.stage);
    if (member->leave == LeaveStage::left) member_has_left(shard, now);
  }
  void operator()(const shard_messages::Announce&) { announce_own_joins(shard, now); }
  void operator()(const shard_messages::Health& incoming) {
    Hosted& member = shard.hosted.at(to_number(incoming.id));
    if (member.used) change_health(shard, now, member, incoming.change);
  }
  void operator()(const shard_messages::StatsRequest& incoming) {
    send_stats(shard, from, incoming);
  }
  void operator()(const shard_messages::StatsPart& incoming) {
    add_stats(shard, now, from, incoming);
  }
  void operator()(const shard_messages::Keys& incoming) {
    install_shard_keys(shard, now, from, incoming);
  }
  void operator()(const shard_messages::KeysApplied& incoming) {
    on_shard_keys_installed(shard, now, from, incoming);
  }
};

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
  ShardId operator()(const commands::Explain& command) { return owner(command.name); }
  ShardId operator()(const commands::SetMeta& command) { return home_of(shard, command.name); }
  ShardId operator()(const commands::Unhost& command) { return home_of(shard, command.name); }
  ShardId operator()(const commands::Abandon& command) { return home_of(shard, command.name); }
  ShardId operator()(const commands::Fail& command) { return home_of(shard, command.name); }
  ShardId operator()(const commands::DirectMessage& command) {
    if (!command.to.empty()) return owner(command.to);
    if (command.at.port != 0) return shard.id;
    const auto shares = shard.view->distribute(&ShardView::live_starling_peers, shard.rng, 1);
    const auto share = std::ranges::find(shares, std::uint8_t{1});
    return share == shares.end() ? shard.id
                                 : ShardId{static_cast<std::uint8_t>(share - shares.begin())};
  }
  ShardId operator()(const auto&) { return shard.id; }  // commands::Host contacts the owner itself

  ShardId owner(std::string_view name) const { return shard.buckets.owner(hash_name(name)); }
};

}  // namespace

bool apply_shard_messages(ShardState& shard, Components components, Instant now,
                          const Budget& budget) {
  if (shard.alone()) return false;
  for (int batch = 0; batch < shard_batches_per_poll; ++batch) {
    // Handlers may send packets, so messages stay queued while tx buffers are short.
    if (shard.out.packets_left() <= shard.out.packets_reserved()) return true;
    const bool more = shard.queues.drain(
        shard_messages_per_batch, [&](ShardId from, const ShardMessage& incoming) {
          std::visit(ShardMessageVisitor{shard, components, now, from}, incoming);
        });
    if (!more) return false;
    if (budget.spent()) break;
  }
  return true;
}

bool accepts_commands(const ShardState& shard) {
  if (shard.report.behind()) return false;
  if (shard.alone()) return true;
  if (!can_queue_stats_request(shard) || !shard.queues.accepts_commands()) return false;
  for (std::uint32_t shard_id = 0; shard_id < shard.shards; ++shard_id) {
    const auto& done =
        shard.view->shard(ShardId{static_cast<std::uint8_t>(shard_id)}).commands_done;
    const std::uint32_t ahead =
        shard.commands.sent[shard_id] - done.load(std::memory_order_relaxed);
    if (ahead >= CommandFlow::ahead_max) return false;
  }
  return true;
}

void route_command(ShardState& shard, Components components, Instant now, Bytes record) {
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
