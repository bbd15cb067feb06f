// Messages of several kinds as records in a byte ring: commands, events, and mail between shards.
//
// Each kind is a small struct of plain values, and a message is a std::variant of them. What has no
// fixed length are views, which the struct names:
//
//   struct Conflict {
//     Endpoint at;
//     std::string_view name;
//     static constexpr auto views = std::tuple(&Conflict::name);
//   };
//
// A record holds the struct as it lies in memory and, behind it, the bytes of its views; the views
// of a message that was read point into its record. Both ends are compiled together, so the layout
// is the machine's own; nothing of it reaches the wire. Nothing allocates.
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

// `Header`: what all of these messages carry.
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

  // `room` has the length that bytes() says.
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
  // Everything but the bytes of the views, which the caller puts behind it; their place.
  template <class Kind>
  static std::size_t write_struct(MutableBytes buffer, const Header& header, const Kind& message) {
    // Each part by itself: a label that was just put together would be waited for when it is read.
    constexpr std::uint32_t kind = number_of<Kind>();
    if constexpr (!std::is_empty_v<Header>) std::memcpy(buffer.data(), &header, sizeof header);
    std::memcpy(buffer.data() + offsetof(Label, kind), &kind, sizeof kind);
    std::memcpy(buffer.data() + sizeof(Label), &message, sizeof message);
    return sizeof(Label) + sizeof message;
  }

  // False when the ring has no room: nothing is written. `Kind` is one of them, or a Message.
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
    while (!same[number]) ++number;  // does not compile for a kind that is none of them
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
    Message message(std::in_place_type<Kind>);
    Kind& kind = *std::get_if<Kind>(&message);
    std::memcpy(&kind, record.data(), sizeof kind);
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
