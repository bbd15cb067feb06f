// The field codec: one declaration of a message serves its encoder, its decoder, `starling decode`
// and its table in docs/protocol/starling.md.
//
// A message lists its fields in wire order:
//
//   static constexpr const char* name = "example";
//   static void fields(auto& self, auto&& field) {
//     field("depth", self.depth, field::Number{.max = 15});
//     field("keys", self.keys, field::Items{.bytes = 8, .max = 64});
//   }
//
// A std::variant of messages is encoded as one byte with the index, and then that message. Decoding
// returns views into the input, and each message has exactly one encoding. Pure functions.
#pragma once

#include <variant>

#include "wire/base/bytes.h"

namespace starling {
namespace field {

// An unsigned integer, enumeration or bool, big-endian, in the size of its type.
struct Number {
  std::uint64_t max = UINT64_MAX;

  template <class Value>
  void write(Value value, Writer& out) const {
    for (std::size_t left = sizeof value; left-- > 0;)
      out.u8(static_cast<std::uint8_t>(static_cast<std::uint64_t>(value) >> (8 * left)));
  }
  template <class Value>
  void read(Reader& in, Value& value) const {
    const std::size_t start = in.offset();
    std::uint64_t number = 0;
    for (const std::byte byte : in.take(sizeof value))
      number = number << 8 | std::to_integer<std::uint64_t>(byte);
    value = static_cast<Value>(number);
    if (number > max || static_cast<std::uint64_t>(value) != number)
      in.fail_at(WireFault::out_of_range, start);
  }
};

// A Number at the end of the message, omitted if it is 0.
struct Trailing {
  void write(auto value, Writer& out) const {
    if (value != 0) Number{}.write(value, out);
  }
  void read(Reader& in, auto& value) const {
    if (in.left() == 0) return;
    Number{}.read(in, value);
    if (value == 0) in.fail(WireFault::malformed);
  }
};

// A std::array of Numbers.
struct Numbers {
  void write(const auto& values, Writer& out) const {
    for (const auto value : values) Number{}.write(value, out);
  }
  void read(Reader& in, auto& values) const {
    for (auto& value : values) Number{}.read(in, value);
  }
};

// The rest of the message, as Bytes: at most `max` items of `bytes` each.
struct Items {
  std::size_t bytes = 1, max = SIZE_MAX;

  void write(Bytes value, Writer& out) const { out.put(value); }
  void read(Reader& in, Bytes& value) const {
    if (in.left() % bytes != 0) in.fail(WireFault::truncated);
    if (in.left() / bytes > max) in.fail(WireFault::too_large);
    value = in.take(in.left());
  }
};

// A std::variant of messages.
struct OneOf {
  std::uint8_t first = 0;  // added to the index

  void write(const auto& value, Writer& out) const;
  template <std::size_t index = 0, class Variant>
  void read(Reader& in, Variant& value) const;
};

}  // namespace field

// The caller must check out.ok().
template <class Message>
void write_fields(const Message& message, Writer& out) {
  Message::fields(message,
                  [&](const char*, const auto& value, auto format) { format.write(value, out); });
}

// Records the first error in `in`, with the name of its field.
template <class Message>
void read_fields(Reader& in, Message& message) {
  Message::fields(message, [&](const char* name, auto& value, auto format) {
    in.set_field(name);
    format.read(in, value);
  });
}

// Decodes a message that fills `input`.
template <class Message>
Decoded<Message> read_message(Bytes input) {
  Reader in(input, Message::name);
  Message message{};
  read_fields(in, message);
  if (in.left() > 0) in.fail(WireFault::malformed);
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}

void field::OneOf::write(const auto& value, Writer& out) const {
  out.u8(static_cast<std::uint8_t>(first + value.index()));
  std::visit([&](const auto& message) { write_fields(message, out); }, value);
}

template <std::size_t index, class Variant>
void field::OneOf::read(Reader& in, Variant& value) const {
  if constexpr (index == std::variant_size_v<Variant>) {
    in.fail(WireFault::unsupported);
  } else if (in.left() > 0 && in.rest().front() != static_cast<std::byte>(first + index)) {
    read<index + 1>(in, value);
  } else {
    in.skip(1);
    read_fields(in, value.template emplace<index>());
  }
}

}  // namespace starling
