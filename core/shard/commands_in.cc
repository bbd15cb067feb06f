#include "core/shard/commands_in.h"

#include "core/exchange/digest_sync.h"
#include "core/exchange/direct_messages.h"
#include "core/exchange/event_fetch.h"
#include "core/exchange/event_trace.h"
#include "core/members/alive.h"
#include "core/members/status.h"
#include "core/node/broadcast.h"
#include "core/node/coordinate_update.h"
#include "core/node/route.h"
#include "core/node/send.h"
#include "core/node/shard_requests.h"
#include "core/shard/explain.h"
#include "core/shard/hosting.h"
#include "core/shard/leave.h"
#include "core/shard/queries.h"
#include "core/shard/rekey.h"
#include "core/shard/stats.h"
#include "wire/tags.h"

namespace starling {

namespace {

void join(ShardState& shard, Instant now, std::uint64_t request_id, const commands::Join& command) {
  if (!shard.any_hosted_staying()) {
    return shard.report.done(now, request_id, CommandResult::not_alive);
  }
  on_join_started(shard, command.ignore_old);
  dial_join(shard, now, command.at,
            {.join = true,
             .announce = command.announce,
             .ignore_old = command.ignore_old,
             .enter_time = true,
             .request_id = request_id});
}

void announce(ShardState& shard, Instant now, std::uint64_t request_id) {
  if (!shard.any_hosted_staying()) {
    return shard.report.done(now, request_id, CommandResult::not_alive);
  }
  announce_joins(shard, now);
  shard.report.done(now, request_id, CommandResult::ok);
}

void force_leave(ShardState& shard, Instant now, std::uint64_t request_id,
                 const commands::ForceLeave& command) {
  if (command.name.size() > shard.options.capacity.name_bytes_max) {
    return shard.report.done(now, request_id, CommandResult::too_large,
                             shard.options.capacity.name_bytes_max, "node name is too long");
  }
  const LeaveIntent intent{
      .time = shard.member_time(), .node = command.name, .prune = command.prune};
  shard.member_clock.increment();
  apply_leave_intent(shard, now, intent);
  if (!shard.has_live_peers()) return shard.report.done(now, request_id, CommandResult::ok);
  const Ticket ticket = shard.waiters.add(Waiters::Kind::force_leave, request_id);
  if (ticket == 0) {
    return shard.report.done(now, request_id, CommandResult::no_capacity, 0,
                             "too many commands are waiting for a broadcast");
  }
  std::array<std::byte, 1536> buffer;
  Writer out(buffer);
  encode(intent, out);
  CHECK(out.ok());
  broadcast_serf(shard, SerfQueue::intents, out.written(), ticket);
  arm_wait(shard, now, ticket);
}

// Returns the hosted member `name`, or the first hosted member if `name` is empty.
Hosted* hosted_for(ShardState& shard, std::string_view name) {
  if (!name.empty()) return shard.hosted.find(name);
  return shard.hosted.end() > 0 && shard.hosted.at(0).used ? &shard.hosted.at(0)
                                                           : shard.hosted.representative();
}

void set_meta(ShardState& shard, Instant now, std::uint64_t request_id,
              const commands::SetMeta& command) {
  Hosted* const member = hosted_for(shard, command.name);
  if (member == nullptr) return shard.report.done(now, request_id, CommandResult::not_hosted);
  if (command.meta.size() > meta_bytes_max) {
    return shard.report.done(now, request_id, CommandResult::too_large, meta_bytes_max,
                             "Encoded length of tags exceeds limit of 512 bytes");
  }
  const bool wait = shard.has_live_peers();
  const Ticket ticket = wait ? shard.waiters.add(Waiters::Kind::set_meta, request_id) : 0;
  if (wait && ticket == 0) {
    return shard.report.done(now, request_id, CommandResult::no_capacity, 0,
                             "too many commands are waiting for a broadcast");
  }
  member->incarnation = next_incarnation(member->incarnation);
  VersionNumbers versions;
  Alive alive = own_alive(shard, *member, versions);
  alive.meta = command.meta;
  // Arm the timeout first: if the broadcast cannot be queued, the ticket completes immediately.
  if (ticket != 0) arm_wait(shard, now, ticket);
  apply_alive(shard, now, alive, {.bootstrap = member, .ticket = ticket});
  if (ticket == 0) shard.report.done(now, request_id, CommandResult::ok);
}

void host_member(ShardState& shard, Instant now, std::uint64_t request_id,
                 const commands::Host& command) {
  const HostedView member{command.name, command.advertise, command.meta};
  const std::string_view invalid = validate(member, shard.options.capacity);
  if (!invalid.empty()) {
    return shard.report.done(now, request_id, CommandResult::too_large, 0, invalid);
  }
  const HostError error = host(shard, now, member);
  Hosted* const hosted = error == HostError::none ? shard.hosted.find(command.name) : nullptr;
  if (hosted == nullptr || shard.alone())
    return complete_host_command(shard, now, request_id, error);
  hosted->generation = ++shard.commands.hosted_generation;
  const ShardId home = shard.home(*hosted);
  shard_messages::Host message{.id = hosted->id,
                               .generation = hosted->generation,
                               .request_id = request_id,
                               .advertise = command.advertise,
                               .name = command.name,
                               .meta = command.meta};
  for_each_shard(other_shards(shard), [&](ShardId shard_id) {
    message.home = shard_id == home;
    if (post(shard, shard_id, message) && message.home)
      ++shard.commands.sent[static_cast<std::size_t>(shard_id)];
  });
  if (home == shard.id) complete_host_command(shard, now, request_id, error);
}

void unhost_member(ShardState& shard, Instant now, std::uint64_t request_id,
                   const commands::Unhost& command) {
  Hosted* const member = shard.hosted.find(command.name);
  if (member == nullptr) return shard.report.done(now, request_id, CommandResult::not_hosted);
  member->remove_when_left = true;
  begin_leave(shard, now, *member, request_id);
}

void abandon_member(ShardState& shard, Instant now, std::uint64_t request_id,
                    const commands::Abandon& command) {
  Hosted* const member = shard.hosted.find(command.name);
  if (member == nullptr) return shard.report.done(now, request_id, CommandResult::not_hosted);
  abandon(shard, *member);
  shard.report.done(now, request_id, CommandResult::ok);
}

void declare_failed(ShardState& shard, Instant now, std::uint64_t request_id,
                    const commands::Fail& command) {
  Hosted* const member = shard.hosted.find(command.name);
  if (member == nullptr) return shard.report.done(now, request_id, CommandResult::not_hosted);
  if (member->leave != LeaveStage::none) {
    return shard.report.done(now, request_id, CommandResult::leave_in_progress);
  }
  declare_dead(shard, now, *member);
  shard.report.done(now, request_id, CommandResult::ok);
}

// Visitor that dispatches each command type.
struct CommandVisitor {
  Components components;
  ShardState& shard;
  Instant now;
  std::uint64_t request_id;

