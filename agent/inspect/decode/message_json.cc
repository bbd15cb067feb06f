#include "agent/inspect/decode/message_json.h"

#include <array>
#include <cstdio>
#include <variant>

#include "agent/inspect/decode/log_json.h"
#include "agent/inspect/decode/serf_json.h"
#include "wire/extension.h"
#include "wire/liveness.h"
#include "wire/push_pull.h"
#include "wire/sync.h"
#include "wire/sync_records.h"

namespace starling::agent::decode {
namespace {

// Node states beyond this many input bytes are counted but not listed. This bounds memory, because
// tiny tags grow fiftyfold as JSON.
constexpr std::size_t listed_bytes_max = 8u << 20;

DescribedMessage failed(const WireError& fault, Json so_far = Json::object()) {
  return {std::move(so_far), fault};
}

WireError at_offset(WireError fault, std::size_t offset) {
  fault.offset += static_cast<std::uint32_t>(offset);
  return fault;
}

void add_source(Json& described, const Source& source) {
  if (source.address.empty() && source.port == 0 && source.node.empty()) return;
  described["SourceAddr"] = address_value(source.address);
  described["SourcePort"] = source.port;
  described["SourceNode"] = text_value(source.node);
}

Json versions_json(Bytes versions) {
  Json numbers = Json::array();
  for (const std::byte number : versions) numbers.push_back(std::to_integer<unsigned>(number));
  return numbers;
}

DescribedMessage describe(const Ping& ping) {
  Json described{
      {"type", "ping"}, {"SeqNo", to_number(ping.sequence)}, {"Node", text_value(ping.node)}};
  add_source(described, ping.source);
  return {std::move(described), {}};
}

DescribedMessage describe(const IndirectPing& ping) {
  Json described{{"type", "indirectPing"},
                 {"SeqNo", to_number(ping.sequence)},
                 {"Target", address_value(ping.target)},
                 {"Port", ping.port},
                 {"Node", text_value(ping.node)},
                 {"Nack", ping.nack}};
  add_source(described, ping.source);
  return {std::move(described), {}};
}

DescribedMessage describe(const Ack& ack) {
  Json described{{"type", "ackResp"}, {"SeqNo", to_number(ack.sequence)}};
  auto payload = ack_payload_json(ack.payload);
  if (!payload) return failed(payload.error(), std::move(described));
  described["Payload"] = std::move(*payload);
  return {std::move(described), {}};
}

DescribedMessage describe(const Nack& nack) {
  return {Json{{"type", "nackResp"}, {"SeqNo", to_number(nack.sequence)}}, {}};
}

template <class Accusation>
Json accusation_json(const char* type, const Accusation& message) {
  return Json{{"type", type},
              {"Incarnation", to_number(message.incarnation)},
              {"Node", text_value(message.node)},
              {"From", text_value(message.from)}};
}

DescribedMessage describe(const Suspect& suspect) {
  return {accusation_json("suspect", suspect), {}};
}

DescribedMessage describe(const Dead& dead) {
  return {accusation_json("dead", dead), {}};
}

DescribedMessage describe(const Alive& alive) {
  Json described{{"type", "alive"},
                 {"Incarnation", to_number(alive.incarnation)},
                 {"Node", text_value(alive.node)},
                 {"Addr", address_value(alive.address)},
                 {"Port", alive.port}};
  auto meta = meta_json(alive.meta);
  if (!meta) return failed(meta.error(), std::move(described));
  described["Meta"] = std::move(*meta);
  described["Vsn"] = versions_json(alive.versions);
  if (alive.abilities != 0) described["abilities"] = alive.abilities;
  return {std::move(described), {}};
}

DescribedMessage describe(const ErrorMessage& message) {
  return {Json{{"type", "err"}, {"Error", text_value(message.text)}}, {}};
}

template <class Message>
DescribedMessage describe(const Decoded<Message>& message) {
  if (!message) return failed(message.error());
  return describe(*message);
}

DescribedMessage describe_user(Bytes payload) {
  Json described{{"type", "user"}};
  auto decoded = user_payload_json(payload);
  if (!decoded) {
    described["payload"] = payload_value(payload);
    return failed(decoded.error(), std::move(described));
  }
  described["payload"] = std::move(*decoded);
  return {std::move(described), {}};
}

// Returns the `bytes` bytes at offset `at`, or an error if that length is invalid or truncated.
Decoded<Bytes> announced(Bytes body, std::size_t at, std::int64_t bytes, const WireError& field) {
  if (bytes < 0 || bytes > PushPullLimits{}.user_state_bytes_max) {
    return std::unexpected(WireError{field.layer, field.field, WireFault::out_of_range, 0});
  }
  const auto count = static_cast<std::size_t>(bytes);
  if (count > body.size() - at) {
    return std::unexpected(WireError{field.layer, field.field, WireFault::truncated,
                                     static_cast<std::uint32_t>(body.size())});
  }
  return body.subspan(at, count);
}

DescribedMessage describe_stream_user(Bytes body) {
  std::size_t used = 0;
  const auto header = decode_user_header(body, used);
  if (!header) return failed(header.error());
  const auto payload = announced(body, used, header->bytes, {"user header", "UserMsgLen"});
  if (!payload) return failed(payload.error(), {{"type", "user"}, {"UserMsgLen", header->bytes}});
  DescribedMessage described = describe_user(*payload);
  described.json["UserMsgLen"] = header->bytes;
  described.surplus_bytes = body.size() - used - payload->size();
  return described;
}

Json state_name(std::int64_t state) {
  switch (state) {
    case 0:
      return "alive";
    case 1:
      return "suspect";
    case 2:
      return "dead";
    case 3:
      return "left";
    default:
      return state;
  }
}

Decoded<Json> node_json(const NodeState& node) {
  auto meta = meta_json(node.meta);
  if (!meta) return meta;
  Json described{{"Name", text_value(node.name)},
                 {"Addr", address_value(node.address)},
                 {"Port", node.port},
                 {"Meta", std::move(*meta)},
                 {"Incarnation", to_number(node.incarnation)},
                 {"State", state_name(node.state)},
                 {"Vsn", versions_json(node.versions)}};
  if (node.abilities != 0) described["abilities"] = node.abilities;
  return described;
}

DescribedMessage describe_push_pull(Bytes body) {
  const PushPullLimits limits;
  Json described{{"type", "pushPull"}};
  std::size_t at = 0;
  const auto header = decode_push_pull_header(body, at);
  if (!header) return failed(header.error(), std::move(described));
  described["Join"] = header->join;
  described["Nodes"] = header->nodes;
  described["UserStateLen"] = header->user_state_bytes;
  if (header->nodes < 0 || header->nodes > limits.nodes_max) {
    return failed({"push/pull header", "Nodes", WireFault::out_of_range, 0}, std::move(described));
  }

  described["nodes"] = Json::array();
  Json& nodes = described["nodes"];
  for (std::int64_t read = 0; read < header->nodes; ++read) {
    Scratch scratch;
    std::size_t used = 0;
    const auto node = decode_node_state(body.subspan(at), scratch, used);
    if (!node) return failed(at_offset(node.error(), at), std::move(described));
    if (nodes.size() < listed_max && at < listed_bytes_max) {
      auto node_described = node_json(*node);
      if (!node_described)
        return failed(at_offset(node_described.error(), at), std::move(described));
      nodes.push_back(std::move(*node_described));
    }
    at += used;
  }
  const std::size_t listed = nodes.size();
  const auto left_out = header->nodes - static_cast<std::int64_t>(listed);
  if (left_out > 0) described["nodes_not_listed"] = left_out;

  const auto state =
      announced(body, at, header->user_state_bytes, {"push/pull header", "UserStateLen"});
  if (!state) return failed(state.error(), std::move(described));
  auto user_state = user_state_json(*state);
  if (!user_state) return failed(at_offset(user_state.error(), at), std::move(described));
  described["user_state"] = std::move(*user_state);
  return {std::move(described), {}, body.size() - at - state->size()};
}

DescribedMessage unsupported() {
  return failed({"message", "type", WireFault::unsupported, 0});
}

// ---- starling's own messages: digest sync, extensions and liveness ------------------------------

// Adds the declared fields of a message (wire/fields.h). A list is shown as its length.
template <class Message>
void add_fields(const Message& message, Json& shown) {
  Message::fields(message, [&]<class Format>(const char* name, const auto& value, Format format) {
    if constexpr (std::is_same_v<Format, field::OneOf>) {
      std::visit(
          [&]<class Kind>(const Kind& kind) {
            shown[name] = Kind::name;
            add_fields(kind, shown);
          },
          value);
    } else if constexpr (std::is_same_v<Format, field::Items>) {
      shown[name] = value.size() / format.bytes;
    } else {
      shown[name] = value;
    }
  });
}

DescribedMessage describe_sync(Bytes body) {
  const auto message = read_message<SyncMessage>(body);
  Json shown{{"type", SyncMessage::name}};
  if (!message) return failed(message.error(), shown);
  add_fields(*message, shown);
  const auto* const page = std::get_if<PageResponse>(&message->body);
  if (page == nullptr) return {std::move(shown), {}};
  SyncRecordReader reader(page->entries);
  std::size_t count = 0;
  SyncRecord record;
  while (reader.next(record)) ++count;
  shown["entries"] = count;
  DescribedMessage described{std::move(shown), {}};
  if (!reader.ok()) described.fault = reader.error();
  return described;
}

Json shown_id(EventId id) {
  std::array<char, 17> digits;
  std::snprintf(digits.data(), digits.size(), "%016llx",
                static_cast<unsigned long long>(to_number(id)));
  return digits.data();
}

Json shown_ids(const EventIds& ids) {
  Json shown = Json::array();
  for (std::size_t i = 0; i < ids.size(); ++i) shown.push_back(shown_id(ids[i]));
  return shown;
}

// A name hash only shows whether two entries refer to the same member.
Json shown_members(const MemberIds& ids) {
  Json all = Json::array();
  ids.for_each([&](const MemberId& id) {
    all.push_back(
        {{"name_hash", shown_id(EventId{id.name})}, {"incarnation", to_number(id.incarnation)}});
  });
  return all;
}

struct ExtensionShown {
  Json operator()(const EventIHave& message) const {
    return {{"kind", "event_ihave"}, {"events", shown_ids(message.ids)}};
  }
  Json operator()(const EventIWant& message) const {
    return {{"kind", "event_iwant"}, {"events", shown_ids(message.ids)}};
  }
  Json operator()(const ClockSync& message) const {
    if (message.is_request) return {{"kind", "clock_sync_request"}};
    return {{"kind", "clock_sync"},
            {"member_time", to_number(message.members)},
            {"event_time", to_number(message.events)},
            {"query_time", to_number(message.queries)}};
  }
  Json operator()(const EventIdList& message) const {
    return {{"kind", "event_id_list"},
            {"from", to_number(message.from)},
            {"to", to_number(message.to)},
            {"events", message.refs.size()}};
  }
  Json operator()(const EventChecksum& message) const {
    return {{"kind", "event_checksum"}, {"sum", message.sum}};
  }
  Json operator()(const EventChecksumReply& message) const {
    return {{"kind", "event_checksum_reply"}, {"equal", message.equal}};
  }
  Json operator()(const TraceRequest& message) const {
    return {{"kind", "trace_request"}, {"event", shown_id(message.id)}};
  }
  Json operator()(const DirectMessageFrame& message) const {
    return {{"kind", "direct_message"}, {"bytes", message.content.size()}};
  }
  Json operator()(const MemberIHave& message) const {
    return {{"kind", "member_ihave"}, {"members", shown_members(message.ids)}};
  }
  Json operator()(const MemberIWant& message) const {
    return {{"kind", "member_iwant"}, {"members", shown_members(message.ids)}};
  }
  Json operator()(const TraceResponse& message) const {
    Json shown{{"kind", "trace_response"},
               {"event", shown_id(message.id)},
               {"received", message.received}};
    if (!message.received) return shown;
    const DeliveryStats& stats = message.delivery_stats;
    shown.update({{"age_us", message.age},
                  {"source", static_cast<unsigned>(stats.source)},
                  {"hops", stats.hops},
                  {"copies", stats.copies},
                  {"ids", stats.ids},
                  {"served", stats.served},
                  {"sent", stats.sent}});
    return shown;
  }
};

DescribedMessage describe_extension(Bytes body) {
  const auto message = decode_extension(body);
  if (!message) return failed(message.error(), Json{{"type", "extension"}});
  Json shown{{"type", "extension"}};
  shown.update(std::visit(ExtensionShown{}, message->body));
  return {std::move(shown), {}};
}

DescribedMessage describe_liveness_hello(Bytes body) {
  const auto message = decode_liveness_hello(body);
  if (!message) return failed(message.error(), Json{{"type", "liveness"}});
  return {{{"type", "liveness"},
           {"target_hash", shown_id(EventId{message->target})},
           {"from_hash", shown_id(EventId{message->from})}},
          {}};
}

}  // namespace

DescribedMessage datagram_message_json(Bytes message) {
  if (message.empty()) return failed({"message", "type", WireFault::truncated, 0});
  const Bytes body = message.subspan(1);
  if (message[0] == std::byte{sync_message_type}) return describe_sync(body);
  if (message[0] == std::byte{extension_message_type}) return describe_extension(body);
  if (message[0] == std::byte{log_message_type}) return log_message_json(body);
  Scratch scratch;
  switch (static_cast<MessageType>(message[0])) {
    case MessageType::ping:
      return describe(decode_ping(body, scratch));
    case MessageType::indirect_ping:
      return describe(decode_indirect_ping(body, scratch));
    case MessageType::ack:
      return describe(decode_ack(body, scratch));
    case MessageType::nack:
      return describe(decode_nack(body));
    case MessageType::suspect:
      return describe(decode_suspect(body, scratch));
    case MessageType::alive:
      return describe(decode_alive(body, scratch));
    case MessageType::dead:
      return describe(decode_dead(body, scratch));
    case MessageType::user:
      return describe_user(body);
    default:
      return unsupported();
  }
}

DescribedMessage stream_message_json(Bytes message) {
  if (message.empty()) return failed({"message", "type", WireFault::truncated, 0});
  const Bytes body = message.subspan(1);
  if (message[0] == std::byte{liveness_message_type}) return describe_liveness_hello(body);
  Scratch scratch;
  switch (static_cast<MessageType>(message[0])) {
    case MessageType::ping:
      return describe(decode_ping(body, scratch));
    case MessageType::ack:
      return describe(decode_ack(body, scratch));
    case MessageType::error:
      return describe(decode_error(body, scratch));
    case MessageType::user:
      return describe_stream_user(body);
    case MessageType::push_pull:
      return describe_push_pull(body);
    default:
      return unsupported();
  }
}

}  // namespace starling::agent::decode
