// Describes declared messages (wire/fields.h) as JSON. Pure functions; any thread.
#pragma once

#include <fmt/format.h>

#include <ranges>

#include "agent/inspect/decode/values.h"
#include "wire/extension.h"

namespace starling::agent::decode {

template <class Message>
void add_fields(const Message& message, Json& shown);

template <class Value>
Json field_value(const Value& value) {
  Json shown = Json::array();
  const auto add = [&](const auto& element) { shown.push_back(field_value(element)); };
  if constexpr (field::Declared<Value>) {
    add_fields(value, shown = Json::object());
  } else if constexpr (std::is_convertible_v<Value, std::string_view>) {
    shown = text_value(value);
  } else if constexpr (std::is_same_v<Value, Bytes>) {
    shown = to_hex(value);
  } else if constexpr (std::is_same_v<Value, Endpoint>) {
    shown = {{"address", address_value(value.address.bytes())}, {"port", value.port}};
  } else if constexpr (std::is_same_v<Value, EventIds>) {
    for (std::size_t i = 0; i < value.size(); ++i) add(value[i]);
  } else if constexpr (requires { value.raw; }) {
    value.for_each(add);
  } else if constexpr (std::ranges::range<Value>) {
    std::ranges::for_each(value, add);
  } else if constexpr (std::is_same_v<Value, bool>) {
    shown = value;
  } else {
    // Most JSON readers would round a hash.
    const std::uint64_t number = field::number_of(value);
    const bool is_hash = std::is_same_v<Value, EventId> || number >> 53 != 0;
    shown = is_hash ? Json(fmt::format("{:016x}", number)) : Json(number);
  }
  return shown;
}

// Adds each field under its name. field::Items are shown as their number.
template <class Message>
void add_fields(const Message& message, Json& shown) {
  field::for_each(message, [&]<class Format>(const char* name, const auto& value, Format format) {
    if constexpr (std::is_same_v<Format, field::OneOf>) {
      std::visit(
          [&]<class Kind>(const Kind& kind) {
            shown[name] = Kind::label;
            add_fields(kind, shown);
          },
          value);
    } else if constexpr (std::is_same_v<Format, field::Flags>) {
      auto names = std::views::split(std::string_view(name), '|');
      auto next = names.begin();
      std::apply(
          [&](auto... flag) { ((shown[std::string(std::string_view(*next++))] = flag), ...); },
          value);
    } else if constexpr (std::is_same_v<Format, field::Items>) {
      shown[name] = value.size() / format.bytes;
    } else {
      shown[name] = field_value(value);
    }
  });
}

// Adds the first of `Messages` that `input` is, and its label. Returns false if it is none of them.
template <class... Messages>
bool add_any_of(Bytes input, Json& shown) {
  const auto add = [&]<class Message>(const Decoded<Message>& message) {
    if (!message) return false;
    shown["message"] = Message::label;
    add_fields(*message, shown);
    return true;
  };
  return (add(read_message<Messages>(input)) || ...);
}

}  // namespace starling::agent::decode
