// Generates the tables of docs/protocol/starling.md from the declarations of wire/fields.h.
#pragma once

#include <algorithm>
#include <fstream>
#include <sstream>

#include "wire/fields.h"

namespace starling::test {

template <class Value, class Format>
std::string field_text(const Value& value, Format format) {
  using std::is_same_v, std::to_string;
  const auto text_of = []<class Element>(const Element& element) {
    return field_text(element, field::default_format<Element>());
  };
  const auto bounds = [](std::uint64_t min, std::uint64_t max) {
    return (min == 0 ? "" : " ≥ " + to_string(min)) +
           (max == UINT64_MAX ? "" : " ≤ " + to_string(max));
  };
  if constexpr (is_same_v<Format, field::Number>) {
    return (is_same_v<Value, bool> ? "bool" : "u" + to_string(8 * format.size_of(value))) +
           bounds(format.min, format.max) +
           (format.offset == 0 ? "" : " + " + to_string(format.offset));
  } else if constexpr (is_same_v<Format, field::Trailing>) {
    return text_of(value) + ", omitted if 0";
  } else if constexpr (is_same_v<Format, field::Constant>) {
    return "= " + to_string(field::number_of(value));
  } else if constexpr (is_same_v<Format, field::Padding>) {
    return to_string(value) + " zero bytes";
  } else if constexpr (is_same_v<Format, field::Sized>) {
    return "sized" + bounds(format.min, format.max);
  } else if constexpr (is_same_v<Format, field::Nested>) {
    return Value::label;
  } else if constexpr (is_same_v<Format, field::Optional>) {
    return "optional " + text_of(typename Value::value_type{});
  } else if constexpr (is_same_v<Format, field::List>) {
    return "list" + bounds(0, format.max) + " of " + text_of(typename Value::value_type{});
  } else if constexpr (requires { value.second; }) {
    return text_of(value.first) + " and " + text_of(value.second);
  } else if constexpr (is_same_v<Format, field::Tuple>) {
    return to_string(value.size()) + " × " + text_of(value[0]);
  } else if constexpr (is_same_v<Format, field::Items>) {
    if (format.max == SIZE_MAX) return "the rest";
    return "up to " + to_string(format.max) +
           (format.bytes == 1 ? "" : " × " + to_string(format.bytes)) + " bytes";
  } else if constexpr (is_same_v<Format, field::Records>) {
    return "the rest" + bounds(0, format.bytes_max) + " as " +
           text_of(typename decltype(value.to_vector())::value_type{});
  } else if constexpr (requires { Format::text; }) {
    return Format::text;
  } else {
    return is_same_v<Format, field::Varint>  ? "varint"
           : is_same_v<Format, field::Flags> ? "flags"
                                             : "endpoint";
  }
}

// Returns the row of a message, and then those of its kinds.
template <class Message>
std::string field_rows(const std::string& kind = "") {
  std::string row, kinds;
  const Message message{};
  field::for_each(message, [&]<class Format>(const char* name, const auto& value, Format format) {
    row.append(row.empty() ? "`" : ", `").append(name).append("` ");
    if constexpr (std::is_same_v<Format, field::OneOf>) {
      row += "u8, and the fields of that kind";
      [&]<class... Kind>(const std::variant<Kind...>&) {
        int index = format.first;
        ((kinds += field_rows<Kind>((kind.empty() ? kind : kind + ".") + std::to_string(index++))),
         ...);
      }(value);
    } else {
      row += field_text(value, format);
    }
  });
  std::ranges::replace(row, '|', ' ');
  if constexpr (field::Declared<Message>)
    kinds.insert(
        0, "| " + kind + " | `" + Message::label + "` | " + (row.empty() ? "none" : row) + " |\n");
  return kinds;
}

// Returns the table of the messages if the specification lacks it, and otherwise "".
template <class... Messages>
std::string missing_field_table() {
  std::ostringstream page;
  page << std::ifstream(STARLING_SOURCE_DIR "/docs/protocol/starling.md").rdbuf();
  std::string table = "| Kind | Message | Fields |\n|---|---|---|\n";
  ((table += field_rows<Messages>()), ...);
  return page.str().contains(table + "\n") ? "" : table;
}

}  // namespace starling::test
