#include "sim/world/summary.h"

#include "wire/extension.h"
#include "wire/log_messages.h"
#include "wire/serf_messages.h"

namespace starling::sim {

namespace {

constexpr EnvelopeLimits limits{.inflated_bytes_max = 1 << 16, .nesting_max = 8, .parts_max = 512};

std::string about(std::string_view kind, std::string_view node, Incarnation incarnation) {
  return std::string(kind) + " " + std::string(node) +
         " inc=" + std::to_string(to_number(incarnation));
}
std::string numbered(std::string_view kind, SequenceNumber sequence) {
  return std::string(kind) + " seq=" + std::to_string(to_number(sequence));
}

std::string serf_message(Bytes body) {
  if (body.empty()) return "user, empty";
  const auto type = static_cast<SerfType>(body[0]);
  const Bytes rest = body.subspan(1);
  Scratch scratch;
  const auto timed = [](std::string_view kind, std::string_view name, LamportTime time) {
    return std::string(kind) + " " + std::string(name) + " time=" + std::to_string(to_number(time));
  };
  switch (type) {
    case SerfType::leave:
      if (const auto intent = decode_leave_intent(rest)) {
        return timed("leave-intent", intent->node, intent->time);
      }
      break;
    case SerfType::join:
      if (const auto intent = decode_join_intent(rest)) {
        return timed("join-intent", intent->node, intent->time);
      }
      break;
    case SerfType::user_event:
      if (const auto event = decode_user_event(rest, scratch)) {
        return timed("user-event", event->name, event->time);
      }
      break;
    default:
      break;
  }
  return "serf " + std::to_string(static_cast<unsigned>(type)) + ", " +
         std::to_string(body.size()) + " bytes";
}

// Returns the kind of a declared message, and those of its nested messages.
std::string labels_of(const auto& body) {
  return std::visit(
      []<class Kind>(const Kind& kind) {
        std::string text = Kind::label;
        if constexpr (requires { kind.floor; })
          text += (kind.set == Kind::Set::heads ? " of heads from " : " of events from ") +
                  std::to_string(kind.floor);
        if constexpr (requires { kind.body; }) text += " " + labels_of(kind.body);
        return text;
      },
      body);
}

// Formats a message of the sender logs. A log appears as the low digits of its run.
struct LogText {
  static std::string of(std::string_view kind, LogId log) {
    return std::string(kind) + " log=" + std::to_string(log.run % 10'000);
  }
  static std::string field(std::string_view name, std::uint64_t value) {
    return " " + std::string(name) + "=" + std::to_string(value);
  }
  std::string operator()(const LogData& data) const {
    return of(data.repair ? "log-repair" : "log-data", data.log) +
           field("packet", data.position.packet) + field("event", data.position.event) +
           field("depth", data.depth) + field("age", data.age_ms) +
           (data.wants_ack ? " wants-ack" : "");
  }
  std::string operator()(const LogAck& ack) const {
    return of("log-ack", ack.log) + field("complete", ack.complete);
  }
  std::string operator()(const LogConflict& conflict) const {
    return of("log-conflict", conflict.log);
  }
  std::string operator()(const LogProbe& probe) const { return of("log-probe", probe.log); }
  std::string operator()(const LogRequest& request) const {
    return of("log-request", request.log) + field("first", request.first);
  }
  std::string operator()(const LogStatus& status) const {
    return of("log-status", status.log) + field("oldest", status.oldest) +
           field("start", status.start.packet) + field("head", status.head.packet);
  }
  std::string operator()(const LogReport& report) const {
    return of("log-report", report.log) + field("delivered", report.delivered) +
           (report.lag > 0 ? field("lag", report.lag) : "");
  }
  std::string operator()(const LogNotice& notice) const { return of("log-notice", notice.end.log); }
  std::string operator()(const LogOffer& offer) const {
    return of("log-offer", offer.end.log) + field("head", offer.end.head.packet);
  }
  std::string operator()(const LogReceipt& receipt) const {
    return of("log-receipt", receipt.log) + field("complete", receipt.complete);
  }
};

}  // namespace

Summary::Summary(const EngineOptions& options)
    : policy_{.label = {},
              .verify_incoming = !options.keyring.empty(),
              .verify_outgoing = true,
              .compress = false,
              .encryption_version = 1},
      cipher_(options.keyring),
      workspace_(EnvelopeDecoder::workspace_bytes(limits)),
      envelope_decoder_(limits, workspace_),
      parts_(limits.parts_max) {}

std::string Summary::of(Bytes datagram) {
  envelope_decoder_.reset();
  policy_.label.label = label_of(datagram);  // a fleet has many
  const EnvelopeDecoder::Result result =
      envelope_decoder_.decode_envelope(datagram, policy_, cipher_, parts_);
  std::string text;
  for (std::size_t i = 0; i < result.parts; ++i) {
    if (i > 0) text += ", ";
    text += message(parts_[i]);
  }
  if (result.faulty) {
    text += std::string(text.empty() ? "" : ", ") + "unreadable " + result.fault.layer + ": " +
            std::string(to_text(result.fault.fault));
  }
  return text;
}

std::string Summary::message(Bytes part) {
  Scratch scratch;
  const auto type = static_cast<MessageType>(part[0]);
  const Bytes body = part.subspan(1);
  if (part[0] == std::byte{log_message_type}) {
    const Decoded<LogMessage> decoded = decode_log_message(body);
    return decoded ? std::visit(LogText{}, *decoded) : "log message, unreadable";
  }
  if (part[0] == std::byte{extension_message_type}) {
    const Decoded<ExtensionMessage> decoded = decode_extension(body);
    return decoded ? labels_of(decoded->body) : "extension, unreadable";
  }
  switch (type) {
    case MessageType::ping:
      if (const auto ping = decode_ping(body, scratch)) {
        return numbered("ping " + std::string(ping->node), ping->sequence);
      }
      break;
    case MessageType::indirect_ping:
      if (const auto ping = decode_indirect_ping(body, scratch)) {
        return numbered("indirect-ping " + std::string(ping->node), ping->sequence);
      }
      break;
    case MessageType::ack:
      if (const auto ack = decode_ack(body, scratch)) return numbered("ack", ack->sequence);
      break;
    case MessageType::nack:
      if (const auto nack = decode_nack(body)) return numbered("nack", nack->sequence);
      break;
    case MessageType::suspect:
      if (const auto suspect = decode_suspect(body, scratch)) {
        return about("suspect", suspect->node, suspect->incarnation) + " by " +
               std::string(suspect->from);
      }
      break;
    case MessageType::alive:
      if (const auto alive = decode_alive(body, scratch)) {
        return about("alive", alive->node, alive->incarnation);
      }
      break;
    case MessageType::dead:
      if (const auto dead = decode_dead(body, scratch)) {
        return about(dead->from == dead->node ? "left" : "dead", dead->node, dead->incarnation) +
               " by " + std::string(dead->from);
      }
      break;
    case MessageType::user:
      return serf_message(body);
    default:
      break;
  }
  return std::string(to_text(type)) + ", unreadable";
}

}  // namespace starling::sim
