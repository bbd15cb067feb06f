// Serializes typed messages as records in a byte ring. Used for commands, events and shard
// messages.
//
// Each message kind is a small struct of plain values, and a message is a std::variant of kinds.
// Variable-length fields are views, which the struct lists in `views`:
//
//   struct Conflict {
//     Endpoint at;
//     std::string_view name;
//     static constexpr auto views = std::tuple(&Conflict::name);
//   };
//
// A record holds the raw bytes of the struct, followed by the bytes of its views. After a read, the
// views point into the record. Both ends are compiled together, so the layout is native and never
// appears on the wire. Nothing here allocates.
#pragma once

#include <array>
#include <cstddef>
#include <cstring>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>

#include "core/base/ring.h"
#include "core/base/short_bytes.h"
#include "wire/base/check.h"
#include "wire/base/types.h"

namespace starling {

template <class Kind, class Fn>
constexpr void for_each_view(Kind& message, Fn&& fn) {
  if constexpr (requires { Kind::views; }) {
    std::apply([&](auto... view) { (fn(message.*view), ...); }, Kind::views);
  }
}

// `Header` holds the fields that all message kinds share.
template <class Header, class Message>
class Records;

template <class Header, class... Kinds>
class Records<Header, std::variant<Kinds...>> {
  static_assert((std::is_trivially_copyable_v<Kinds> && ...));
  static_assert(std::is_trivially_copyable_v<Header>);

 public:
  using Message = std::variant<Kinds...>;

  template <class Kind>
  static std::size_t bytes(const Kind& message) {
    std::size_t sum = sizeof(Label) + sizeof(Kind);
    for_each_view(message, [&sum](const auto& view) { sum += view.size(); });
    return sum;
  }
  static std::size_t bytes(const Message& message) {
    return std::visit([](const auto& kind) { return bytes(kind); }, message);
  }

  // `buffer` must have the size that bytes() returns.
  template <class Kind>
  static void write(MutableBytes buffer, const Header& header, const Kind& message) {
    std::size_t at = write_struct(buffer, header, message);
    for_each_view(message, [&](const auto& view) {
      copy_short(view.data(), view.size(), buffer.data() + at);
      at += view.size();
    });
  }
  static void write(MutableBytes buffer, const Header& header, const Message& message) {
    std::visit([&](const auto& kind) { write(buffer, header, kind); }, message);
  }
  // Writes everything except the bytes of the views. Returns the offset at which the caller must
  // append them.
  template <class Kind>
  static std::size_t write_struct(MutableBytes buffer, const Header& header, const Kind& message) {
    // Copies the header and the kind separately. Building a Label first and then copying it would
    // cause a store-forwarding stall.
    constexpr std::uint32_t kind = number_of<Kind>();
    if constexpr (!std::is_empty_v<Header>) std::memcpy(buffer.data(), &header, sizeof header);
    std::memcpy(buffer.data() + offsetof(Label, kind), &kind, sizeof kind);
    std::memcpy(buffer.data() + sizeof(Label), &message, sizeof message);
    return sizeof(Label) + sizeof message;
  }

  // Returns false and writes nothing if the ring is full. `Kind` is one of `Kinds`, or Message.
  template <class Kind>
  static bool send(RingWriter& ring, const Header& header, const Kind& message) {
    const MutableBytes buffer = ring.claim(bytes(message));
    if (buffer.empty()) return false;
    write(buffer, header, message);
    ring.commit();
    return true;
  }

  static Header header_of(Bytes record) { return label_of(record).header; }
  static Message read(Bytes record) {
    using ReadKind = Message (*)(Bytes);
    static constexpr std::array<ReadKind, sizeof...(Kinds)> readers{&read_kind<Kinds>...};
    const std::uint32_t kind = label_of(record).kind;
    CHECK(kind < readers.size());
    return readers[kind](record.subspan(sizeof(Label)));
  }

 private:
  struct Label {
    [[no_unique_address]] Header header;
    std::uint32_t kind;
  };

  template <class Kind>
  static consteval std::uint32_t number_of() {
    constexpr std::array<bool, sizeof...(Kinds)> same{std::is_same_v<Kind, Kinds>...};
    std::uint32_t number = 0;
    while (!same[number]) ++number;  // fails to compile if Kind is not one of Kinds
    return number;
  }
  static Label label_of(Bytes record) {
    CHECK(record.size() >= sizeof(Label));
    Label label;
    std::memcpy(&label, record.data(), sizeof label);
    return label;
  }
  template <class Kind>
  static Message read_kind(Bytes record) {
    CHECK(record.size() >= sizeof(Kind));
    // A variant that is constructed from constants is cleared to the size of its largest kind.
    Kind stored;
    std::memcpy(&stored, record.data(), sizeof stored);
    Message message(std::in_place_type<Kind>, stored);
    Kind& kind = *std::get_if<Kind>(&message);
    Bytes rest = record.subspan(sizeof kind);
    for_each_view(kind, [&rest](auto& view) {
      CHECK(view.size() <= rest.size());
      const Bytes part = rest.first(view.size());
      rest = rest.subspan(part.size());
      if constexpr (std::is_same_v<std::remove_cvref_t<decltype(view)>, std::string_view>) {
        view = as_text(part);
      } else {
        view = part;
      }
    });
    return message;
  }
};

}  // namespace starling
