#include "core/transport/reassembly.h"

#include <algorithm>

#include "core/base/hash.h"

namespace starling {
namespace {

std::uint32_t fragment_id(Bytes message, std::uint8_t count) {
  return static_cast<std::uint32_t>(hash_bytes(message, count));
}

}  // namespace

Fragment fragment_of(Bytes message, std::uint8_t index, std::uint8_t count) {
  Fragment fragment{.id = fragment_id(message, count),
                    .message_bytes = static_cast<std::uint16_t>(message.size()),
                    .index = index,
                    .count = count};
  fragment.data = message.first(fragment.offset(index + 1U)).subspan(fragment.offset(index));
  return fragment;
}

Reassembly::Reassembly(Arena& arena, std::size_t message_bytes_max)
    : partials_(arena.make_zeroed<Partial>(messages_max)),
      memory_(arena.bytes(messages_max * message_bytes_max)) {}

std::size_t Reassembly::footprint(std::size_t message_bytes_max) {
  Footprint need;
  need.make_zeroed<Partial>(messages_max);
  need.bytes(messages_max * message_bytes_max);
  return need.total();
}

Bytes Reassembly::add(const Endpoint& from, const Fragment& fragment) {
  const std::size_t bytes_max = memory_.size() / messages_max;
  if (fragment.message_bytes > bytes_max) return {};
  auto partial = std::ranges::find_if(partials_, [&](const Partial& each) {
    return each.serial != 0 && each.id == fragment.id && each.from == from &&
           each.fleet == fragment.fleet && each.bytes == fragment.message_bytes &&
           each.count == fragment.count;
  });
  if (partial == partials_.end()) {
    partial = std::ranges::min_element(partials_, {}, &Partial::serial);
    *partial = {from, fragment.id,    fragment.message_bytes, fragment.count,
                0,    fragment.fleet, ++last_serial_};
  }
  const MutableBytes message = memory_.subspan(
      static_cast<std::size_t>(partial - partials_.begin()) * bytes_max, fragment.message_bytes);
  std::ranges::copy(fragment.data, message.subspan(fragment.offset(fragment.index)).begin());
  partial->arrived |= static_cast<std::uint8_t>(1U << fragment.index);
  if (partial->arrived != (1U << fragment.count) - 1) return {};
  partial->serial = 0;
  return fragment_id(message, fragment.count) == fragment.id ? message : Bytes();
}

}  // namespace starling
