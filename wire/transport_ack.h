// The ack that sender logs and connections share (core/transport/flight.h).
//
// A sender numbers the datagrams of a stream from 1. A retransmission gets a new number, as in QUIC
// (RFC 9000, section 12.3), so every ack is unambiguous. A value; decoding does not allocate.
#pragma once

#include "wire/fields.h"

namespace starling {

struct TransportAck {
  // The number of transmissions that one ack covers.
  static constexpr std::uint64_t span = 512;

  std::uint64_t largest = 0;  // the highest transmission that has arrived; 0: this is no ack
  // Bit i, least significant first: transmission `largest` - i has not arrived. Trailing zero bytes
  // are omitted.
  Bytes missing = {};

  bool has(std::uint64_t transmission) const {
    const std::uint64_t bit = largest - transmission;
    return transmission <= largest && bit < span &&
           (bit / 8 >= missing.size() ||
            (missing[bit / 8] >> bit % 8 & std::byte{1}) == std::byte{});
  }

  static constexpr const char* label = "transport_ack";
  static void fields(auto& self, auto&& field) {
    field("largest", self.largest, field::u48);
    field("missing", self.missing, field::Sized{.max = span / 8});
  }
};

}  // namespace starling
