#include "wire/stamp.h"

#include <algorithm>
#include <array>
#include <utility>

namespace starling {

namespace {

constexpr std::array<std::string_view, orders> order_names{"none", "fifo", "causal", "time",
                                                           "total"};

}  // namespace

std::string_view to_text(Order order) {
  return order_names[std::to_underlying(order)];
}

std::optional<Order> parse_order(std::string_view text) {
  const auto found = std::ranges::find(order_names, text);
  if (found == order_names.end()) return std::nullopt;
  return static_cast<Order>(found - order_names.begin());
}

}  // namespace starling
