#include "core/messaging/sender.h"

#include "core/state/freshness.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"
#include "wire/application_message.h"

namespace starling {

namespace {

constexpr std::size_t user_header_bytes_max = 32;

std::size_t plain_message_bytes_max(const EngineOptions& options) {
  if (options.messages.bytes_max == 0 || !options.swim.streams) return 0;
  return user_header_bytes_max + application_header_bytes(options.name.size()) +
         options.messages.bytes_max;
}

// Messages are not compressed: LZW would block the shard for milliseconds per megabyte.
std::size_t with_envelope(std::size_t bytes) {
  return bytes + EnvelopeEncoder::stream_bound(0);
}

// Half of the sessions remain for push/pulls, pings and incoming streams.
PayloadPool::Limits outgoing_limits(const EngineOptions& options) {
  const std::size_t bytes = plain_message_bytes_max(options);
  if (bytes == 0) return {};
  return {.bytes = 4 * with_envelope(bytes), .blocks_max = options.capacity.streams_max / 2};
}

}  // namespace

MessageSender::MessageSender(Arena& arena, ShardState& shard, SyncState& sync)
    : shard_(shard),
      sync_(sync),
      plain_(arena.bytes(plain_message_bytes_max(shard.options))),
      pool_(arena, outgoing_limits(shard.options)),
      requests_(arena.make_zeroed<PayloadBlock>(shard.options.capacity.streams_max)) {}

std::size_t MessageSender::footprint(const EngineOptions& options) {
  Footprint need;
  need.bytes(plain_message_bytes_max(options));
  need.add(PayloadPool::footprint(outgoing_limits(options)));
  need.make_zeroed<PayloadBlock>(options.capacity.streams_max);
  return need.total();
}

std::size_t MessageSender::header_bytes() const {
  return shard_.options.plain_memberlist() ? 0
                                           : application_header_bytes(shard_.options.name.size());
}

void MessageSender::write_body(NameHash to, Bytes payload, Writer& out) const {
  if (shard_.options.plain_memberlist()) return out.put(payload);
  write_fields(
      ApplicationMessage{.to = to_number(to), .from = shard_.options.name, .payload = payload},
      out);
}

void MessageSender::send(Instant now, std::uint64_t request_id,
                         const commands::SendMessage& command) {
  const EngineOptions& options = shard_.options;
  Reporter& report = shard_.report;
  if (options.messages.bytes_max == 0) {
    return report.done(now, request_id, CommandResult::refused, 0,
                       "application messages are disabled");
  }
  if (command.reliable && !options.swim.streams) {
    return report.done(now, request_id, CommandResult::refused, 0,
                       "a reliable message requires streams");
  }
  std::size_t limit = options.messages.bytes_max;
  if (!command.reliable) {
    const std::size_t space = packet_payload_bytes(shard_) + options.swim.udp_excess_bytes;
    limit = std::min(limit, space - std::min(space, 1 + header_bytes()));
  }
  if (command.content().size() > limit) {
    return report.done(now, request_id, CommandResult::too_large, limit,
                       "message exceeds the size limit");
  }
  const NameHash hash = hash_name(command.to);
  const std::optional<Slot> slot = shard_.members.find(hash, command.to);
  if (!slot || !is_exposed(shard_.members.state(*slot))) {
    return report.done(now, request_id, CommandResult::no_recipient, 0,
                       "no live member has this name");
  }
  if (!options.plain_memberlist() && !speaks_extensions(shard_.members.versions(*slot))) {
    return report.done(now, request_id, CommandResult::no_recipient, 0,
                       "member is not known to be a starling peer");
  }
  if (!command.reliable) return send_best_effort(now, request_id, *slot, command.content());

  const messaging_messages::ReliableMessage message{.request_id = request_id,
                                                    .to = hash,
                                                    .at = shard_.members.endpoint(*slot),
                                                    .payload = command.payload,
                                                    .borrowed_payload = command.borrowed_payload};
  if (shard_.id == shard_zero) return send_reliable(now, message);
  if (post(shard_, shard_zero, message)) return;
  report.done(now, request_id, CommandResult::no_capacity, 0, "queue to shard 0 is full");
}

void MessageSender::send_best_effort(Instant now, std::uint64_t request_id, Slot to,
                                     Bytes payload) {
  Writer out(shard_.user_scratch);
  out.u8(static_cast<std::uint8_t>(MessageType::user));
  write_body(shard_.members.hash(to), payload, out);
  CHECK(out.ok());  // send() has checked the size
  const std::uint64_t sent_before = shard_.counters.packets_out;
  send_uncompressed(shard_, shard_.members.endpoint(to), out.written());
  if (shard_.counters.packets_out == sent_before) {
    return shard_.report.done(now, request_id, CommandResult::no_capacity, 0,
                              "no transmit buffer is available");
  }
  ++shard_.counters.application_messages_sent;
  shard_.report.done(now, request_id, CommandResult::ok);
}

void MessageSender::send_reliable(Instant now, const messaging_messages::ReliableMessage& message) {
  const Bytes payload =
      message.borrowed_payload.empty() ? message.payload : message.borrowed_payload;
  const std::size_t body_bytes = header_bytes() + payload.size();
  PayloadBlock block = pool_.reserve(with_envelope(user_header_bytes_max + body_bytes));
  if (!block) {
    return shard_.report.done(now, message.request_id, CommandResult::no_capacity, 0,
                              "too many reliable messages are in progress");
  }
  Writer out(plain_);
  encode(UserHeader{.bytes = static_cast<std::int64_t>(body_bytes)}, out,
         SignedStyle::unsigned_form);
  write_body(message.to, payload, out);
  const std::size_t bytes = shard_.envelope_encoder.stream(
      out.written(), /*with_label=*/true, /*compress_bytes_max=*/0, shard_.policy, shard_.cipher,
      next_sealing(shard_, stream_envelope(shard_, message.at)), {}, block.bytes);
  CHECK(out.ok() && bytes > 0);  // send() has checked the size
  if (const auto session =
          dial_message(sync_, now, message.at, message.request_id, block.bytes.first(bytes))) {
    requests_[*session] = block;
    return;
  }
  block.release();
  shard_.report.done(now, message.request_id, CommandResult::no_capacity, 0,
                     "all stream sessions are in use");
}

}  // namespace starling
