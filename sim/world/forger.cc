#include "sim/world/forger.h"

#include <cstring>

#include "wire/base/check.h"
#include "wire/log_event.h"
#include "wire/serf_messages.h"

namespace starling::sim {

namespace {

constexpr std::array<std::byte, 6> good_versions{std::byte{1}, std::byte{5}, std::byte{2},
                                                 std::byte{2}, std::byte{5}, std::byte{5}};

Alive forged_alive(Bytes versions) {
  static constexpr std::array<std::byte, 4> octets{std::byte{10}, std::byte{250}, std::byte{0},
                                                   std::byte{1}};
  return {.incarnation = Incarnation{1},
          .node = forged_name,
          .address = octets,
          .port = 7946,
          .meta = {},
          .versions = versions};
}

}  // namespace

Forger::Forger(const EngineOptions& options)
    : label_(options.label),
      policy_{.label = {.label = label_}, .compress = options.compress},
      cipher_(options.keyring),
      message_(60'000),
      datagram_(65'000) {}

Bytes Forger::sealed(Bytes message) {
  Nonce nonce{};
  std::memcpy(nonce.data(), &++nonces_, sizeof nonces_);
  nonce.back() = std::byte{0xf0};  // engines use random nonces
  const std::size_t bytes =
      envelope_encoder_.datagram(message, false, policy_, cipher_, nonce, datagram_);
  CHECK(bytes > 0);
  return Bytes(datagram_).first(bytes);
}

Bytes Forger::claim(std::string_view name, const Endpoint& endpoint) {
  Alive alive = forged_alive(good_versions);
  alive.node = name;
  alive.address = endpoint.address.bytes();
  Writer out(message_);
  encode(alive, out);
  return sealed(out.written());
}

Bytes Forger::first_event(const LogId& log, std::string_view name) {
  LogEventPrefix prefix;
  std::string record(as_text(encode_log_event_prefix({.name = name}, prefix)));
  record += name;
  Writer out(message_);
  encode_log_message(LogData{.log = log, .epoch = 1, .starts = 1, .bytes = as_bytes(record)}, out);
  return sealed(out.written());
}

Bytes Forger::invalid_message(std::uint64_t choice) {
  static const std::string long_text(50'000, 'x');
  Writer out(message_);
  const auto user = [&] { out.u8(static_cast<std::uint8_t>(MessageType::user)); };
  switch (choice % invalid_kinds) {
    case 0:  // too many version bytes
      encode(forged_alive(as_bytes(long_text).first(5000)), out);
      break;
    case 1:
      encode(forged_alive(Bytes(good_versions).first(5)), out);
      break;
    case 2: {  // unsupported protocol version
      std::array<std::byte, 6> unsupported = good_versions;
      unsupported[2] = std::byte{9};
      encode(forged_alive(unsupported), out);
      break;
    }
    case 3: {
      Alive alive = forged_alive(good_versions);
      alive.node = std::string_view(long_text).substr(0, 20'000);
      encode(alive, out);
      break;
    }
    case 4: {
      Alive alive = forged_alive(good_versions);
      alive.meta = as_bytes(long_text).first(513);
      encode(alive, out);
      break;
    }
    case 5:
      encode(Suspect{.incarnation = Incarnation{1},
                     .node = forged_name,
                     .from = std::string_view(long_text).substr(0, 5000)},
             out);
      break;
    case 6:
      encode(Ping{.sequence = SequenceNumber{1}, .node = long_text, .source = {}}, out);
      break;
    case 7:  // the maximum Lamport time, which no clock may adopt
      user();
      encode(UserEvent{.time = LamportTime{~std::uint64_t{0}}, .name = forged_name, .payload = {}},
             out);
      break;
    default:
      user();
      encode(LeaveIntent{.time = LamportTime{~std::uint64_t{0}}, .node = forged_name}, out);
      break;
  }
  CHECK(out.ok());
  return sealed(out.written());
}

}  // namespace starling::sim
