// One recorded packet or stream direction from memberlist.json, with helpers to decode its
// envelope.
#pragma once

#include <memory>

#include "tests/support/message_json.h"
#include "wire/envelope.h"

namespace starling::test {

struct RecordedPacket {
  explicit RecordedPacket(const nlohmann::json& vector);

  std::string id;
  Carrier carrier;
  bool is_reply;   // server -> client: no label header
  bool is_reject;  // decoding must fail
  ByteVector bytes;
  std::string label;
  Keyring keyring;
  Nonce nonce{};
  nlohmann::json message;  // canonical form; null for rejects
  bool has_crc = false;
  bool is_compressed = false;
  unsigned encryption_version = 1;

  // Returns the envelope settings of the sender.
  EnvelopePolicy policy() const;
  // Returns the message without its label, encryption, checksum and one compress layer.
  ByteVector innermost() const;
};

// Returns all 153 recorded packets.
const std::vector<RecordedPacket>& recorded_packets();

// Flattens compound and compress messages into the ordered list that EnvelopeDecoder must produce.
nlohmann::json leaves(const nlohmann::json& message);

}  // namespace starling::test
