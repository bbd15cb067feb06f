// The field codec: one declaration of a message serves its encoder, its decoder, `starling decode`,
// its fuzz target and its table in docs/protocol/starling.md.
//
// A message lists its fields in wire order. A field without a format has default_format().
//
//   static constexpr const char* label = "example";
//   static void fields(auto& self, auto&& field) {
//     field("cookie", self.cookie);
//     field("keys", self.keys, field::Items{.bytes = 8, .max = 64});
//   }
//
// If it has `bool valid() const`, decoding also requires that. Decoded views point into the input,
// and only strings and containers allocate. Pure functions.
#pragma once

#include <array>
#include <bit>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "wire/base/types.h"
#include "wire/varint.h"

namespace starling {

// `out` is a Writer, whose ok() the caller must check, or a field::Appender.
template <class Message>
void write_fields(const Message& message, auto& out);
// Records the first error in `in`, with the name of its field.
template <class Message>
void read_fields(Reader& in, Message& message);

// Encoded records, for field::Records.
template <class Record>
struct Packed {
  Bytes raw;

  // Calls each(const Record&) in order, up to the first invalid record.
  void for_each(auto&& each) const {
    for (Reader in(raw); in.left() > 0;) {
      Record record{};
      read_fields(in, record);
      if (!in.ok()) return;
      each(record);
    }
  }
  std::vector<Record> to_vector() const {
    std::vector<Record> records;
    for_each([&](const Record& record) { records.push_back(record); });
    return records;
  }
};

namespace field {

template <class Value>
constexpr auto default_format();

// Has the operations of a Writer, and grows a string or a vector of bytes.
template <class Buffer>
struct Appender {
  Buffer& buffer;

  void u8(std::uint8_t byte) { buffer.push_back(static_cast<Buffer::value_type>(byte)); }
  void put(Bytes bytes) {
    const auto* const data = reinterpret_cast<const Buffer::value_type*>(bytes.data());
    buffer.insert(buffer.end(), data, data + bytes.size());
  }
};

// Returns an integer, an enumeration, a bool or the ticks of a duration as a number.
std::uint64_t number_of(auto value) {
  if constexpr (requires { value.count(); }) {
    return static_cast<std::uint64_t>(value.count());
  } else {
    return static_cast<std::uint64_t>(value);
  }
}

// Big-endian, in the size of the value's type unless `bytes` is set.
struct Number {
  std::uint64_t min = 0, max = UINT64_MAX;
  std::uint8_t bytes = 0;
  std::uint8_t offset = 0;  // added on the wire

  std::size_t size_of(const auto& value) const { return bytes != 0 ? bytes : sizeof value; }
  void write(auto value, auto& out) const {
    std::uint64_t number = number_of(value) + offset;
    if constexpr (std::endian::native == std::endian::little) number = std::byteswap(number);
    out.put(std::as_bytes(std::span(&number, 1)).last(size_of(value)));
  }
  template <class Value>
  void read(Reader& in, Value& value) const {
    const std::size_t start = in.offset(), size = size_of(value);
    std::uint64_t number = size == 8 ? in.u64() : (size & 4) != 0 ? in.u32() : 0;
    if ((size & 2) != 0) number = number << 16 | in.u16();
    if ((size & 1) != 0) number = number << 8 | in.u8();
    number -= offset;
    value = static_cast<Value>(number);
    if (number < min || number > max || number_of(value) != number)
      in.fail_at(WireFault::out_of_range, start);
  }
};
inline constexpr Number u48{.bytes = 6};

// A Number at the end of the message, omitted if it is 0.
struct Trailing {
  void write(auto value, auto& out) const {
    if (number_of(value) != 0) Number{}.write(value, out);
  }
  void read(Reader& in, auto& value) const {
    if (in.left() > 0) Number{.min = 1}.read(in, value);
  }
};

// A byte with the given value, which identifies the message.
struct Constant {
  void write(auto value, auto& out) const { out.u8(static_cast<std::uint8_t>(value)); }
  void read(Reader& in, auto value) const {
    if (in.u8() != number_of(value)) in.fail(WireFault::unsupported);
  }
};

// The given number of zero bytes. They make a request as large as its response.
struct Padding {
  void write(std::size_t bytes, auto& out) const {
    while (bytes-- > 0) out.u8(0);
  }
  void read(Reader& in, std::size_t bytes) const {
    for (const std::byte byte : in.take(bytes)) {
      if (byte != std::byte{}) in.fail(WireFault::out_of_range);
    }
  }
};

// See wire/varint.h.
struct Varint {
  void write(auto value, auto& out) const { put_varint(number_of(value), out); }
  template <class Value>
  void read(Reader& in, Value& value) const {
    const std::uint64_t number = read_varint(in);
    value = static_cast<Value>(number);
    if (number_of(value) != number) in.fail(WireFault::out_of_range);
  }
};

// A std::tie of bools in one byte, from the lowest bit up. The name lists them, separated by "|".
struct Flags {
  void write(const auto& flags, auto& out) const {
    unsigned byte = 0, bit = 0;
    std::apply([&](auto... flag) { ((byte |= unsigned{flag} << bit++), ...); }, flags);
    out.u8(static_cast<std::uint8_t>(byte));
  }
  void read(Reader& in, const auto& flags) const {
    unsigned byte = in.u8();
    std::apply([&](auto&... flag) { ((flag = (byte & 1) != 0, byte >>= 1), ...); }, flags);
    if (byte != 0) in.fail(WireFault::out_of_range);
  }
};

// A string, a string view or Bytes, after its size as a varint.
struct Sized {
  std::size_t min = 0, max = SIZE_MAX;

