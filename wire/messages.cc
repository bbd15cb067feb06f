#include "wire/messages.h"

#include <algorithm>

#include "wire/canonical.h"
#include "wire/meta_trailer.h"
#include "wire/msgpack.h"

namespace starling {
namespace {

// Field names in Go's declaration order, which is also the field order of a struct encoded as an
// array. The switch cases below are indexes into these tables.
constexpr std::array<std::string_view, 6> ping_keys{"SeqNo",      "Node",       "SourceAddr",
                                                    "SourcePort", "SourceNode", "^"};
constexpr std::array<std::string_view, 8> indirect_ping_keys{
    "SeqNo", "Target", "Port", "Node", "Nack", "SourceAddr", "SourcePort", "SourceNode"};
constexpr std::array<std::string_view, 3> ack_keys{"SeqNo", "Payload", "^"};
constexpr std::array<std::string_view, 1> nack_keys{"SeqNo"};
constexpr std::array<std::string_view, 1> error_keys{"Error"};
template <class Accusation>
constexpr std::array<std::string_view, 3> accusation_keys{"Incarnation", "Node", "From"};
template <>
constexpr std::array<std::string_view, 4> accusation_keys<Dead>{"Incarnation", "Node", "From", "^"};
constexpr std::array<std::string_view, 6> alive_keys{"Incarnation", "Node", "Addr",
                                                     "Port",        "Meta", "Vsn"};
constexpr std::array<std::string_view, 2> compressed_keys{"Algo", "Buf"};

SequenceNumber read_sequence(Reader& in) {
  return SequenceNumber{msgpack::read_u32(in)};
}
Incarnation read_incarnation(Reader& in) {
  return Incarnation{msgpack::read_u32(in)};
}

// Fast paths for Go's exact layouts. Other layouts and all errors go to the lenient readers below.
bool read_canonical(Bytes body, Ping& ping) {
  CanonicalReader in(body);
  std::uint32_t sequence = 0;
  const bool with_digest_summary = in.map(6);
  const bool read = (with_digest_summary || in.map(5)) && in.key("Node") && in.text(ping.node) &&
                    in.key("SeqNo") && in.u32(sequence) && in.key("SourceAddr") &&
                    in.bytes(ping.source.address) && in.key("SourceNode") &&
                    in.text(ping.source.node) && in.key("SourcePort") && in.u16(ping.source.port) &&
                    (!with_digest_summary || (in.key("^") && in.bytes(ping.digest_summary)));
  ping.sequence = SequenceNumber{sequence};
  return read;
}

bool read_canonical(Bytes body, Ack& ack) {
  CanonicalReader in(body);
  std::uint32_t sequence = 0;
  const bool with_digest_summary = in.map(3);
  const bool read = (with_digest_summary || in.map(2)) && in.key("Payload") &&
                    in.bytes(ack.payload) && in.key("SeqNo") && in.u32(sequence) &&
                    (!with_digest_summary || (in.key("^") && in.bytes(ack.digest_summary)));
  ack.sequence = SequenceNumber{sequence};
  return read;
}

template <class Accusation>
bool read_canonical(Bytes body, Accusation& message) {
  CanonicalReader in(body);
  std::uint32_t incarnation = 0;
  const bool read = in.map(3) && in.key("From") && in.text(message.from) && in.key("Incarnation") &&
                    in.u32(incarnation) && in.key("Node") && in.text(message.node);
  message.incarnation = Incarnation{incarnation};
  return read;
}

// Suspect and Dead have the same fields, apart from Dead::partial.
template <class Accusation>
Decoded<Accusation> decode_accusation(Bytes body, Scratch& scratch, const char* layer) {
  if (Accusation message; read_canonical(body, message)) return message;
  Reader in(body, layer);
  Accusation message;
  msgpack::read_struct<accusation_keys<Accusation>>(in, [&](std::size_t field) {
    switch (field) {
      case 0:
        message.incarnation = read_incarnation(in);
        break;
      case 1:
        message.node = msgpack::read_text(in, scratch);
        break;
      case 2:
        message.from = msgpack::read_text(in, scratch);
        break;
      default:
        if constexpr (std::is_same_v<Accusation, Dead>) message.partial = msgpack::read_bool(in);
        break;
    }
  });
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}

template <class Accusation>
void encode_accusation(MessageType type, std::size_t pairs, const Accusation& message,
                       Writer& out) {
  out.u8(static_cast<std::uint8_t>(type));
  msgpack::write_map_header(out, pairs);
  msgpack::write_key(out, "From");
  msgpack::write_text(out, message.from);
  msgpack::write_key(out, "Incarnation");
  msgpack::write_unsigned(out, to_number(message.incarnation));
  msgpack::write_key(out, "Node");
  msgpack::write_text(out, message.node);
}

void begin(MessageType type, std::size_t pairs, Writer& out) {
  out.u8(static_cast<std::uint8_t>(type));
  msgpack::write_map_header(out, pairs);
}

void write_sequence(SequenceNumber sequence, Writer& out) {
  msgpack::write_key(out, "SeqNo");
  msgpack::write_unsigned(out, to_number(sequence));
}

// Acks and alive messages are encoded for every received ping and every forwarded update, so they
// have a fast path that checks the capacity once instead of once per field.
template <class Out>
void put_fields(const Ack& message, Out& out) {
  out.map(message.digest_summary.empty() ? 2 : 3);
  out.key("Payload");
  out.bytes(message.payload);
  out.key("SeqNo");
  out.number(to_number(message.sequence));
  if (message.digest_summary.empty()) return;
  out.key("^");
  out.bytes(message.digest_summary);
}
template <class Out>
void put_fields(const Alive& message, Out& out) {
  out.map(6);
  out.key("Addr");
  out.bytes(message.address);
  out.key("Incarnation");
  out.number(to_number(message.incarnation));
  out.key("Meta");
  out.bytes(message.meta);
  out.key("Node");
  out.text(message.node);
  out.key("Port");
  out.number(message.port);
  out.key("Vsn");
  out.bytes(message.versions);
}

// CanonicalWriter's interface with bounds checks, for long strings and nearly full buffers.
struct CheckedWriter {
  Writer& out;
  void map(unsigned pairs) { msgpack::write_map_header(out, pairs); }
  template <std::size_t Size>
  void key(const char (&text)[Size]) {
    msgpack::write_key(out, text);
  }
  void number(std::uint32_t value) { msgpack::write_unsigned(out, value); }
  void text(std::string_view value) { msgpack::write_text(out, value); }
  void bytes(Bytes value) { msgpack::write_bytes(out, value); }
};

// `bytes` is the size of the keys with their headers plus the strings without their headers.
template <class Message>
void encode_fast(MessageType type, const Message& message, std::size_t bytes, Writer& out) {
  constexpr std::size_t overhead = 2 + 6 * CanonicalWriter::value_overhead_max;
  out.u8(static_cast<std::uint8_t>(type));
  if (overhead + bytes > std::min(out.space(), CanonicalWriter::text_bytes_max)) {
    CheckedWriter checked{out};
    return put_fields(message, checked);
  }
  CanonicalWriter fast(out.spare().data());
  put_fields(message, fast);
  out.advance(fast.used());
}

std::size_t present(const Source& source) {
  return std::size_t{!source.address.empty()} + std::size_t{source.port != 0} +
         std::size_t{!source.node.empty()};
}

std::size_t present(Bytes digest_summary) {
  return digest_summary.empty() ? 0 : 1;
}
// Written last, after all of Go's keys.
void write_digest_summary_key(Bytes digest_summary, Writer& out) {
  if (digest_summary.empty()) return;
  msgpack::write_key(out, "^");
  msgpack::write_bytes(out, digest_summary);
}
void write_source(const Source& source, Writer& out) {
  if (!source.address.empty()) {
    msgpack::write_key(out, "SourceAddr");
    msgpack::write_bytes(out, source.address);
  }
  if (!source.node.empty()) {
    msgpack::write_key(out, "SourceNode");
    msgpack::write_text(out, source.node);
  }
  if (source.port != 0) {
    msgpack::write_key(out, "SourcePort");
    msgpack::write_unsigned(out, source.port);
  }
}

}  // namespace

std::string_view to_text(MessageType type) {
  switch (type) {
    case MessageType::ping:
      return "ping";
    case MessageType::indirect_ping:
      return "indirect ping";
    case MessageType::ack:
      return "ack";
    case MessageType::suspect:
      return "suspect";
    case MessageType::alive:
      return "alive";
    case MessageType::dead:
      return "dead";
    case MessageType::push_pull:
      return "push/pull";
    case MessageType::compound:
      return "compound";
    case MessageType::user:
      return "user";
    case MessageType::compress:
      return "compress";
    case MessageType::encrypt:
      return "encrypt";
    case MessageType::nack:
      return "nack";
    case MessageType::has_crc:
      return "crc";
    case MessageType::error:
      return "error";
  }
  return "unknown";  // the value may be unvalidated input
}

namespace {
Decoded<Ping> decode_any_ping(Bytes body, Scratch& scratch) {
  Reader in(body, "ping");
  Ping message;
  msgpack::read_struct<ping_keys>(in, [&](std::size_t field) {
    switch (field) {
      case 0:
        message.sequence = read_sequence(in);
        break;
      case 1:
        message.node = msgpack::read_text(in, scratch);
        break;
      case 2:
        message.source.address = msgpack::read_bytes(in, scratch);
        break;
      case 3:
        message.source.port = msgpack::read_u16(in);
        break;
      case 4:
        message.source.node = msgpack::read_text(in, scratch);
        break;
      default:
        message.digest_summary = msgpack::read_bytes(in, scratch);
        break;
    }
  });
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}
}  // namespace

Decoded<Ping> decode_ping(Bytes body, Scratch& scratch) {
  // Decode directly into the return value.
  Decoded<Ping> message(std::in_place);
  if (!read_canonical(body, *message)) message = decode_any_ping(body, scratch);
  return message;
}

Decoded<IndirectPing> decode_indirect_ping(Bytes body, Scratch& scratch) {
  Reader in(body, "indirect ping");
  IndirectPing message;
  msgpack::read_struct<indirect_ping_keys>(in, [&](std::size_t field) {
    switch (field) {
      case 0:
        message.sequence = read_sequence(in);
        break;
      case 1:
        message.target = msgpack::read_bytes(in, scratch);
        break;
      case 2:
        message.port = msgpack::read_u16(in);
        break;
      case 3:
        message.node = msgpack::read_text(in, scratch);
        break;
      case 4:
        message.nack = msgpack::read_bool(in);
        break;
      case 5:
        message.source.address = msgpack::read_bytes(in, scratch);
        break;
      case 6:
        message.source.port = msgpack::read_u16(in);
        break;
      default:
        message.source.node = msgpack::read_text(in, scratch);
        break;
    }
  });
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}

Decoded<Ack> decode_ack(Bytes body, Scratch& scratch) {
  if (Ack message; read_canonical(body, message)) return message;
  Reader in(body, "ack");
  Ack message;
  msgpack::read_struct<ack_keys>(in, [&](std::size_t field) {
    if (field == 0) {
      message.sequence = read_sequence(in);
    } else if (field == 1) {
      message.payload = msgpack::read_bytes(in, scratch);
    } else {
      message.digest_summary = msgpack::read_bytes(in, scratch);
    }
  });
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}

Decoded<Nack> decode_nack(Bytes body) {
  Reader in(body, "nack");
  Nack message;
  msgpack::read_struct<nack_keys>(in, [&](std::size_t) { message.sequence = read_sequence(in); });
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}

Decoded<Suspect> decode_suspect(Bytes body, Scratch& scratch) {
  return decode_accusation<Suspect>(body, scratch, "suspect");
}

Decoded<Dead> decode_dead(Bytes body, Scratch& scratch) {
  return decode_accusation<Dead>(body, scratch, "dead");
}

std::string_view peek_node(Bytes message) {
  if (message.empty()) return {};
  const Bytes body = message.subspan(1);
  switch (static_cast<MessageType>(message.front())) {
    case MessageType::alive: {
      CanonicalReader in(body);
      Alive alive;
      std::uint32_t incarnation = 0;
      const bool read = in.map(6) && in.key("Addr") && in.bytes(alive.address) &&
                        in.key("Incarnation") && in.u32(incarnation) && in.key("Meta") &&
                        in.bytes(alive.meta) && in.key("Node") && in.text(alive.node);
      return read ? alive.node : std::string_view{};
    }
    case MessageType::suspect:
    case MessageType::dead: {
      Suspect suspect;
      return read_canonical(body, suspect) ? suspect.node : std::string_view{};
    }
    default:
      return {};
  }
}

namespace {
Decoded<Alive> decode_any_alive(Bytes body, Scratch& scratch) {
  Reader in(body, "alive");
  Alive message;
  msgpack::read_struct<alive_keys>(in, [&](std::size_t field) {
    switch (field) {
      case 0:
        message.incarnation = read_incarnation(in);
        break;
      case 1:
        message.node = msgpack::read_text(in, scratch);
        break;
      case 2:
        message.address = msgpack::read_bytes(in, scratch);
        break;
      case 3:
        message.port = msgpack::read_u16(in);
        break;
      case 4:
        message.meta = msgpack::read_bytes(in, scratch);
        message.abilities = remove_trailer(message.meta);
        break;
      default:
        message.versions = msgpack::read_bytes(in, scratch);
        break;
    }
  });
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}
}  // namespace

bool read_canonical_alive(Bytes body, Alive& alive) {
  CanonicalReader in(body);
  std::uint32_t incarnation = 0;
  const bool read = in.map(6) && in.key("Addr") && in.bytes(alive.address) &&
                    in.key("Incarnation") && in.u32(incarnation) && in.key("Meta") &&
                    in.bytes(alive.meta) && in.key("Node") && in.text(alive.node) &&
                    in.key("Port") && in.u16(alive.port) && in.key("Vsn") &&
                    in.bytes(alive.versions);
  alive.incarnation = Incarnation{incarnation};
  alive.abilities = remove_trailer(alive.meta);
  return read && in.used() == body.size();
}

Decoded<Alive> decode_alive(Bytes body, Scratch& scratch) {
  // Decode directly into the return value.
  Decoded<Alive> message(std::in_place, Incarnation{});
  if (!read_canonical_alive(body, *message)) message = decode_any_alive(body, scratch);
  return message;
}

Decoded<ErrorMessage> decode_error(Bytes body, Scratch& scratch) {
  Reader in(body, "error");
  ErrorMessage message;
  msgpack::read_struct<error_keys>(
      in, [&](std::size_t) { message.text = msgpack::read_text(in, scratch); });
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}

Decoded<Compressed> decode_compressed(Bytes body, Scratch& scratch) {
  Reader in(body, "compress");
  Compressed message;
  msgpack::read_struct<compressed_keys>(in, [&](std::size_t field) {
    if (field == 0) {
      message.algorithm = msgpack::read_u8(in);
    } else {
      message.data = msgpack::read_bytes(in, scratch);
    }
  });
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}

void encode(const Ping& message, Writer& out) {
  begin(MessageType::ping, 2 + present(message.source) + present(message.digest_summary), out);
  msgpack::write_key(out, "Node");
  msgpack::write_text(out, message.node);
  write_sequence(message.sequence, out);
  write_source(message.source, out);
  write_digest_summary_key(message.digest_summary, out);
}

void encode(const IndirectPing& message, Writer& out) {
  begin(MessageType::indirect_ping, 5 + present(message.source), out);
  msgpack::write_key(out, "Nack");
  msgpack::write_bool(out, message.nack);
  msgpack::write_key(out, "Node");
  msgpack::write_text(out, message.node);
  msgpack::write_key(out, "Port");
  msgpack::write_unsigned(out, message.port);
  write_sequence(message.sequence, out);
  write_source(message.source, out);
  msgpack::write_key(out, "Target");
  msgpack::write_bytes(out, message.target);
}

void encode(const Ack& message, Writer& out) {
  constexpr std::size_t keys_bytes = 8 + 6 + 2;
  encode_fast(MessageType::ack, message,
              keys_bytes + message.payload.size() + message.digest_summary.size(), out);
}

void encode(const Nack& message, Writer& out) {
  begin(MessageType::nack, 1, out);
  write_sequence(message.sequence, out);
}

void encode(const Suspect& message, Writer& out) {
  encode_accusation(MessageType::suspect, 3, message, out);
}

void encode(const Dead& message, Writer& out) {
  encode_accusation(MessageType::dead, message.partial ? 4 : 3, message, out);
  if (!message.partial) return;
  msgpack::write_key(out, "^");
  msgpack::write_bool(out, true);
}

void encode(const Alive& alive, Writer& out) {
  WireMetaBuffer meta;
  Alive message = alive;
  if (alive.abilities != 0) message.meta = add_trailer(alive.meta, alive.abilities, meta);
  constexpr std::size_t keys_bytes = 5 + 12 + 5 + 5 + 5 + 4;
  encode_fast(MessageType::alive, message,
              keys_bytes + message.address.size() + message.meta.size() + message.node.size() +
                  message.versions.size(),
              out);
}

void encode(const ErrorMessage& message, Writer& out) {
  begin(MessageType::error, 1, out);
  msgpack::write_key(out, "Error");
  msgpack::write_text(out, message.text);
}

void encode(const Compressed& message, Writer& out) {
  begin(MessageType::compress, 2, out);
  msgpack::write_key(out, "Algo");
  msgpack::write_unsigned(out, message.algorithm);
  msgpack::write_key(out, "Buf");
  msgpack::write_bytes(out, message.data);
}

void encode_compressed_header(std::size_t data_bytes, Writer& out) {
  encode(Compressed{.data = {}}, out);
  if (!out.ok()) return;
  out.rewind(out.size() - 1);  // the nil of the empty data
  if (data_bytes < 32) return out.u8(static_cast<std::uint8_t>(0xa0 | data_bytes));
  msgpack::detail::write_raw_header_slow(out, data_bytes);
}

}  // namespace starling
