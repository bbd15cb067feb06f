// Declarative msgpack codec for RPC messages: one field list drives both decoding and encoding.
//
// See protocol/serf section 17. A message is a struct, and its form is the list of its fields:
//
//   template <>
//   inline constexpr auto form_of<ForceLeaveRequest> =
//       form("force-leave", field("Node", &ForceLeaveRequest::node),
//            field("Prune", &ForceLeaveRequest::prune));
//
// Fields are declared in the order of the Go struct, which matters when a peer sends an array
// instead of a map. They are written sorted by key, as Go does. A value's encoding follows from its
// type (read_value, write_value) or from the third argument of field(). The layout is computed at
// compile time, so encoding needs no lookups.
//
// Errors name the form and the key. Lists and maps are allocated as their elements arrive, never
// from the length that the input declares.
#pragma once

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <numeric>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "agent/api/rpc/writer.h"
#include "wire/msgpack.h"

namespace starling::agent {

// The field list of Message, or nullptr if the type is not a message.
template <class Message>
inline constexpr auto form_of = nullptr;

template <class Message>
concept RpcMessage = !std::is_null_pointer_v<std::remove_const_t<decltype(form_of<Message>)>>;

// --- values ----------------------------------------------------------------------------------

inline void read_value(Reader& in, bool& value) {
  value = msgpack::read_bool(in);
}
inline void read_value(Reader& in, std::uint8_t& value) {
  value = msgpack::read_u8(in);
}
inline void read_value(Reader& in, std::uint16_t& value) {
  value = msgpack::read_u16(in);
}
inline void read_value(Reader& in, std::uint64_t& value) {
  value = msgpack::read_u64(in);
}
inline void read_value(Reader& in, std::int32_t& value) {
  value = static_cast<std::int32_t>(msgpack::read_signed(in, INT32_MIN, INT32_MAX));
}
inline void read_value(Reader& in, std::int64_t& value) {
  value = msgpack::read_signed(in);
}
inline void read_value(Reader& in, double& value) {
  value = msgpack::read_float64(in);
}
inline void read_value(Reader& in, std::string& value) {
  value = std::string(msgpack::read_text(in));
}
// The view refers to the input.
inline void read_value(Reader& in, std::string_view& value) {
  value = msgpack::read_text(in);
}
inline void read_value(Reader& in, IpAddress& value) {
  Scratch scratch;
  value = IpAddress(msgpack::read_bytes(in, scratch));
}
template <RpcMessage Message>
void read_value(Reader& in, Message& message);
template <class Value>
void read_value(Reader& in, std::vector<Value>& list);
template <class Value>
void read_value(Reader& in, std::map<std::string, Value>& map);

// nil decodes to nullopt.
template <class Value>
void read_value(Reader& in, std::optional<Value>& value) {
  value.reset();
  if (!msgpack::read_nil(in)) read_value(in, value.emplace());
}
template <class Value>
void read_value(Reader& in, std::vector<Value>& list) {
  list.clear();
  for (std::uint64_t left = msgpack::read_array_header(in); left > 0 && in.ok(); --left) {
    read_value(in, list.emplace_back());
  }
}
// For duplicate keys, the last value wins.
template <class Value>
void read_value(Reader& in, std::map<std::string, Value>& map) {
  map.clear();
  for (std::uint64_t pairs = msgpack::read_map_header(in); pairs > 0 && in.ok(); --pairs) {
    std::string key(msgpack::read_text(in));
    read_value(in, map[std::move(key)]);
  }
}

inline void write_value(RpcWriter& out, bool value) {
  out.boolean(value);
}
template <std::unsigned_integral Number>
void write_value(RpcWriter& out, Number value) {
  out.number(value);
}
template <std::signed_integral Number>
void write_value(RpcWriter& out, Number value) {
  out.signed_number(value);
}
inline void write_value(RpcWriter& out, double value) {
  out.floating(value);
}
inline void write_value(RpcWriter& out, std::string_view value) {
  out.text(value);
}
inline void write_value(RpcWriter& out, const std::string& value) {
  out.text(value);
}
inline void write_value(RpcWriter& out, const IpAddress& value) {
  out.bytes(value.bytes());
}
template <RpcMessage Message>
void write_value(RpcWriter& out, const Message& message);

template <class Value>
void write_value(RpcWriter& out, const std::vector<Value>& list) {
  out.array(list.size());
  for (const Value& value : list) write_value(out, value);
}
template <class Value>
void write_value(RpcWriter& out, const std::map<std::string, Value>& map) {
  out.map(map.size());
  for (const auto& [key, value] : map) {
    out.text(key);
    write_value(out, value);
  }
}
template <class Value>
void write_value(RpcWriter& out, const std::optional<Value>& value) {
  value ? write_value(out, *value) : out.nil();
}

// --- fields ----------------------------------------------------------------------------------

// The default codec, selected by the value's type.
struct ByType {
  static void read(Reader& in, auto& value) { read_value(in, value); }
  static void write(RpcWriter& out, const auto& value) { write_value(out, value); }
};
// A string that is []byte in Go.
struct AsBytes {
  static void read(Reader& in, std::string& value) {
    Scratch scratch;
    value = std::string(as_text(msgpack::read_bytes(in, scratch)));
  }
  // A view refers to the input, so it cannot accept an array of integers.
  static void read(Reader& in, std::string_view& value) { read_value(in, value); }
  static void read(Reader& in, std::optional<std::string>& value) {
    value.reset();
    if (!msgpack::read_nil(in)) read(in, value.emplace());
  }
  // An empty string is encoded as nil.
  static void write(RpcWriter& out, std::string_view value) {
    value.empty() ? out.nil() : out.bytes(as_bytes(value));
  }
  static void write(RpcWriter& out, const std::string& value) {
    write(out, std::string_view(value));
  }
  static void write(RpcWriter& out, const std::optional<std::string>& value) {
    value ? out.bytes(as_bytes(*value)) : out.nil();
  }
};
// A list that Go leaves nil while it is empty.
struct NilWhenEmpty {
  static void read(Reader& in, auto& list) { read_value(in, list); }
  static void write(RpcWriter& out, const auto& list) {
    list.empty() ? out.nil() : write_value(out, list);
  }
};

// A map that is refused above `pairs_max`, because a pair takes far more memory than its encoding.
template <std::size_t pairs_max>
struct BoundedMap : ByType {
  static void read(Reader& in, auto& map) {
    Reader header = in;
    if (msgpack::read_map_header(header) > pairs_max) return in.fail(WireFault::too_large);
    read_value(in, map);
  }
};

// A string field that Serf does not define. It is omitted when empty.
struct LeftOutWhenEmpty : ByType {
  static bool left_out(std::string_view value) { return value.empty(); }
};
struct LeftOutWhenZero : ByType {
  static bool left_out(std::integral auto value) { return value == 0; }
};

// A field's name and description in HTTP bodies; see agent/api/http/json_form.h.
struct JsonName {
  std::string_view name = {}, help = {};
  bool required = false;
};

template <class Get, class Codec>
struct Field {
  std::string_view key;  // a literal
  Get get;               // a member pointer, or a callable that takes the message
  Codec codec;
  JsonName in_json = {};

