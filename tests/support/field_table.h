// Generates the tables of docs/protocol/starling.md from the declarations of wire/fields.h.
#pragma once

#include <fstream>
#include <sstream>
#include <string>

#include "wire/fields.h"

namespace starling::test {

// Returns the row of a message, and then those of its kinds.
template <class Message>
std::string field_rows(const std::string& kind = "") {
  std::string row, kinds;
  const Message message{};
  Message::fields(message, [&]<class Format>(const char* name, const auto& value, Format format) {
    row.append(row.empty() ? "`" : ", `").append(name).append("` ");
    if constexpr (std::is_same_v<Format, field::OneOf>) {
      row += "u8, and the fields of that kind";
      [&]<class... Kind>(const std::variant<Kind...>&) {
        int index = format.first;
        ((kinds += field_rows<Kind>((kind.empty() ? kind : kind + ".") + std::to_string(index++))),
         ...);
      }(value);
    } else if constexpr (std::is_same_v<Format, field::Items>) {
      row += format.max == SIZE_MAX ? "the rest"
                                    : "up to " + std::to_string(format.max) + " × " +
                                          std::to_string(format.bytes) + " bytes";
    } else if constexpr (std::is_same_v<Format, field::Numbers>) {
      row += std::to_string(value.size()) + " × u" + std::to_string(8 * sizeof value[0]);
    } else {
      row.append("u").append(std::to_string(8 * sizeof value));
      if constexpr (std::is_same_v<Format, field::Trailing>)
        row += ", omitted if 0";
      else if (format.max != UINT64_MAX)
        row.append(" ≤ ").append(std::to_string(format.max));
    }
  });
  return "| " + kind + " | `" + Message::name + "` | " + (row.empty() ? "none" : row) + " |\n" +
         kinds;
}

// Returns the table of a message if the specification lacks it, and otherwise "".
template <class Message>
std::string missing_field_table() {
  std::ostringstream page;
  page << std::ifstream(STARLING_SOURCE_DIR "/docs/protocol/starling.md").rdbuf();
  const std::string table =
      "| Kind | Message | Fields |\n|---|---|---|\n" + field_rows<Message>() + "\n";
  return page.str().contains(table) ? "" : table;
}

}  // namespace starling::test
