// The cluster label header: byte 244, a length byte, the label. See protocol/memberlist section
// 4.5.
#pragma once

#include "wire/base/bytes.h"
#include "wire/base/types.h"

namespace starling {

inline constexpr std::size_t label_bytes_max = 255;

struct LabelPolicy {
  std::string_view label;           // the configured label; empty: none
  bool skip_inbound_check = false;  // a proxy has already checked and stripped the label
};

// Returns the size of the header that precedes a packet or stream; 0 without a label.
constexpr std::size_t label_overhead(std::string_view label) {
  return label.empty() ? 0 : 2 + label.size();
}
// Writes the header, or nothing if the label is empty.
void encode_label(std::string_view label, Writer& out);

// Returns the label at the start of `input`, or "" if the header is absent or truncated.
std::string_view label_of(Bytes input);

// Checks and strips the header of a datagram. Returns the bytes after the header.
Decoded<Bytes> strip_label(Bytes packet, const LabelPolicy& policy);

// The result of inspecting the first bytes of a stream for a label header.
struct StreamLabel {
  bool complete = false;         // false: more bytes are needed to decide
  std::size_t header_bytes = 0;  // bytes to skip; valid if complete
};
Decoded<StreamLabel> inspect_stream_label(Bytes so_far, const LabelPolicy& policy);

}  // namespace starling
