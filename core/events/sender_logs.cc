#include "core/events/sender_logs.h"

#include "core/events/append.h"
#include "core/events/cells.h"
#include "core/events/custody.h"
#include "core/events/deliver.h"
#include "core/events/heads.h"
#include "core/events/messages.h"
#include "core/events/receive.h"
#include "core/events/relay.h"
#include "core/events/repair.h"
#include "core/events/reports.h"
#include "core/events/runs.h"
#include "core/events/serf_copies.h"
#include "core/events/tree_rows.h"
#include "core/state/route.h"

namespace starling {

namespace {

// Serving a log sends up to four datagrams besides its packets, and at least one of those.
constexpr std::size_t served_log_packets_min = 5;
constexpr Duration finish_retry_interval = std::chrono::milliseconds(100);

struct LogMessageVisitor {
  LogState& state;
  Instant now;
  const Endpoint& from;
  bool fleet;

  void operator()(const LogData& data) { apply_log_data(state, now, from, data); }
  void operator()(const LogAck& ack) {
    check_own_log(state, ack.log, ack.complete, from);
    if (SenderLog* const log = state.logs.find(ack.log)) apply_log_ack(state, now, from, *log, ack);
  }
  void operator()(const LogProbe& probe) { apply_log_probe(state, from, probe); }
  void operator()(const LogRequest& request) { apply_log_request(state, now, from, request); }
  void operator()(const LogStatus& status) {
    SenderLog* const log = state.logs.find(status.log);
    if (log != nullptr) apply_log_status(state, now, *log, status);
  }
  void operator()(const LogReport& report) {
    OwnLog* const own = state.writer(report.log);
    if (own == nullptr) return;
    ++state.shard.counters.log_reports_in;
    own->flow.on_report(now, report);
  }
  void operator()(const LogNotice& notice) {
    route_log_head(state, now, notice.end, {from, notice.cookie, fleet});
  }
  void operator()(const LogConflict& conflict) { apply_log_conflict(state, from, conflict); }
  void operator()(const LogOffer& offer) { apply_log_offer(state, now, from, offer); }
  void operator()(const LogReceipt& receipt) { apply_log_receipt(state, now, from, receipt); }
};

}  // namespace

std::uint32_t SenderLogs::timer_count(const CapacityOptions& capacity) {
  return static_cast<std::uint32_t>(LogTimer::count) + capacity.logs_max;
}

std::size_t SenderLogs::footprint(const EngineOptions& options) {
  return LogState::footprint(options);
}

SenderLogs::SenderLogs(Arena& arena, ShardState& shard, EventGossipState& event_gossip,
                       RingWriter log_ring, std::uint32_t first_timer, Instant start)
    : state_(arena, shard, event_gossip, std::move(log_ring), first_timer, start) {
  if (!enabled()) return;
  shard.log_listener = this;
  // These pair with the loads in LogState::joined() and apply_ping().
  const Instant joined =
      start + shard.options.events.joined_at.value_or(Instant{}).time_since_epoch();
  state_.shared().joined_at.store(joined.time_since_epoch().count(), std::memory_order_relaxed);
  if (shard.id == shard_zero)
    state_.shared().run.store(state_.own_id.run, std::memory_order_relaxed);
  if (shard.id == shard_zero && shard.options.events.downtime_lost) state_.horizon.on_loss(start);
  resume_logs(state_, start);
  set_own_tree_position(state_, as_bytes(shard.options.meta));
  maintain_tree(state_, start);
}

bool SenderLogs::append(Instant now, std::uint64_t request_id, const commands::UserEvent& command) {
  OwnLog& own = state_.own_for(command.fleet);
  if (batch_ != &own) {
    end_batch(now);
    batch_ = &own;
    begin_append(state_, own, now);
  }
  return append_event(state_, own, now, request_id, command);
}

bool SenderLogs::end_batch(Instant now) {
  OwnLog* const own = std::exchange(batch_, nullptr);
  if (own == nullptr) return false;
  end_append(state_, *own, now);
  return own->wait != OwnLog::Wait::none;
}

void SenderLogs::finish(Instant now, std::uint64_t request_id) {
  finishing_ = true;
  if (finish_request_id_ != 0) {
    return state_.shard.report.done(now, request_id, CommandResult::leave_in_progress);
  }
  finish_request_id_ = request_id;
  finish_until_ = now + state_.shard.options.serf.broadcast_timeout;
  // Pairs with the load in continues_backfill().
  state_.shared().backfill_until.store(now + (finish_until_ - now) / 2, std::memory_order_relaxed);
  continue_finish(now);
}

Instant SenderLogs::continue_finish(Instant now) {
  if (finish_request_id_ == 0) return Instant::max();
  std::uint64_t unacked = 0;
  bool waits = false;
  // A bridge has acked the packets that it forwards.
  bool lingers = std::ranges::any_of(
      state_.links.first(state_.links_used),
      [](const TreeLink& link) { return link.of_cells && !link.flight.empty(); });
  const bool retries = now >= finish_retry_at_;
  for (OwnLog& own : state_.own) {
    const std::uint64_t packets = unacked_packets(state_, own);
    unacked += packets;
    // The first events of a run wait for the earlier runs everywhere. If all members stop, only
    // this one's checkpoint can turn them into a gap.
    lingers |= own.log != nullptr && !own.log->started && own.log->head.event > 0;
    if (packets == 0 || !has_peers(state_, own.id)) continue;
    waits = true;
    // The links were abandoned, or the peers are newer than the log. The last packet makes each
    // child request the earlier ones that it lacks.
    if (own.log->relay.links == 0 && retries) {
      finish_retry_at_ = now + finish_retry_interval;
      resend_end_of_log(state_, own, now);
    }
  }
  if ((waits || lingers) && now < finish_until_)
    return now < finish_retry_at_ ? std::min(finish_until_, finish_retry_at_) : finish_until_;
  state_.shard.report.done(now, std::exchange(finish_request_id_, 0),
                           waits ? CommandResult::broadcast_timeout : CommandResult::ok, unacked);
  return Instant::max();
}

void SenderLogs::offer(Instant now, std::uint64_t request_id) {
  const auto [cell, fleet] = offer_logs(state_, now);
  state_.shard.report.answer(
      now, events::Done{.request_id = request_id, .number = cell + fleet, .event = fleet});
}

void SenderLogs::set_branch(Instant now, std::uint64_t request_id,
                            const commands::SetCellBranch& command) {
  state_.shard.report.done(
      now, request_id, enabled() ? set_cell_branch(state_, now, command) : CommandResult::refused);
}

void SenderLogs::on_join(Instant now) {
  // A member that has had peers, even if it has reaped them, is rejoining and must miss nothing.
  if (state_.shard.join_evidence.table_received || state_.shard.options.events.joined_at) return;
  if (state_.shard.serf_total() > std::max(state_.shard.hosted.size(), 1u)) return;
  if (state_.surveyed && state_.in_fleet()) return;  // its peers may be in other cells
  // Pairs with the load in LogState::joined().
  state_.shared().joined_at.store(now.time_since_epoch().count(), std::memory_order_relaxed);
}

void SenderLogs::on_cell_changed(Instant now) {
  end_cell_logs(state_, now);
}

void SenderLogs::on_message(Instant now, Bytes message, const Endpoint& from, bool fleet) {
  ShardState& shard = state_.shard;
  if (shard.alone()) return apply(now, message, from, fleet);
  const ShardId owner = state_.owner(log_message_subject(message).sender);
  if (owner == shard.id) return apply(now, message, from, fleet);
  post_log_message(state_, owner, log_shard_messages::Received{from, message, fleet});
}

void SenderLogs::apply(Instant now, Bytes message, const Endpoint& from, bool fleet) {
  ShardState& shard = state_.shard;
  const Decoded<LogMessage> decoded = decode_log_message(message.subspan(1));
  if (decoded && state_.in_fleet()) state_.peer(from).in_cell = !fleet;
  if (decoded && enabled())
    return std::visit(LogMessageVisitor{state_, now, from, fleet}, *decoded);
  ++shard.counters.messages_dropped;
  if (decoded) return;
  shard.report.trace(now, TraceKind::message_dropped, {.endpoint = from, .error = decoded.error()},
                     shard.counters);
}

void SenderLogs::on_serf_copy(Instant now, Bytes position) {
  if (const auto head = read_message<LogHead>(position)) route_log_head(state_, now, *head);
}

void SenderLogs::on_shard_message(Instant now, ShardId from, Bytes record) {
  namespace messages = log_shard_messages;
  const messages::Any message = read_log_shard_message(record);
  if (const auto* const received = std::get_if<messages::Received>(&message)) {
    apply(now, received->message, received->from, received->fleet);
  } else if (const auto* const candidates = std::get_if<messages::Candidates>(&message)) {
    (candidates->of_cells ? state_.cells : state_.tree)
        .set(static_cast<std::uint32_t>(from), candidates->id, candidates->branch);
  } else if (const auto* const copy = std::get_if<messages::SerfCopy>(&message)) {
    store_serf_copy(state_, now, *copy);
  } else if (const auto* const head = std::get_if<messages::Head>(&message)) {
    route_log_head(state_, now, head->head, head->from, head->origin);
  } else if (std::holds_alternative<messages::Offer>(message)) {
    send_log_offers(state_, now);
  } else if (std::holds_alternative<messages::Surveyed>(message)) {
    state_.surveyed = true;
  }
}

void SenderLogs::on_timer(Instant now, TimerId id) {
  if (id == state_.timer(LogTimer::comparison)) return compare_heads(state_, now);
  if (id == state_.timer(LogTimer::pull)) return state_.comparison.continue_pull(now);
  const std::uint32_t first_log = static_cast<std::uint32_t>(state_.timer(LogTimer::count));
  state_.mark_ready(state_.logs.at(static_cast<std::uint32_t>(id) - first_log));
}

Instant SenderLogs::serve(Instant now, SenderLog& log) {
  extract_serf_copies(state_, now, log);
  Instant due = deliver_log(state_, now, log);
  notify_parent(state_, log);
  due = std::min(due, repair_log(state_, now, log));
  due = std::min(due, report_log(state_, now, log));
  update_checksum(state_, now, log);
  return std::min(due, relay_log(state_, now, log));
}

SenderLogs::PollEnd SenderLogs::end_poll(Instant now) {
  if (!enabled()) return {};
  ShardState& shard = state_.shard;
  if (!correct_downtime(state_, now)) return {.next_due = now};
  PollEnd end{.next_due = replace_reverted_run(state_, now)};
  for (OwnLog& own : state_.own)
    end.next_due = std::min(end.next_due, raise_epoch(state_, own, now));
  end.next_due = std::min(end.next_due, maintain_tree(state_, now));
  // A peer that has joined or returned may lack events, or have some that this node lacks.
  if (const std::uint32_t peers = shard.log_peers(); peers > std::exchange(known_peers_, peers)) {
    compare_heads_soon(state_, now);
  }
  end.next_due = std::min(end.next_due, survey_heads(state_, now));
  // Before the logs are served, which may use all tx buffers.
  end.next_due = std::min(end.next_due, continue_log_offers(state_, now));
  Slice slice(shard.walks);
  for (std::uint32_t left = state_.ready_count;
       left > 0 && shard.out.packets_left() >= served_log_packets_min && slice.take(row_cost::send);
       --left) {
    SenderLog& log = state_.logs.at(state_.ready[state_.ready_first]);
    state_.ready_first = (state_.ready_first + 1) % static_cast<std::uint32_t>(state_.ready.size());
    --state_.ready_count;
    state_.is_ready[log.key.index] = false;
    const Instant due = serve(now, log);
    if (due <= now) {
      state_.mark_ready(log);
    } else if (due == Instant::max()) {
      shard.wheel.cancel(state_.timer(log));
    } else {
      shard.wheel.arm(state_.timer(log), due);
    }
  }
  end.next_due = std::min(end.next_due, continue_finish(now));
  end.next_due = std::min(end.next_due, state_.horizon.report(state_, now));
  if (state_.ready_count > 0) end.next_due = now;
  end.delivered = std::exchange(state_.ring_written, false);
  return end;
}

void SenderLogs::on_row_changed(Slot slot) {
  const Hosted* const member = state_.shard.hosted.of(slot);
  if (member != nullptr && to_number(member->hash) == state_.own_id.sender) {
    set_own_tree_position(state_, state_.shard.members.meta(slot));
  }
  update_tree_row(state_, slot);
}

std::optional<Endpoint> SenderLogs::peer_after(std::uint32_t& cursor) const {
  const std::uint32_t previous = std::exchange(cursor, UINT32_MAX);
  std::optional<Endpoint> next;
  for (const BranchId branch : state_.tree.occupied()) {
    state_.tree.for_each_candidate(branch, [&](const TreeMember& peer) {
      const auto rank = static_cast<std::uint32_t>(
          hash_bytes(peer.at.address.bytes(), state_.own_id.sender + peer.at.port));
      if (rank <= previous || rank > cursor) return;
      cursor = rank;
      next = peer.at;
    });
  }
  return next;
}

void SenderLogs::on_peer_event_clock() {
  for (OwnLog& own : state_.own) {
    if (std::exchange(own.began_alone, false))
      own.epoch_min = std::max(own.epoch_min, to_number(state_.shard.events.time()));
  }
}

}  // namespace starling
