#include "core/events/receive.h"

#include "core/events/cells.h"
#include "core/events/deliver.h"
#include "core/events/heads.h"
#include "core/events/relay.h"
#include "core/events/repair.h"
#include "core/events/reports.h"
#include "core/events/runs.h"

namespace starling {

namespace {

// How much a peer's packets may exceed this node's own. They then still fit in a tx buffer.
constexpr std::size_t foreign_packet_margin_bytes = 256;

SenderLog& add_log(LogState& state, Instant now, const LogId& id) {
  if (!state.logs.full()) return state.logs.add(id);
  SenderLog& evicted = state.logs.oldest();
  ++state.shard.counters.logs_evicted;
  // The log may be seen again, and its earlier events must not be delivered twice.
  const Duration error = age_error_max + (now - evicted.head_at) / age_drift_divisor;
  state.evicted_until = std::max(state.evicted_until, std::min(evicted.head_at + error, now));
  abandon_delivery(state, now, evicted);
  end_relay(state, evicted);
  set_busy(state, evicted, false);
  remove_from_checksum(state, evicted);
  state.shard.wheel.cancel(state.timer(evicted));
  const EvictedLog earlier = state.evicted(id);
  state.evicted(evicted.id) = {EvictedLog::key_of(evicted.id), evicted.events_accounted,
                               evicted.head.packet};
  SenderLog& log = state.logs.replace(evicted, id);
  if (earlier.key == EvictedLog::key_of(id)) log.events_accounted = earlier.events;
  return log;
}

// Records a datagram of a link, and acks it if necessary. `log` is nullptr if it is unknown.
void note_arrival(LogState& state, const Endpoint& from, SenderLog* log, const LogProbe& datagram,
                  bool wants_ack) {
  const std::uint64_t key = hash_bytes(
      from.address.bytes(), datagram.log.sender ^ (std::uint64_t{datagram.log.run} << 32 |
                                                   std::uint64_t{datagram.link} << 16 | from.port));
  InboundLink& link = state.inbound[key % state.inbound.size()];
  if (link.key != key) link = {.key = key};
  if (link.arrivals.add(datagram.transmission) && !wants_ack) return;
  if (log != nullptr && log->parent.link == datagram.link) {
    log->parent.waits_for_repair = log->complete < log->head.packet;
    log->parent.acked = log->complete;
  }
  Arrivals::Buffer buffer;
  state.send(from, LogAck{datagram.log, datagram.link, log == nullptr ? 0 : log->complete,
                          link.arrivals.ack(buffer)});
}

StoredPacket stored_header(Instant now, const SenderLog& log, const LogData& data) {
  return {.log = log.key,
          .position = data.position,
          .appended_at = now - std::chrono::milliseconds(data.age_ms),
          .starts = data.starts,
          .first_start = data.first_start,
          .serf_copies = data.serf_copies,
          .hops = data.hops,
          .nonce = data.nonce,
          .previous_nonce = data.previous_nonce};
}

// A repair belongs in the store of its neighbors, which is that of busy logs if it is far behind.
bool belongs_to_busy_store(const SenderLog& log, const LogData& data) {
  return data.window != 0 || data.position.packet + flow_window_min < log.head.packet;
}

// See custody.h.
bool is_backfill(const SenderLog& log, const LogData& data) {
  return data.repair && data.position.packet < log.oldest && log.custody != 0 && !log.lacks_space &&
         !log.fork.conflict;
}

// Returns true if the log has advanced.
bool store_received(LogState& state, Instant now, SenderLog& log, const LogData& data) {
  if (data.position.packet < log.complete || state.packet(log, data.position.packet) != nullptr) {
    ++state.shard.counters.log_packets_duplicate;
    return false;
  }
  const StoredPacket header = stored_header(now, log, data);
  if (!log.has_start() && header.appended_at < state.since(log.id)) {
    state.skip_old(log, header.end(), header.appended_at);
  } else if (state.shard.pause_guard.input_is_stale(now)) {
    // The age omits the pause, so a member that has started since would take the packet for a new
    // one. A repair brings a copy with the true age.
    ++state.shard.counters.log_packets_stale;
    state.extend(log, header.end(), header.appended_at);
    return false;
  } else {
    state.store(log, header, data.bytes, belongs_to_busy_store(log, data));
  }
  return true;
}

}  // namespace

SenderLog& find_or_add_log(LogState& state, Instant now, const LogId& id, std::uint64_t epoch) {
  // The limit rises with time, so that the real sender can exceed a forged epoch.
  constexpr std::uint64_t epoch_limit_base = std::uint64_t{1} << 63;
  if (epoch > epoch_limit_base) {
    epoch = std::min(epoch, epoch_limit_base + time_us_at(now, state.shard.view->clock.lead()));
  }
  SenderLog* const known = state.logs.find(id);
  SenderLog& log = known != nullptr ? *known : add_log(state, now, id);
  if (known != nullptr && epoch <= log.epoch) return log;
  log.epoch = epoch;
  if (++state.runs_version == 0) ++state.runs_version;
  if (known == nullptr) state.set_head_time(log, now);
  if (OwnLog& own = state.own_for(id.is_fleet()); id.sender == own.id.sender && id != own.id)
    own.epoch_min = std::max(own.epoch_min, epoch + 1);
  state.mark_ready(log);
  return log;
}

void apply_log_data(LogState& state, Instant now, const Endpoint& from, const LogData& data) {
  ShardState& shard = state.shard;
  ++shard.counters.log_packets_in;
  if (data.bytes.size() > state.packet_bytes_max + foreign_packet_margin_bytes) {
    ++shard.counters.messages_dropped;
    return;
  }
  // Without an ack, the sender turns to another bridge.
  if (data.depth >= cell_tree_depth && needs_bridge(state)) return;
  if (check_own_log(state, data.log, data.position.packet + 1, from)) {
    ++shard.counters.log_packets_duplicate;
    return;
  }
  SenderLog& log = find_or_add_log(state, now, data.log, data.epoch);
  note_origin(state, log, data.origin);
  if (data.previous_run != 0 && !log.started) log.ordering.previous_run = data.previous_run;
  if (is_backfill(log, data)) {
    if (shard.pause_guard.input_is_stale(now)) return;  // its age omits the pause
    state.store_skipped(log, stored_header(now, log, data), data.bytes,
                        belongs_to_busy_store(log, data));
    return note_arrival(state, from, &log, {data.log, data.link, data.transmission},
                        data.wants_ack);
  }
  if (has_conflict(state, log, data)) {
    // Without an ack, the parent repeats the packet, and this member its report.
    const Endpoint sender = data.hops == 1 ? from : sender_or_origin(state, log).value_or(from);
    return state.send(sender, LogConflict{log.id, *log.fork.conflict});
  }
  // For a duplicate, one packet suffices: children request any earlier ones that they lack. An old
  // packet, which an outsider can replay, then does not make the tree resend the log.
  // A bridge often has a sender's first window from the tree of members already.
  const std::uint64_t behind = log.complete - std::min(log.complete, data.position.packet);
  const std::uint64_t first =
      log.complete -
      std::min<std::uint64_t>(behind, data.depth == cell_tree_depth ? flow_window_min : 1);
  const std::uint64_t hole = log.complete;
  const bool advanced = store_received(state, now, log, data);
  note_flow_window(log, now, data);
  if (advanced && data.two_way && data.wants_ack)
    shard.view->transfers.record(now, from, data.queued);
  if (log.complete > hole) note_repair_progress(state, now, log);
  if (data.repair) {
    shard.counters.log_packets_repaired += advanced;
    if (log.complete > hole) log.repair.source = from;
  } else {
    log.parent.at = log.repair.source = from;
    log.parent.link = data.link;
    log.parent.queued = data.queued;
    log.parent.pushed_at = now;
    begin_relay(state, now, log, data.depth, first);
  }
  note_arrival(state, from, &log, {data.log, data.link, data.transmission}, data.wants_ack);
}

void apply_log_probe(LogState& state, const Endpoint& from, const LogProbe& probe) {
  SenderLog* const log = state.logs.find(probe.log);
  if (log == nullptr || !log->fork.conflict) return note_arrival(state, from, log, probe, true);
  state.send(sender_or_origin(state, *log).value_or(from),
             LogConflict{log->id, *log->fork.conflict});
}

void notify_parent(LogState& state, SenderLog& log) {
  LogParent& parent = log.parent;
  if (!parent.waits_for_repair || log.complete <= parent.acked) return;
  parent.waits_for_repair = log.complete < log.received_end;
  parent.acked = log.complete;
  state.send(parent.at, LogAck{log.id, parent.link, log.complete});
}

}  // namespace starling