  void write(const auto& value, auto& out) const {
    put_sized(std::as_bytes(std::span(value)), out);
  }
  void read(Reader& in, Bytes& value) const {
    value = read_sized(in, max);
    if (value.size() < min) in.fail(WireFault::truncated);
  }
  void read(Reader& in, auto& text) const {
    Bytes bytes;
    read(in, bytes);
    text = as_text(bytes);
  }
};

// An Endpoint: the sized address and the port. Both are normally required, because the engine
// sends a direct message without a port to a random peer.
struct Address {
  bool required = true;

  void write(const Endpoint& value, auto& out) const {
    put_sized(value.address.bytes(), out);
    Number{}.write(value.port, out);
  }
  void read(Reader& in, Endpoint& value) const {
    const Bytes address = read_sized(in, 16);
    value = {IpAddress(address), in.u16()};
    if (value.address.bytes().size() != address.size() ||
        (required && (address.empty() || value.port == 0)))
      in.fail(WireFault::out_of_range);
  }
};

// The fields of another declaration.
struct Nested {
  void write(const auto& value, auto& out) const { write_fields(value, out); }
  void read(Reader& in, auto& value) const { read_fields(in, value); }
};

// A std::optional: a bool, and the value if there is one.
struct Optional {
  void write(const auto& value, auto& out) const {
    out.u8(value.has_value());
    if (value) write_fields(*value, out);
  }
  void read(Reader& in, auto& value) const {
    bool present = false;
    Number{}.read(in, present);
    if (present) read_fields(in, value.emplace());
  }
};

// The elements of a std::array, pair or tuple.
struct Tuple {
  void write(const auto& value, auto& out) const {
    std::apply([&](const auto&... element) { (write_fields(element, out), ...); }, value);
  }
  void read(Reader& in, auto& value) const {
    std::apply([&](auto&... element) { (read_fields(in, element), ...); }, value);
  }
};

// A vector or map: the number of elements as a varint, and the elements.
struct List {
  std::size_t max = SIZE_MAX;

  void write(const auto& value, auto& out) const {
    put_varint(value.size(), out);
    for (const auto& element : value) write_fields(element, out);
  }
  template <class Value>
  void read(Reader& in, Value& value) const {
    std::uint64_t left = read_varint(in);
    if (left > max) in.fail(WireFault::too_large);
    for (; left > 0 && in.ok(); --left) {
      if constexpr (requires { typename Value::mapped_type; }) {
        typename Value::key_type key;
        read_fields(in, key);
        if (!value.empty() && key <= value.rbegin()->first) in.fail(WireFault::malformed);
        read_fields(in, value[key]);
      } else {
        read_fields(in, value.emplace_back());
      }
    }
  }
};

// The rest of the message, as Bytes: at most `max` items of `bytes` each.
struct Items {
  std::size_t bytes = 1, max = SIZE_MAX;

  void write(Bytes value, auto& out) const { out.put(value); }
  void read(Reader& in, Bytes& value) const {
    if (in.left() % bytes != 0) in.fail(WireFault::truncated);
    if (in.left() / bytes > max) in.fail(WireFault::too_large);
    value = in.take(in.left());
  }
};

// The rest of the message, as Packed records. A caller may append more with write_fields().
struct Records {
  std::size_t bytes_max = SIZE_MAX;

