#include "io/transport_options.h"

namespace starling::io {

std::optional<TransportChoice> transport_choice_from(std::string_view text) {
  if (text == "auto") return TransportChoice::automatic;
  if (text == "uring") return TransportChoice::uring;
  if (text == "sockets") return TransportChoice::sockets;
  if (text == "dpdk") return TransportChoice::dpdk;
  return std::nullopt;
}

}  // namespace starling::io
