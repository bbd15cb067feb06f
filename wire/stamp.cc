#include "wire/stamp.h"

#include "wire/base/check.h"
#include "wire/varint.h"

namespace starling {

namespace {

constexpr std::array<std::string_view, orders> order_names{"none", "fifo", "causal", "time",
                                                           "total"};
constexpr std::uint8_t order_bits = 0x0f;

std::string_view take_text(Reader& in, const char* field, std::size_t bytes_max) {
  in.set_field(field);
  const std::size_t start = in.offset();
  const std::uint8_t size = in.u8();
  if (in.ok() && size > bytes_max) in.fail_at(WireFault::too_large, start);
  return as_text(in.take(size));
}
void put_text(std::string_view text, Writer& out) {
  CHECK(text.size() <= UINT8_MAX);
  out.u8(static_cast<std::uint8_t>(text.size()));
  out.put(as_bytes(text));
}

// Reads a timestamp that is encoded as its distance below the event's timestamp.
Hlc take_relative_hlc(Reader& in, const char* field, Hlc hlc) {
  in.set_field(field);
  const std::size_t start = in.offset();
  const std::uint64_t back = read_varint(in);
  if (in.ok() && back > to_number(hlc)) in.fail_at(WireFault::out_of_range, start);
  return in.ok() ? Hlc{to_number(hlc) - back} : Hlc{};
}
void put_relative_hlc(Hlc earlier, Hlc hlc, Writer& out) {
  CHECK(earlier <= hlc);
  put_varint(to_number(hlc) - to_number(earlier), out);
}

void take_dependencies(Reader& in, Stamp& stamp) {
  in.set_field("dependencies");
  const std::uint8_t count = in.u8();
  if (in.ok() && count > dependencies_max) in.fail_at(WireFault::too_large, in.offset() - 1);
  for (std::uint8_t i = 0; i < count && in.ok(); ++i) {
    const std::uint64_t high = in.u16();
    const ChainId chain{high << 32 | in.u32()};
    if (in.ok() && i > 0 && chain <= stamp.named[i - 1].chain) in.fail(WireFault::malformed);
    stamp.named[i] = {chain, take_relative_hlc(in, "dependencies", stamp.hlc)};
  }
  stamp.named_count = in.ok() ? count : std::uint8_t{0};
}

}  // namespace

std::string_view to_text(Order order) {
  return order_names[static_cast<std::size_t>(order)];
}

std::optional<Order> parse_order(std::string_view text) {
  const auto found = std::ranges::find(order_names, text);
  if (found == order_names.end()) return std::nullopt;
  return Order{static_cast<std::uint8_t>(found - order_names.begin())};
}

Decoded<Stamp> decode_stamp(Bytes part) {
  Reader in(part, "stamp");
  Stamp stamp;
  in.set_field("order");
  const std::uint8_t head = in.u8();
  if (in.ok() && ((head & ~order_bits) != 0 || head == 0 || head >= orders)) {
    in.fail_at(WireFault::unsupported, 0);
  }
  stamp.order = Order{head};
  stamp.topic = take_text(in, "topic", topic_bytes_max);
  stamp.sender = take_text(in, "sender", UINT8_MAX);
  in.set_field("hlc");
  stamp.hlc = Hlc{in.u64()};
  const Hlc before = take_relative_hlc(in, "back", stamp.hlc);
  if (before != stamp.hlc) {
    if (in.ok() && before == Hlc{}) in.fail(WireFault::out_of_range);
    stamp.before = before;
  }
  if (stamp.order == Order::total) {
    in.set_field("submitted");
    stamp.submitted = Hlc{in.u64()};
    in.set_field("token");
    stamp.key = in.u8();
    stamp.token = as_bytes(take_text(in, "token", token_bytes_max));
  } else {
    stamp.first = take_relative_hlc(in, "first", stamp.hlc);
    const bool first = stamp.before == Hlc{};
    if (in.ok() && (first ? stamp.first != stamp.hlc : stamp.first > stamp.before)) {
      in.fail(WireFault::malformed);
    }
    if (stamp.order == Order::causal) take_dependencies(in, stamp);
  }
  in.set_field("end");
  if (in.ok() && in.left() > 0) in.fail(WireFault::malformed);
  if (!in.ok()) return std::unexpected(in.error());
  return stamp;
}

void encode_stamp(const Stamp& stamp, Writer& out) {
  CHECK(stamp.order != Order::none);
  out.u8(static_cast<std::uint8_t>(stamp.order));
  put_text(stamp.topic, out);
  put_text(stamp.sender, out);
  out.u64(to_number(stamp.hlc));
  put_relative_hlc(stamp.before == Hlc{} ? stamp.hlc : stamp.before, stamp.hlc, out);
  if (stamp.order == Order::total) {
    out.u64(to_number(stamp.submitted));
    out.u8(stamp.key);
    put_text(as_text(stamp.token), out);
    return;
  }
  put_relative_hlc(stamp.first, stamp.hlc, out);
  if (stamp.order != Order::causal) return;
  out.u8(stamp.named_count);
  for (const Dependency& dependency : stamp.dependencies()) {
    const std::uint64_t chain = to_number(dependency.chain);
    out.u16(static_cast<std::uint16_t>(chain >> 32));
    out.u32(static_cast<std::uint32_t>(chain));
    put_relative_hlc(dependency.hlc, stamp.hlc, out);
  }
}

}  // namespace starling
