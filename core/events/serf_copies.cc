#include "core/events/serf_copies.h"

#include "core/event_gossip/event_gossip.h"
#include "core/events/append.h"
#include "core/serf/event_limits.h"
#include "core/state/broadcast.h"
#include "core/state/route.h"

namespace starling {

namespace {

constexpr std::size_t copy_record_bytes_max = user_event_bytes_sane + LogEventPrefix().size();

// Passes the event in `record` to shard 0, without its stamp, if it is marked for a copy.
void pass_on_copy(LogState& state, Instant now, const SenderLog& log, const StoredPacket& stored,
                  Bytes record) {
  Decoded<LogEvent> event = decode_log_event(record);
  if (!event || !event->serf_copy) return;
  event->stamp = {};
  event->sender = {};
  std::array<std::byte, copy_record_bytes_max> buffer;
  Writer plain(buffer);
  LogEventPrefix prefix;
  plain.put(encode_log_event_prefix(*event, prefix));
  plain.put(as_bytes(event->name));
  plain.put(event->payload);
  if (!plain.ok()) return;
  const log_shard_messages::SerfCopy copy{
      .head = {log.id, log.epoch, stored.end(), age_ms_of(now, stored.appended_at)},
      .hops = stored.hops,
      .record = plain.written()};
  if (state.shard.id == shard_zero) return store_serf_copy(state, now, copy);
  post_log_message(state, shard_zero, copy);
}

// Joins an event that starts with `start` and continues in the packets from `next` on. Returns
// nullopt while one of them is missing, and an empty record if the event is too large for a copy.
std::optional<Bytes> join_record(const LogState& state, const SenderLog& log, Bytes start,
                                 std::uint64_t next, MutableBytes buffer) {
  Writer record(buffer);
  record.put(start);
  for (; record.ok(); ++next) {
    const Decoded<std::size_t> length = log_event_length(record.written());
    if (length && *length > buffer.size()) break;
    if (length && *length <= record.size()) return record.written();
    if (next >= log.complete) return std::nullopt;
    const StoredPacket& stored = *state.packet(log, next);
    if (stored.first_start == 0) break;  // malformed
    record.put(stored.bytes().first(stored.first_start));
  }
  return Bytes{};
}

// Returns false if the packet's last event is incomplete. No copy has been passed on then.
bool extract_from_packet(LogState& state, Instant now, const SenderLog& log,
                         const StoredPacket& stored) {
  const Bytes events = stored.bytes().subspan(stored.first_start);
  const auto whole_length = [](Bytes stream) {
    const std::size_t length = log_event_length(stream).value_or(0);
    return length <= stream.size() ? length : 0;
  };
  Bytes unfinished = events;
  while (const std::size_t length = whole_length(unfinished))
    unfinished = unfinished.subspan(length);
  std::array<std::byte, copy_record_bytes_max + event_stamp_bytes_max> buffer;
  const std::optional<Bytes> last =
      unfinished.empty() ? Bytes{}
                         : join_record(state, log, unfinished, stored.end().packet, buffer);
  if (!last) return false;

  for (Bytes rest = events; rest.size() > unfinished.size();) {
    const std::size_t length = whole_length(rest);
    pass_on_copy(state, now, log, stored, rest.first(length));
    rest = rest.subspan(length);
  }
  pass_on_copy(state, now, log, stored, *last);
  return true;
}

}  // namespace

void extract_serf_copies(LogState& state, Instant now, SenderLog& log) {
  log.copied = std::max(log.copied, log.oldest);
  for (; log.copied < std::min(log.copies_end, log.complete); ++log.copied) {
    const StoredPacket& stored = *state.packet(log, log.copied);
    if (stored.serf_copies && !extract_from_packet(state, now, log, stored)) return;
  }
  log.copied = log.complete;
}

void store_serf_copy(LogState& state, Instant now, const log_shard_messages::SerfCopy& copy) {
  ShardState& shard = state.shard;
  const Decoded<LogEvent> decoded = decode_log_event(copy.record);
  if (!decoded || decoded->time < shard.events.oldest_in_window()) return;
  // A restart raises this node's minimum, but not that of the Serf members that depend on it.
  const bool only_gossips = decoded->time < shard.events.oldest_accepted();
  if (only_gossips && !(copy.head.log.is_fleet() && shard.peers_without_logs() > 0 &&
                        now - std::chrono::milliseconds(copy.head.age_ms) >= state.joined()))
    return;
  std::array<std::byte, log_head_bytes> head_buffer;
  Writer head(head_buffer);
  write_fields(copy.head, head);
  std::array<std::byte, log_head_bytes + 2> parts_buffer;
  Writer parts(parts_buffer);
  put_event_part(EventPart::log, head.written(), parts);
  const UserEvent event{.time = decoded->time,
                        .name = decoded->name,
                        .payload = decoded->payload,
                        .coalesce = decoded->coalesce,
                        .parts = parts.written()};
  const EventSource source = state.writer(copy.head.log) != nullptr ? EventSource::local
                             : copy.hops == 0                       ? EventSource::repaired
                                                                    : EventSource::tree;
  if (!only_gossips && !store_log_event(state.event_gossip, now, event, source, copy.hops)) return;
  // The only member of a cell would otherwise queue all events of the fleet.
  const bool gossips =
      shard.peers_without_logs() > 0 || (!shard.has_live_peers() && !copy.head.log.is_fleet());
  if (!gossips && !copy.head.log.is_fleet()) return;  // another cell may have Serf members
  Instant& spent_until = state.budget.gossip_spent_until;
  spent_until = std::clamp(spent_until, now, now + 2 * serf_copy_burst * serf_copy_interval) +
                serf_copy_interval;
  if (!gossips) return;
  Writer out(shard.packet_scratch);
  encode(event, out);
  CHECK(out.ok());  // the record's size is bounded
  broadcast_serf_copy(shard, out.written());
}

}  // namespace starling
