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
#include "core/node/coordinate_update.h"
#include "core/node/local_health.h"
#include "core/node/probe_index.h"
#include "core/node/route.h"
#include "core/node/shard_requests.h"
#include "core/node/sync_cells.h"
#include "core/rounds/event_gossip.h"
#include "core/rounds/gossip.h"
#include "core/rounds/host_failure.h"
#include "core/rounds/liveness_dial.h"
#include "core/rounds/probe.h"
#include "core/rounds/quorum_probe.h"
#include "core/rounds/urgent.h"
#include "core/shard/commands_in.h"
#include "core/shard/hosting.h"
#include "core/shard/leave.h"
#include "core/shard/packets_in.h"
#include "core/shard/queries.h"
#include "core/shard/rekey.h"
#include "core/shard/stats.h"

namespace starling {

namespace {

// Messages taken from each sender between checks for free tx buffers, and the number of such
// batches per poll. One burst of packets produces no more than that.
constexpr std::size_t shard_messages_per_poll = 32;
constexpr int helpings_per_poll = 8;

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
  const std::uint32_t place = to_number(id);
  if (place >= shard.hosted.end()) return nullptr;
  Hosted& member = shard.hosted.at(place);
  return member.used && member.generation == generation ? &member : nullptr;
}

// Visitor that dispatches each shard message type.
struct ShardMessageIn {
  ShardState& shard;
  Instant now;
  ShardId from;

  // ---- input from the network

  void operator()(const shard_messages::MessageBatch& mail) {
    std::array<RoutedMessage, batch_messages_max> routed_messages;
    const std::size_t count = read_batch(mail.routed_messages, routed_messages);
    apply_routed_messages(shard, now, mail.from, std::span(routed_messages).first(count));
  }
  void operator()(const shard_messages::Merged& mail) { apply_merged(shard, now, mail.message); }
  void operator()(const shard_messages::LeftListed& mail) {
    list_as_left(shard, mail.merge, mail.name, hash_name(mail.name));
  }
  void operator()(const shard_messages::StatusListed& mail) {
    apply_listed_status(shard, now, mail.merge, {mail.name, hash_name(mail.name), mail.time});
  }

  // ---- sending to members that this shard owns

  void operator()(const shard_messages::Gossip& mail) { send_for_others(shard, now, from, mail); }
  void operator()(const shard_messages::HostSuspected& mail) {
    look_for_others_at(shard, now, mail);
  }
  void operator()(const shard_messages::Urgent& mail) { notify_successors_for(shard, mail); }
  void operator()(const shard_messages::Extension& mail) { forward_extension(shard, from, mail); }
  void operator()(const shard_messages::EventsOf& mail) {
    note_events_of(shard, now, mail.peer, mail.sum);
  }
  void operator()(const shard_messages::TracePeersWanted& mail) {
    name_trace_peers(shard, from, mail);
  }
  void operator()(const shard_messages::TracePeer& mail) { ask_trace_peer(shard, now, mail); }
  void operator()(const shard_messages::RelayWanted& mail) { relay_for(shard, from, mail); }
  void operator()(const shard_messages::RelaySent& mail) { relay_sent(shard, mail); }
  void operator()(const shard_messages::VotersRequest& mail) { select_voters(shard, from, mail); }
  void operator()(const shard_messages::Voters& mail) { voters_named(shard, mail); }
  void operator()(const shard_messages::AnswerRelays& mail) { relay_answer_for(shard, mail); }
  void operator()(const shard_messages::PeerWanted& mail) { name_peer(shard, from, mail); }
  void operator()(const shard_messages::Peer& mail) {
    const bool repair = mail.use == PeerUse::event_repair;
    const Purpose purpose = repair ? Purpose::repair_peer : Purpose::push_pull_peer;
    if (!take_answer(shard, purpose, from, mail.request) || !mail.found) return;
    if (repair) return repair_events_from(shard, now, mail.name, mail.at);
    if (shard.sync) return compare_with(shard, now, mail.name, mail.at);
    dial_push_pull(shard, now, mail.at, {});
  }

  // ---- streams

  void operator()(const shard_messages::Dial& mail) {
    dial_join(shard, now, mail.at, {.join = true});
  }
  void operator()(const shard_messages::StreamPing& mail) {
    dial_ping(shard, now, mail.to, {mail.probe, mail.until, mail.ping});
  }
  void operator()(const shard_messages::StreamPingAcked& mail) {
    stream_ping_acked(shard, mail.probe);
  }
  void operator()(const shard_messages::LivenessRequest& mail) {
    request_liveness(shard, now, from, mail.wishes);
  }
  void operator()(const shard_messages::LivenessClosed& mail) { liveness_closed(shard, now, mail); }
  void operator()(const shard_messages::LocalStateRequest& mail) {
    give_local_state(shard, from, mail);
  }
  void operator()(const shard_messages::LocalState& mail) {
    if (take_local_state(shard, from, mail)) state_gathered(shard, now);
  }

  // ---- coordinates and digests

  void operator()(const shard_messages::Measured& mail) { apply_measurement(shard, now, mail); }
  void operator()(const shard_messages::OwnCoordinate& mail) { take_own_coordinate(shard, mail); }
  void operator()(const shard_messages::CoordinateUseless& mail) {
    forget_coordinate(shard, mail.name);
  }
  void operator()(const shard_messages::SyncPart& mail) { do_part(shard, now, mail); }
  void operator()(const shard_messages::SyncUnseen& mail) {
    if (shard.sync) send_unseen(shard, now, mail);
  }
  void operator()(const shard_messages::SyncFailed& mail) {
    if (shard.sync) ask_about_failed(shard, now, mail.question, mail.peer);
  }
  void operator()(const shard_messages::SyncWait& mail) {
    post(shard, from, shard_messages::SyncThrough{.number = mail.number});
  }
  void operator()(const shard_messages::SyncThrough& mail) {
    take_through(shard, now, from, mail.number);
  }
  void operator()(const shard_messages::CellsWanted&) {
    if (shard.sync && !shard.wheel.armed(timer(FixedTimer::cells))) gather_cells(shard, now);
  }

