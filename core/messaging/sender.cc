#include "core/messaging/sender.h"

#include "core/state/route.h"
#include "core/state/send.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"
#include "wire/application_message.h"

namespace starling {

namespace {

constexpr std::size_t user_header_bytes_max = 32;

}  // namespace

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
  const Bytes copied = message.borrowed_payload.empty() ? message.payload : Bytes();
  const std::size_t body_bytes = header_bytes() + copied.size() + message.borrowed_payload.size();
  std::array<std::byte,
             user_header_bytes_max + application_header_bytes(application_name_bytes_max)>
      buffer;
  Writer header(buffer);
  encode(UserHeader{.bytes = static_cast<std::int64_t>(body_bytes)}, header,
         SignedStyle::unsigned_form);
  write_body(message.to, {}, header);
  CHECK(header.ok());
  dial_message(sync_, now, message.at,
               {.header = header.written(),
                .payload = copied,
                .borrowed_payload = message.borrowed_payload,
                .request_id = message.request_id});
}

}  // namespace starling