  constexpr Field json(std::string_view name, std::string_view help) const {
    return {key, get, codec, {name, help}};
  }
  constexpr Field required() const { return {key, get, codec, {in_json.name, in_json.help, true}}; }
};
template <class Get, class Codec = ByType>
constexpr Field<Get, Codec> field(std::string_view key, Get get, Codec codec = {}) {
  return {key, get, codec};
}

template <class... Fields>
struct Form {
  const char* name;  // used in errors
  std::tuple<Fields...> fields;
};
template <class... Fields>
constexpr Form<Fields...> form(const char* name, Fields... fields) {
  return {name, {fields...}};
}

// --- messages --------------------------------------------------------------------------------

template <class Message>
inline constexpr auto keys_of = std::apply(
    [](const auto&... each) { return std::array<std::string_view, sizeof...(each)>{each.key...}; },
    form_of<Message>.fields);

// Indexes into keys_of, sorted by key.
template <class Message>
inline constexpr auto order_of = [] {
  std::array<std::size_t, keys_of<Message>.size()> order{};
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::ranges::sort(order, {}, [](std::size_t at) { return keys_of<Message>[at]; });
  return order;
}();

template <class Message>
using FieldNumbers = std::make_index_sequence<keys_of<Message>.size()>;

// Absent fields keep their previous values.
template <RpcMessage Message>
void read_value(Reader& in, Message& message) {
  const auto read_field = [&]<std::size_t at>() {
    constexpr const auto& field = std::get<at>(form_of<Message>.fields);
    field.codec.read(in, std::invoke(field.get, message));
  };
  msgpack::read_struct<keys_of<Message>>(in, [&](std::size_t index) {
    [&]<std::size_t... at>(std::index_sequence<at...>) {
      ((at == index ? read_field.template operator()<at>() : void()), ...);
    }
    (FieldNumbers<Message>{});
  });
}

template <RpcMessage Message>
void write_value(RpcWriter& out, const Message& message) {
  const auto left_out = [&]<std::size_t at>() {
    constexpr const auto& field = std::get<at>(form_of<Message>.fields);
    if constexpr (requires { field.codec.left_out(std::invoke(field.get, message)); }) {
      return field.codec.left_out(std::invoke(field.get, message));
    }
    return false;
  };
  const auto write_field = [&]<std::size_t at>() {
    constexpr const auto& field = std::get<at>(form_of<Message>.fields);
    if (left_out.template operator()<at>()) return;
    out.text(field.key);
    field.codec.write(out, std::invoke(field.get, message));
  };
  [&]<std::size_t... at>(std::index_sequence<at...>) {
    out.map(keys_of<Message>.size() -
            (std::size_t{0} + ... + (left_out.template operator()<at>() ? 1 : 0)));
    (write_field.template operator()<order_of<Message>[at]>(), ...);
  }
  (FieldNumbers<Message>{});
}

// `value` must be one complete value. Absent fields keep their previous values, as in Serf.
template <RpcMessage Message>
Decoded<void> decode_into(Bytes value, Message& message) {
  Reader in(value, form_of<Message>.name);
  read_value(in, message);
  if (!in.ok()) return std::unexpected(in.error());
  return {};
}
template <RpcMessage Message>
Decoded<Message> decode_as(Bytes value) {
  Message message;
  if (const auto decoded = decode_into(value, message); !decoded) {
    return std::unexpected(decoded.error());
  }
  return message;
}
// A type without fields stands for an absent body.
template <RpcMessage Message>
void append(std::string& out, const Message& message) {
  RpcWriter writer(out);
  if constexpr (!std::is_empty_v<Message>) write_value(writer, message);
}

struct NoBody {};
template <>
inline constexpr auto form_of<NoBody> = form("");

// The type that a request names as its Response, or NoBody.
template <class Request>
typename Request::Response response_type(Request*);
NoBody response_type(void*);
template <class Request>
using ResponseOf = decltype(response_type(static_cast<Request*>(nullptr)));

}  // namespace starling::agent