  // ---- application commands

  void operator()(const shard_messages::Command& mail) {
    ++shard.commands.taken;
    apply_command(shard, now, decode_command(mail.record));
  }
  // The owner shard decides whether to host the member; the others only record its name.
  void operator()(const shard_messages::Host& mail) {
    if (mail.home) ++shard.commands.taken;
    const HostProblem problem =
        host_at(shard, now, mail.id, {mail.name, mail.advertise, mail.meta});
    if (problem == HostProblem::none) {
      shard.hosted.at(to_number(mail.id)).generation = mail.generation;
    } else {
      post_all(shard, shard_messages::Unhosted{.id = mail.id, .generation = mail.generation});
    }
    if (mail.home) answer_host(shard, now, mail.request_id, problem);
  }
  void operator()(const shard_messages::Unhosted& mail) {
    Hosted* const member = hosted_at(shard, mail.id, mail.generation);
    if (member == nullptr) return;
    end_probe(shard, *member);
    shard.hosted.remove(*member);
  }
  void operator()(const shard_messages::LeaveWanted& mail) {
    // Once started, the leave continues on its own timer.
    if (!shard.wheel.armed(timer(FixedTimer::leave_more))) leave_more(shard, now);
    post(shard, from, shard_messages::LeaveBegun{.request = mail.request});
  }
  void operator()(const shard_messages::LeaveBegun& mail) {
    take_answer(shard, Purpose::leave, from, mail.request);
  }
  void operator()(const shard_messages::Leaving& mail) {
    Hosted* const member = hosted_at(shard, mail.id, mail.generation);
    if (member == nullptr) return;
    shard.hosted.set_leave(*member, mail.stage);
    if (member->leave == LeaveStage::left) member_has_left(shard, now);
  }
  void operator()(const shard_messages::Announce&) { announce_own_joins(shard, now); }
  void operator()(const shard_messages::Health& mail) {
    Hosted& member = shard.hosted.at(to_number(mail.id));
    if (member.used) change_health(shard, now, member, mail.change);
  }
  void operator()(const shard_messages::StatsWanted& mail) { send_stats(shard, from, mail); }
  void operator()(const shard_messages::StatsPart& mail) { add_stats(shard, now, from, mail); }
  void operator()(const shard_messages::Keys& mail) { take_keys(shard, now, from, mail); }
  void operator()(const shard_messages::KeysTaken& mail) { keys_taken(shard, now, from, mail); }
};

// Returns the owner of the hosted member `name`, or of the first hosted member if `name` is empty.
ShardId home_of(ShardState& shard, std::string_view name) {
  const Hosted* member = name.empty() ? shard.hosted.speaker() : shard.hosted.find(name);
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
    const auto dealt = shard.view->deal(&ShardView::live_starling_peers, shard.rng, 1);
    const auto shard_id = std::ranges::find(dealt, std::uint8_t{1});
    return shard_id == dealt.end() ? shard.id
                                   : ShardId{static_cast<std::uint8_t>(shard_id - dealt.begin())};
  }
  ShardId operator()(const auto&) { return shard.id; }  // commands::Host contacts the owner itself

  ShardId owner(std::string_view name) const { return shard.buckets.owner(hash_name(name)); }
};

}  // namespace

bool apply_shard_messages(ShardState& shard, Instant now, const Budget& budget) {
  if (shard.alone()) return false;
  for (int helping = 0; helping < helpings_per_poll; ++helping) {
    // Handlers may send packets, so messages stay queued while tx buffers are short.
    if (shard.out.packets_left() <= shard.out.packets_reserved()) return true;
    const bool more =
        shard.queues.drain(shard_messages_per_poll, [&](ShardId from, const ShardMessage& mail) {
          std::visit(ShardMessageIn{shard, now, from}, mail);
        });
    if (!more) return false;
    if (budget.spent()) break;
  }
  return true;
}

bool takes_commands(const ShardState& shard) {
  if (shard.report.behind()) return false;
  if (shard.alone()) return true;
  if (!takes_stats(shard) || !shard.queues.takes_commands()) return false;
  for (std::uint32_t shard_id = 0; shard_id < shard.shards; ++shard_id) {
    const auto& done =
        shard.view->shard(ShardId{static_cast<std::uint8_t>(shard_id)}).commands_done;
    const std::uint32_t ahead =
        shard.commands.sent[shard_id] - done.load(std::memory_order_relaxed);
    if (ahead >= CommandFlow::ahead_max) return false;
  }
  return true;
}

void route_command(ShardState& shard, Instant now, Bytes record) {
  const Command command = decode_command(record);
  const ShardId owner = shard.alone() ? shard.id : std::visit(CommandOwner{shard}, command.what);
  if (owner == shard.id) return apply_command(shard, now, command);
  if (post(shard, owner, shard_messages::Command{.record = record})) {
    ++shard.commands.sent[static_cast<std::size_t>(owner)];
    return;
  }
  shard.report.done(now, command.request_id, CommandResult::no_capacity, 0,
                    "command queue of the member's shard is full");
}

}  // namespace starling
