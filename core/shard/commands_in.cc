#include "core/shard/commands_in.h"

#include "core/direct/direct_messages.h"
#include "core/shard/explain.h"
#include "core/state/broadcast.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/state/shard_requests.h"
#include "wire/tags.h"

namespace starling {

namespace {

// Visitor that dispatches each command type.
struct CommandVisitor {
  Components& components;
  ShardState& shard;
  Instant now;
  std::uint64_t request_id;

  void operator()(const commands::Join& command) {
    components.logs.on_join(now);
    join_peer(*components.sync, now, request_id, command);
  }
  void operator()(const commands::PingMember& command) {
    if (command.datagram) return components.detector.ping(now, request_id, command);
    ping_member(*components.sync, now, request_id, command);
  }
  void operator()(const commands::Announce&) {
    announce_members(*components.membership, now, request_id);
  }
  void operator()(const commands::Establish&) { establish(*components.sync, now, request_id); }
  void operator()(const commands::Leave&) { leave_all(*components.membership, now, request_id); }
  void operator()(const commands::ForceLeave& command) {
    force_leave(*components.membership, now, request_id, command);
  }
  void operator()(const commands::SetMeta& command) {
    set_meta(*components.membership, now, request_id, command);
  }
  void operator()(const commands::UserEvent&) {}  // has its own ring; see user_event_queue.h
  void operator()(const commands::FinishEvents&) { components.logs.finish(now, request_id); }
  void operator()(const commands::OfferLogs&) { components.logs.offer(now, request_id); }
  void operator()(const commands::SetCellBranch& command) {
    components.logs.set_branch(now, request_id, command);
  }
  void operator()(const commands::SetTimeVoters& command) {
    shard.report.done(now, request_id, components.time.set_voters(command));
  }
  void operator()(const commands::Host& command) {
    host_member(*components.membership, now, request_id, command);
  }
  void operator()(const commands::Unhost& command) {
    unhost_member(*components.membership, now, request_id, command);
  }
  void operator()(const commands::Abandon& command) {
    abandon_member(*components.membership, now, request_id, command);
  }
  void operator()(const commands::Fail& command) {
    declare_failed(*components.membership, now, request_id, command);
  }
  void operator()(const commands::ConfirmFailure& command) {
    components.detector.confirm_failure(now, command);
    shard.report.done(now, request_id, CommandResult::ok);
  }
  void operator()(const commands::Stats&) {
    request_node_stats(*components.stats, now, request_id);
  }
  void operator()(const commands::Coordinate& command) {
    handle_coordinate_request(*components.coordinates, now, request_id, command);
  }
  void operator()(const commands::Explain& command) {
    report_explanation(shard, components.detector, now, request_id, command);
  }
  void operator()(const commands::ChangeKeys& command) {
    change_keys(*components.keys, now, request_id, command);
  }
  void operator()(const commands::SetLabel& command) {
    forget_past(*components.event_gossip);
    forget_loaded_table(*components.sync);
    set_label(*components.keys, now, request_id, command);
  }
  void operator()(const commands::Query& command) {
    start_query(*components.query, now, request_id, command);
  }
  void operator()(const commands::Respond& command) {
    respond_to_query(*components.query, now, request_id, command);
  }
  void operator()(const commands::Acknowledge& command) {
    acknowledge_query(*components.query, now, request_id, command);
  }
  void operator()(const commands::OfferQuery& command) {
    offer_query(*components.query, now, request_id, command);
  }
  void operator()(const commands::EndQuery& command) {
    end_query(*components.query, now, request_id, command);
  }
  void operator()(const commands::TraceEvent& command) {
    trace_event(*components.event_gossip, now, request_id, command);
  }
  void operator()(const commands::DirectMessage& command) {
    send_direct_message(shard, now, request_id, command);
  }
  void operator()(const commands::SendMessage& command) {
    send_application_message(*components.messaging, now, request_id, command);
  }
  void operator()(const commands::Broadcast& command) {
    queue_broadcast(*components.messaging, now, request_id, command);
  }
  void operator()(const commands::SetLocalState& command) {
    set_application_state(*components.messaging, now, request_id, command);
  }
};

}  // namespace

void apply_command(ShardState& shard, Components& components, Instant now, const Command& command) {
  ++shard.counters.commands;
  if (!protocol_supports(shard.options.protocol, command.what)) {
    return shard.report.done(now, command.request_id, CommandResult::wrong_protocol);
  }
  std::visit(CommandVisitor{components, shard, now, command.request_id}, command.what);
}

}  // namespace starling
