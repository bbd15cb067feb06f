// Datagrams that no engine would send, in the cluster's own envelope: what a broken or hostile
// member can say. A value made for one moment: it has the keys of that moment.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/api/options.h"
#include "wire/envelope.h"

namespace starling::sim {

// A name that no node has. Whoever lists it has believed a forgery.
inline constexpr std::string_view stranger_name = "stranger";

class Forger {
 public:
  // `options` are those of any engine of the cluster.
  explicit Forger(const EngineOptions& options);

  // "`name` lives at `endpoint`", in an incarnation that is older than any.
  Bytes claim(std::string_view name, const Endpoint& endpoint);
  // Something that everybody must refuse without a trace in its tables; `draw` picks it.
  Bytes odd_message(std::uint64_t draw);

  // What odd_message chooses from.
  static constexpr std::size_t odd_kinds = 9;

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
