#include "node/member/base/format.h"

namespace starling::member {

void FormatArgument::append_to(std::string& out) const {
  if (kind_ == Kind::text) {
    out += text_;
    return;
  }
  const bool negative = kind_ == Kind::signed_number && static_cast<std::int64_t>(number_) < 0;
  if (negative) out += '-';
  out += std::to_string(negative ? 0 - number_ : number_);
}

std::string format_list(std::string_view pattern, FormatArguments arguments) {
  std::string out;
  for (const FormatArgument& argument : arguments) {
    const std::size_t at = pattern.find("{}");
    if (at == std::string_view::npos) break;
    out += pattern.substr(0, at);
    argument.append_to(out);
    pattern.remove_prefix(at + 2);
  }
  out += pattern;
  return out;
}

}  // namespace starling::member