  void write(const auto& value, auto& out) const { out.put(value.raw); }
  template <class Record>
  void read(Reader& in, Packed<Record>& value) const {
    if (in.left() > bytes_max) in.fail(WireFault::too_large);
    value.raw = in.rest();
    while (in.ok() && in.left() > 0) {
      Record record{};
      read_fields(in, record);
    }
  }
};

// A std::variant of messages: one byte with the index, and that message.
struct OneOf {
  std::uint8_t first = 0;  // added to the index

  void write(const auto& value, auto& out) const {
    out.u8(static_cast<std::uint8_t>(first + value.index()));
    std::visit([&](const auto& message) { write_fields(message, out); }, value);
  }
  template <class... Kind>
  void read(Reader& in, std::variant<Kind...>& value) const {
    const std::size_t start = in.offset();
    int index = in.u8() - first;
    if (!((index-- == 0 && (read_fields(in, value.template emplace<Kind>()), true)) || ...))
      in.fail_at(WireFault::unsupported, start);
  }
};

template <class Value>
concept Declared = requires {
  Value::label;
};

template <class Value>
constexpr auto default_format() {
  if constexpr (Declared<Value>) {
    return Nested{};
  } else if constexpr (std::is_same_v<Value, Endpoint>) {
    return Address{};
  } else if constexpr (std::is_convertible_v<Value, std::string_view> ||
                       std::is_same_v<Value, Bytes>) {
    return Sized{};
  } else if constexpr (requires { std::tuple_size<Value>::value; }) {
    return Tuple{};
  } else if constexpr (requires { std::variant_size<Value>::value; }) {
    return OneOf{};
  } else if constexpr (requires(Value value) { value.has_value(); }) {
    return Optional{};
  } else if constexpr (requires(Value value) { value.begin(); }) {
    return List{};
  } else {
    return Number{};
  }
}

// Calls visit(name, value, format) for each field. A value without a declaration is one field.
template <class Message>
void for_each(Message& message, auto&& visit) {
  const auto field = [&]<class Value>(const char* name, Value&& value, auto... format) {
    if constexpr (sizeof...(format) == 0) {
      visit(name, value, default_format<std::remove_cvref_t<Value>>());
    } else {
      visit(name, value, format...);
    }
  };
  if constexpr (Declared<Message>) {
    Message::fields(message, field);
  } else {
    field("kind", message);
  }
}

}  // namespace field

template <class Message>
void write_fields(const Message& message, auto& out) {
  field::for_each(message,
                  [&](const char*, const auto& value, auto format) { format.write(value, out); });
}

template <class Message>
void read_fields(Reader& in, Message& message) {
  field::for_each(message, [&](const char* name, auto& value, auto format) {
    if (field::Declared<Message>) in.set_field(name);
    format.read(in, value);
  });
  if constexpr (requires { message.valid(); }) {
    if (in.ok() && !message.valid()) in.fail(WireFault::out_of_range);
  }
}

// Returns the next message of `in`, which records any error.
template <class Message>
Message read_fields(Reader& in) {
  Message message{};
  read_fields(in, message);
  return message;
}

// Decodes a message that fills `input`.
template <class Message>
Decoded<Message> read_message(Bytes input, const char* layer = "message") {
  if constexpr (field::Declared<Message>) layer = Message::label;
  Reader in(input, layer);
  Decoded<Message> message;
  read_fields(in, *message);
  if (in.left() > 0) in.fail(WireFault::malformed);
  if (!in.ok()) message = std::unexpected(in.error());
  return message;
}

// Appends a message to a string or a vector of bytes.
template <class Buffer>
void append_fields(const auto& message, Buffer& buffer) {
  field::Appender<Buffer> out{buffer};
  write_fields(message, out);
}

std::string encode_fields(const auto& message) {
  std::string text;
  append_fields(message, text);
  return text;
}

// Encodes a message that ends with field::Records, and those of `records` that fit in `bytes_max`.
std::string encode_fitting(const auto& message, const auto& records, std::size_t bytes_max) {
  std::string text = encode_fields(message);
  for (const auto& record : records) {
    const std::size_t size = text.size();
    append_fields(record, text);
    if (text.size() > bytes_max) text.resize(size);
  }
  return text;
}

}  // namespace starling
