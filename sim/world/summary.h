// Formats a datagram for traces, such as "ping n003 seq=17, alive n001 inc=2".
//
// It decodes the envelope as a node does (protocol/memberlist sections 4 and 6) and lists every
// message. Used only while a trace is printed; single-threaded.
#pragma once

#include <string>
#include <vector>

#include "core/api/options.h"
#include "wire/envelope.h"

namespace starling::sim {

class Summary {
 public:
  // Uses the keyring of `options`.
  explicit Summary(const EngineOptions& options);
  std::string of(Bytes datagram);

 private:
  std::string message(Bytes part);

  EnvelopePolicy policy_;
  Cipher cipher_;
  std::vector<std::byte> workspace_;
  EnvelopeDecoder envelope_decoder_;
  std::vector<Bytes> parts_;
};

}  // namespace starling::sim