  void operator()(const commands::Join& command) {
    components.logs.on_join(now);
    join(shard, now, request_id, command);
  }
  void operator()(const commands::Announce&) { announce(shard, now, request_id); }
  void operator()(const commands::Leave&) { leave_all(shard, now, request_id); }
  void operator()(const commands::ForceLeave& command) {
    force_leave(shard, now, request_id, command);
  }
  void operator()(const commands::SetMeta& command) { set_meta(shard, now, request_id, command); }
  void operator()(const commands::UserEvent&) {}  // has its own ring; see user_event_queue.h
  void operator()(const commands::FinishEvents&) { components.logs.finish(now, request_id); }
  void operator()(const commands::Host& command) { host_member(shard, now, request_id, command); }
  void operator()(const commands::Unhost& command) {
    unhost_member(shard, now, request_id, command);
  }
  void operator()(const commands::Abandon& command) {
    abandon_member(shard, now, request_id, command);
  }
  void operator()(const commands::Fail& command) {
    declare_failed(shard, now, request_id, command);
  }
  void operator()(const commands::Stats&) { request_node_stats(shard, now, request_id); }
  void operator()(const commands::Coordinate& command) {
    handle_coordinate_request(shard, now, request_id, command);
  }
  void operator()(const commands::Explain& command) {
    report_explanation(shard, components.detector, now, request_id, command);
  }
  void operator()(const commands::ChangeKeys& command) {
    change_keys(shard, now, request_id, command);
  }
  void operator()(const commands::Query& command) { start_query(shard, now, request_id, command); }
  void operator()(const commands::Respond& command) {
    respond_to_query(shard, now, request_id, command);
  }
  void operator()(const commands::Acknowledge& command) {
    acknowledge_query(shard, now, request_id, command);
  }
  void operator()(const commands::EndQuery& command) { end_query(shard, now, request_id, command); }
  void operator()(const commands::TraceEvent& command) {
    trace_event(shard, now, request_id, command);
  }
  void operator()(const commands::DirectMessage& command) {
    send_direct_message(shard, now, request_id, command);
  }
};

}  // namespace

void complete_host_command(ShardState& shard, Instant now, std::uint64_t request_id,
                           HostError error) {
  switch (error) {
    case HostError::none:
      return shard.report.done(now, request_id, CommandResult::ok);
    case HostError::already_hosted:
    case HostError::name_taken:
      return shard.report.done(now, request_id, CommandResult::name_taken, 0, to_text(error));
    case HostError::limit_reached:
      return shard.report.done(now, request_id, CommandResult::hosting_full, 0, to_text(error));
    case HostError::table_full:
      return shard.report.done(now, request_id, CommandResult::no_capacity, 0, to_text(error));
  }
}

void apply_command(ShardState& shard, Components components, Instant now, const Command& command) {
  ++shard.counters.commands;
  std::visit(CommandVisitor{components, shard, now, command.request_id}, command.what);
}

}  // namespace starling
