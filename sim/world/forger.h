// Forger: builds datagrams that only a broken or hostile member would send, using the cluster's
// label, compression and encryption. It copies the keyring at construction, so create a new Forger
// for each use.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/api/options.h"
#include "sim/world/frozen_labels.h"
#include "wire/envelope.h"
#include "wire/log_messages.h"

namespace starling::sim {

class Forger {
 public:
  // `options` may be those of any engine in the cluster.
  explicit Forger(const EngineOptions& options);

  // Returns an alive message, with the lowest incarnation, which claims that member `name` has the
  // address `endpoint`.
  Bytes claim(std::string_view name, const Endpoint& endpoint);
  // Returns the first packet of `log`, with one event `name`, for the root of a cluster's tree.
  Bytes first_event(const LogId& log, std::string_view name);
  // Returns a message that every node must reject without changing its tables. The argument selects
  // which one.
  Bytes invalid_message(std::uint64_t choice);

  // Number of different invalid messages.
  static constexpr std::size_t invalid_kinds = 9;

 private:
  Bytes sealed(Bytes message);

  std::string label_;
  EnvelopePolicy policy_;
  Cipher cipher_;
  EnvelopeEncoder envelope_encoder_;
  std::vector<std::byte> message_, datagram_;
  std::uint64_t nonces_ = 0;
};

}  // namespace starling::sim
