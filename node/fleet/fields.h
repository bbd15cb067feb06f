// A compact encoding for the messages between cells: the fields of a struct, in order.
//
// A struct lists its fields in `static auto fields(auto& self)`, which returns a std::tie. A number
// is a varint, a text is its length and bytes, and a list or map is its length and elements. A
// reader ignores trailing bytes, so a later version can append fields to a message. Pure functions.
#pragma once

#include <array>
#include <string>
#include <tuple>

#include "wire/stamp.h"
#include "wire/varint.h"

namespace starling::fleet {

template <class Value>
void append_field(std::string& out, const Value& value) {
  if constexpr (std::is_integral_v<Value> || std::is_enum_v<Value>) {
    std::array<std::byte, 10> buffer;
    Writer number(buffer);
    put_varint(static_cast<std::uint64_t>(value), number);
    out += as_text(number.written());
  } else if constexpr (std::is_convertible_v<Value, std::string_view>) {
    append_field(out, value.size());
    out += value;
  } else if constexpr (std::is_same_v<Value, Endpoint>) {
    append_field(out, as_text(value.address.bytes()));
    out += {static_cast<char>(value.port >> 8), static_cast<char>(value.port)};
  } else if constexpr (requires { value.begin(); }) {
    append_field(out, value.size());
    for (const auto& element : value) append_field(out, element);
  } else if constexpr (requires { Value::fields(value); }) {
    append_field(out, Value::fields(value));
  } else {
    std::apply([&](const auto&... field) { (append_field(out, field), ...); }, value);
  }
}

// Records an error in `in`. An endpoint needs an address and a port, because the engine would send
// a direct message without a port to a random peer. The caller validates enumerations.
template <class Value>
void read_field(Reader& in, Value& value) {
  if constexpr (std::is_integral_v<Value> || std::is_enum_v<Value>) {
    const std::uint64_t number = read_varint(in);
    value = static_cast<Value>(number);
    if (static_cast<std::uint64_t>(value) != number) in.fail(WireFault::out_of_range);
  } else if constexpr (std::is_same_v<Value, std::string>) {
    value = as_text(read_sized(in, in.left()));
  } else if constexpr (std::is_same_v<Value, Endpoint>) {
    const Bytes address = read_sized(in, 16);
    value = {IpAddress(address), in.u16()};
    if (value.port == 0 || (address.size() != 4 && address.size() != 16))
      in.fail(WireFault::out_of_range);
  } else if constexpr (requires { typename Value::mapped_type; }) {
    for (std::uint64_t left = read_varint(in); left > 0 && in.ok(); --left) {
      typename Value::key_type key;
      read_field(in, key);
      read_field(in, value[key]);
    }
  } else if constexpr (requires { value.begin(); }) {
    for (std::uint64_t left = read_varint(in); left > 0 && in.ok(); --left)
      read_field(in, value.emplace_back());
  } else if constexpr (requires { Value::fields(value); }) {
    auto fields = Value::fields(value);
    read_field(in, fields);
  } else {
    std::apply([&](auto&... field) { (read_field(in, field), ...); }, value);
  }
}

std::string encode_fields(const auto& value) {
  std::string out;
  append_field(out, value);
  return out;
}

template <class Value>
Decoded<Value> decode_fields(Bytes message) {
  Reader in(message, "fleet");
  Value value{};
  read_field(in, value);
  if (!in.ok()) return std::unexpected(in.error());
  return value;
}

}  // namespace starling::fleet
