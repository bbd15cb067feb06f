#include "node/order/api.h"

#include <array>
#include <utility>

namespace starling::order {

void append_id(const Delivery& delivery, std::string& out) {
  if (delivery.sequenced()) return append_id(delivery.group, delivery.position, out);
  if (delivery.timestamp != 0) append_decimal(delivery.timestamp, out);
}

std::string_view to_text(SequencerState state) {
  constexpr std::array<std::string_view, 5> names{"none", "starting", "standby", "serving",
                                                  "failing"};
  return names[std::to_underlying(state)];
}

}  // namespace starling::order
