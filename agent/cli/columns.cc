#include "agent/cli/columns.h"

#include <algorithm>
#include <cstring>

#include "agent/base/member_names.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

// A wider cell shifts the rest of its own row, so that one hostile name cannot inflate every row.
constexpr std::size_t aligned_width_max = 600;

// Writes lines, trimming whitespace from both ends of the whole output.
class TrimmingWriter {
 public:
  explicit TrimmingWriter(std::ostream& out) : out_(out) {}
  void write(std::string_view line) {
    const std::string_view text = trim_space(line);
    if (text.empty()) {
      pending_ += line;
      return;
    }
    const auto before = static_cast<std::size_t>(text.data() - line.data());
    if (started_) out_ << pending_ << line.substr(0, before);
    out_ << text;
    pending_ = line.substr(before + text.size());
    started_ = true;
  }

 private:
  std::ostream& out_;
  std::string pending_;  // whitespace that is written only if more text follows
  bool started_ = false;
};

}  // namespace

std::size_t width_of(std::string_view text) {
  std::size_t width = 0;
  for (; !text.empty(); ++width) text.remove_prefix(first_character(text).bytes.size());
  return width;
}

void Columns::add(const Row& row) {
  widths_.resize(std::max(widths_.size(), row.size()), 0);
  for (std::size_t i = 0; i < row.size(); ++i) {
    const std::string shown = printable(row[i].text);
    const std::string_view text = trim_space(shown);
    if (const std::size_t width = width_of(text); width <= aligned_width_max)
      widths_[i] = std::max(widths_[i], width);
    Header header;
    header.bytes = static_cast<std::uint32_t>(text.size());
    header.color = row[i].color;
    header.last = i + 1 == row.size();
    cells_.append(reinterpret_cast<const char*>(&header), sizeof header);
    cells_ += text;
  }
}

void Columns::print(std::ostream& out, bool colored) const {
  TrimmingWriter trimmed(out);
  std::string line;
  std::size_t column = 0;
  for (std::string_view rest = cells_; !rest.empty();) {
    Header header;
    std::memcpy(&header, rest.data(), sizeof header);
    const std::string_view text = rest.substr(sizeof header, header.bytes);
    rest.remove_prefix(sizeof header + text.size());
    line += colored ? paint(text, header.color) : std::string(text);
    if (!header.last) {
      const std::size_t width = widths_[column++];
      line.append(width - std::min(width, width_of(text)) + 2, ' ');
      continue;
    }
    line += '\n';
    trimmed.write(line);
    line.clear();
    column = 0;
  }
}

}  // namespace starling::agent::cli
