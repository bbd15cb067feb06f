// Frame: one datagram of a connection (node/channel/connection.h), sent as a direct message.
//
// A value. Decoding returns views into the input.
#pragma once

#include "wire/direct_message.h"
#include "wire/transport_ack.h"

namespace starling::channel {

// What a client connects to: a sequencer's group, or a kind of channel between cells.
struct Service {
  std::uint64_t high = 0, low = 0;
  friend bool operator==(const Service&, const Service&) = default;

  static constexpr const char* label = "service";
  static void fields(auto& self, auto&& field) {
    field("high", self.high, field::Varint{});
    field("low", self.low, field::Varint{});
  }
};

struct Frame {
  // A full frame fits in one datagram of the default size, with encryption and 40 bytes of labels.
  static constexpr std::size_t data_bytes_max = 1'084;

  bool from_server = false;
  std::uint64_t connection = 0;  // random; chosen by the client
  std::uint64_t nonce = 0;       // random; chosen by the server; 0 until it has accepted
  bool opening = false;          // part of the handshake
  bool reset = false;            // the sender does not know the connection, or has closed it
  Service service = {};          // only in a client's opening
  // The other direction. Positions count the bytes of its stream.
  TransportAck ack = {};
  std::uint64_t received = 0;  // all bytes before this position have arrived
  std::uint64_t limit = 0;     // the end of the receive window
  // This direction.
  std::uint64_t transmission = 0;  // 0: the frame needs no ack
  std::uint64_t position = 0;      // of `data`
  Bytes data = {};

  static constexpr const char* label = "frame";
  static void fields(auto& self, auto&& field) {
    field("from_server", self.from_server,
          field::Number{.offset = std::to_underlying(DirectMessageKind::client_frame)});
    field("connection", self.connection);
    field("nonce", self.nonce);
    field("opening|reset", std::tie(self.opening, self.reset), field::Flags{});
    field("service", self.service);
    field("ack", self.ack);
    field("received", self.received, field::Varint{});
    field("limit", self.limit, field::Varint{});
    field("transmission", self.transmission, field::u48);
    field("position", self.position, field::Varint{});
    field("data", self.data, field::Items{.max = data_bytes_max});
  }
};

}  // namespace starling::channel
